#include "spaces/replicas/replica_auditor.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "coord/fields.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kAuditIntervalNs = kSecond;
constexpr std::size_t kAuditPointsMax = 64;  // More than any build sends. It bounds the cost of a comparison.

// The first byte of a frame. A reader ignores unknown kinds, and any bytes that follow the fields it knows.
enum class AuditFrame : std::uint8_t { kRequest = 1, kResponse = 2 };

}  // namespace

struct AuditedReplica {
  GroupId group;
  ReplicaId replica;
  std::vector<replica::HashPoint> points;  // Empty if the replica is quarantined or loads a snapshot.
};

struct ReplicaAuditor::AuditRequest {
  LogIndex table_index;         // The applied index of the sender's system group.
  std::vector<GroupId> listed;  // Groups that the sender's table of spaces has at that index.
  std::vector<GroupId> unlisted;
};

struct ReplicaAuditor::AuditResponse {
  std::string build;
  std::vector<AuditedReplica> replicas;
  std::vector<GroupId> deleted;
};

}  // namespace quorate::spaces

template <>
inline constexpr auto quorate::coord::kFields<quorate::replica::HashPoint> =
    std::tuple(&replica::HashPoint::index, &replica::HashPoint::hash);
template <>
inline constexpr auto quorate::coord::kFields<quorate::spaces::AuditedReplica> =
    std::tuple(&spaces::AuditedReplica::group, &spaces::AuditedReplica::replica, &spaces::AuditedReplica::points);

namespace quorate::spaces {
namespace {

template <class... Fields>
Writer EncodeAuditFrame(AuditFrame kind, const Fields&... fields) {
  Writer out = PeerRouter::NewFrame(Channel::kAudit);
  coord::EncodeField(kind, &out);
  (coord::EncodeField(fields, &out), ...);
  return out;
}

template <class... Fields>
bool DecodeAuditFields(coord::BodyReader* in, Fields*... fields) {
  (coord::DecodeField(in, fields), ...);
  return in->ok();
}

}  // namespace

ReplicaAuditor::ReplicaAuditor(SpaceContext& context, ReplicaSet& replicas, std::string build, OnOutvoted on_outvoted)
    : context_(context), replicas_(replicas), build_(std::move(build)), on_outvoted_(std::move(on_outvoted)) {
  context_.router.Listen(Channel::kAudit, this);
  replicas_.AddObserver(this);
}

ReplicaAuditor::~ReplicaAuditor() {
  replicas_.RemoveObserver(this);
  context_.router.Listen(Channel::kAudit, nullptr);
}

LocalHashes ReplicaAuditor::HashesOf(GroupId group) const {
  if (group == coord::kSystemGroup) return LocalHashesOf(context_.system_group.group());
  const Replica* replica = replicas_.Find(group);
  return replica == nullptr ? LocalHashes() : replica->hashes();
}

// ---- requests

void ReplicaAuditor::Tick() {
  if (context_.now_ns() < next_round_ns_) return;
  next_round_ns_ = context_.now_ns() + kAuditIntervalNs;
  const LogIndex applied = context_.system_group.machine().applied();
  if (std::exchange(system_group_audited_, applied) != applied) unverified_.try_emplace(coord::kSystemGroup);
  ForgetRemovedReplicas();
  if (!unverified_.empty()) {
    for (const NodeId node : peers_) SendRequest(node);
  }
  std::erase_if(unverified_, [this](const auto& entry) { return IsVerified(entry.first, entry.second); });
}

// A replica that has left its space no longer replies, so its last hashes would otherwise stay forever.
void ReplicaAuditor::ForgetRemovedReplicas() {
  for (auto& [group, peer_hashes] : unverified_) {
    const coord::Space* row = differing_.contains(group) ? context_.table().Find(group) : nullptr;
    if (row == nullptr) continue;
    const std::vector<ReplicaId> placed = row->placed();
    const auto removed = [&placed](const auto& peer) { return std::ranges::count(placed, peer.second.replica) == 0; };
    if (std::erase_if(peer_hashes, removed) != 0) Compare(group, peer_hashes);
  }
}

bool ReplicaAuditor::IsVerified(GroupId group, const std::map<NodeId, PeerHashes>& peer_hashes) const {
  const LocalHashes local = HashesOf(group);
  if (local.points.empty() || local.voters.empty() || differing_.contains(group)) return false;
  return std::ranges::all_of(local.voters, [&](ReplicaId voter) {
    const NodeId node = context_.NodeOf(voter);
    if (!peers_.contains(node)) return true;
    const auto peer = peer_hashes.find(node);
    return peer != peer_hashes.end() && peer->second.points.front().index == local.points.front().index &&
           peer->second.points.front().hash == local.points.front().hash;
  });
}

void ReplicaAuditor::SendRequest(NodeId node) {
  AuditRequest request{context_.system_group.machine().applied(), {}, {}};
  for (const auto& [group, peer_hashes] : unverified_) {
    (context_.table().Find(group) != nullptr ? request.listed : request.unlisted).push_back(group);
  }
  context_.router.Send(node,
                       EncodeAuditFrame(AuditFrame::kRequest, request.table_index, request.listed, request.unlisted));
}

void ReplicaAuditor::MarkAllUnverified() {
  unverified_.try_emplace(coord::kSystemGroup);
  for (const auto& [group, replica] : replicas_.all()) unverified_.try_emplace(group);
}

void ReplicaAuditor::OnLinkUp(NodeId node) {
  OnLinkDown(node);
  MarkAllUnverified();
  SendRequest(node);
}

void ReplicaAuditor::OnLinkDown(NodeId node) {
  peers_.erase(node);
  context_.quarantined_nodes.erase(node);
  for (auto& [group, peer_hashes] : unverified_) {
    if (peer_hashes.erase(node) != 0 && differing_.contains(group)) Compare(group, peer_hashes);
  }
}

// While the node replays its log, the table can gain the rows of spaces that have been deleted since.
void ReplicaAuditor::OnTableChanged() {
  if (!context_.IsTableReplayed()) MarkAllUnverified();
}

void ReplicaAuditor::OnReplicaStopping(Replica& replica) {
  unverified_.erase(replica.spec().group);
  differing_.erase(replica.spec().group);
}

// ---- responses

void ReplicaAuditor::OnFrame(NodeId node, Bytes body) {
  if (peers_.insert(node).second) MarkAllUnverified();
  coord::BodyReader in(body);
  const auto kind = static_cast<AuditFrame>(in.Get8());
  if (AuditRequest request; kind == AuditFrame::kRequest) {
    if (!DecodeAuditFields(&in, &request.table_index, &request.listed, &request.unlisted)) return;
    if (request.listed.size() + request.unlisted.size() > 2 * coord::kSpacesMax) return;
    const AuditResponse response = BuildResponse(request);
    context_.router.Send(node,
                         EncodeAuditFrame(AuditFrame::kResponse, response.build, response.replicas, response.deleted));
  } else if (AuditResponse response; kind == AuditFrame::kResponse) {
    if (DecodeAuditFields(&in, &response.build, &response.replicas, &response.deleted))
      OnResponse(node, std::move(response));
  }
}

ReplicaAuditor::AuditResponse ReplicaAuditor::BuildResponse(const AuditRequest& request) const {
  const auto audited = [this](GroupId group, ReplicaId replica, bool quarantined) {
    return AuditedReplica{group, replica, quarantined ? LocalHashes().points : HashesOf(group).points};
  };
  AuditResponse response{build_, {}, {}};
  for (const std::vector<GroupId>* groups : {&request.listed, &request.unlisted}) {
    for (const GroupId group : *groups) {
      if (group == coord::kSystemGroup) {
        response.replicas.push_back(
            audited(group, MemberIdOf(context_.self), context_.system_group.group().quarantined()));
      } else if (const Replica* local = replicas_.Find(group)) {
        response.replicas.push_back(
            audited(group, local->spec().self, local->withdrawal() == Replica::Withdrawal::kDiverged));
      }
    }
  }
  // Group ids are never reused. So if a table that is at least as new as the sender's lacks a row, it was deleted.
  const bool trusted = !context_.system_group.group().quarantined() && !differing_.contains(coord::kSystemGroup);
  if (!trusted || context_.system_group.machine().applied() < request.table_index) return response;
  for (const GroupId group : request.listed) {
    const coord::Space* row = context_.table().Find(group);
    if (row == nullptr || row->phase == coord::Space::Phase::kForceDeleting) response.deleted.push_back(group);
  }
  return response;
}

// ---- comparison

void ReplicaAuditor::OnResponse(NodeId node, AuditResponse response) {
  for (const GroupId group : response.deleted) replicas_.Withdraw(group, Replica::Withdrawal::kDeleted);
  for (AuditedReplica& audited : response.replicas) {
    if (audited.group == coord::kSystemGroup) {
      context_.quarantined_nodes.erase(node);
      if (audited.points.empty()) context_.quarantined_nodes.insert(node);
    }
    const auto audit = unverified_.find(audited.group);
    if (audit == unverified_.end()) continue;
    if (audited.points.empty() || audited.points.size() > kAuditPointsMax) {
      audit->second.erase(node);
    } else {
      audit->second[node] = {audited.replica, response.build == build_, std::move(audited.points)};
    }
    Compare(audited.group, audit->second);
  }
}

void ReplicaAuditor::Compare(GroupId group, const std::map<NodeId, PeerHashes>& peer_hashes) {
  const HashComparison comparison = CompareHashes(HashesOf(group), peer_hashes);
  if (group == coord::kSystemGroup) system_group_agreed_ = std::max(system_group_agreed_, comparison.agreed_index);
  if (comparison.differing_nodes.empty()) {
    differing_.erase(group);
    return;
  }
  differing_[group] = comparison;
  if (comparison.outvoted) on_outvoted_(group, comparison);
}

}  // namespace quorate::spaces
