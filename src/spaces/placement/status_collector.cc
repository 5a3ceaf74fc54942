#include "spaces/placement/status_collector.h"

#include <utility>

#include "base/time_units.h"
#include "coord/fields.h"

template <>
inline constexpr auto quorate::coord::kFields<quorate::spaces::ReplicaReport> = [] {
  using R = spaces::ReplicaReport;
  return std::tuple(&R::group, &R::replica, &R::is_leader, &R::is_serving, &R::quiesced, &R::alarmed, &R::term,
                    &R::applied, &R::revision, &R::size_bytes, &R::load, &R::problem);
}();

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kStatusTimeoutNs = kSecond;

// A frame holds a message type, a group id and a number. The number is the round, or for kTransferLeadership the target
// node. In a kResponse frame the reports follow, then the contents of each replica, and then the resident bytes of
// each. An older node neither sends nor reads the last parts.
enum class StatusMessage : std::uint8_t { kRequest = 1, kResponse = 2, kTransferLeadership = 3 };

Writer StatusFrame(StatusMessage type, GroupId group, std::uint64_t number) {
  Writer out = PeerRouter::NewFrame(Channel::kStatus);
  out.Put8(static_cast<std::uint8_t>(type));
  out.PutId(group);
  out.PutVarint(number);
  return out;
}

void EncodeReports(const std::vector<ReplicaReport>& reports, Writer* out) {
  coord::EncodeField(reports, out);
  for (const ReplicaReport& report : reports) coord::EncodeField(report.contents.value_or(coord::Contents()), out);
  for (const ReplicaReport& report : reports) out->PutVarint(report.resident_bytes);
}

void DecodeReports(coord::BodyReader* in, std::vector<ReplicaReport>* reports) {
  coord::DecodeField(in, reports);
  if (in->AtEnd()) return;
  for (ReplicaReport& report : *reports) coord::DecodeField(in, &report.contents.emplace());
  if (in->AtEnd()) return;
  for (ReplicaReport& report : *reports) report.resident_bytes = in->GetVarint();
}

ReplicaReport SystemGroupReport(const SpaceContext& context) {
  const coord::ClusterView view = context.system_group.backend().cluster();
  const coord::Machine& machine = context.system_group.machine();
  return {.group = coord::kSystemGroup,
          .replica = view.self,
          .is_leader = view.leader == view.self,
          .is_serving = coord::RulesOf(view.serving_state).forwarded_requests,
          .alarmed = !machine.alarms().empty(),
          .term = view.term,
          .applied = view.applied,
          .revision = machine.revision(),
          .size_bytes = machine.size_bytes(),
          .problem = ProblemOf(view.serving_state),
          .contents = machine.contents(),
          .resident_bytes = machine.memory().state_bytes()};
}

}  // namespace

StatusCollector::StatusCollector(SpaceContext& context, ReplicaSet& replicas) : context_(context), replicas_(replicas) {
  context_.router.Listen(Channel::kStatus, this);
  context_.collect_status = std::bind_front(&StatusCollector::Collect, this);
}

StatusCollector::~StatusCollector() {
  context_.router.Listen(Channel::kStatus, nullptr);
  for (const auto& [number, round] : rounds_) context_.node.executor.Cancel(round.timer);
}

std::vector<ReplicaReport> StatusCollector::LocalReports(GroupId group_filter) const {
  if (group_filter == coord::kSystemGroup) return {SystemGroupReport(context_)};
  std::vector<ReplicaReport> reports;
  if (!group_filter) {
    for (const auto& [group, replica] : replicas_.all()) reports.push_back(replica->stats());
  } else if (Replica* replica = replicas_.Find(group_filter)) {
    reports.push_back(replica->stats());
  }
  for (const auto& [group, broken] : replicas_.broken()) {
    if (group_filter && group != group_filter) continue;
    reports.push_back({.group = group, .replica = broken.spec.self, .problem = broken.error.message()});
  }
  return reports;
}

void StatusCollector::Collect(GroupId group_filter, std::function<void(Reports)> done) {
  if (context_.table().all().empty() && group_filter != coord::kSystemGroup) return done({});
  const std::uint64_t number = ++last_round_;
  Round& round = rounds_[number];
  round.done = std::move(done);
  round.timer = context_.node.executor.After(kStatusTimeoutNs, [this, number] { Finish(number); });
  round.pending_nodes.insert(context_.self);
  for (const auto& [node_tag, peer] : context_.router.peers()) {
    if (!context_.IsReachable(peer.node)) continue;
    round.pending_nodes.insert(peer.node);
    context_.router.Send(peer.node, StatusFrame(StatusMessage::kRequest, group_filter, number));
  }
  OnReports(context_.self, number, LocalReports(group_filter));
}

void StatusCollector::RequestLeadershipTransfer(const coord::Space& space, NodeId node) {
  for (const ReplicaId replica : space.placed()) {
    if (!context_.router.IsReachable(replica)) continue;
    context_.router.Send(context_.NodeOf(replica),
                         StatusFrame(StatusMessage::kTransferLeadership, space.group, node.value));
  }
  TransferLeadership(space.group, node);
}

void StatusCollector::TransferLeadership(GroupId group, NodeId node) {
  Replica* replica = replicas_.Find(group);
  if (replica == nullptr) return;
  replica->strand().Reclaim();
  if (replica->is_leader()) replica->MoveLeader(node, context_.now_ns() + kStatusTimeoutNs, [](const Status&) {});
}

void StatusCollector::OnFrame(NodeId node, Bytes body) {
  coord::BodyReader in(body);
  const auto type = static_cast<StatusMessage>(in.Get8());
  const auto group = in.GetId<GroupId>();
  const std::uint64_t number = in.GetVarint();
  std::vector<ReplicaReport> reports;
  if (type == StatusMessage::kResponse) DecodeReports(&in, &reports);
  if (!in.ok()) return;
  switch (type) {
    case StatusMessage::kRequest: {
      Writer out = StatusFrame(StatusMessage::kResponse, group, number);
      reports = LocalReports(group);
      // A node that stops has just given its leadership away, and must not get it back.
      for (ReplicaReport& report : reports) report.is_serving = report.is_serving && !replicas_.stopped();
      EncodeReports(reports, &out);
      return context_.router.Send(node, std::move(out));
    }
    case StatusMessage::kResponse:
      return OnReports(node, number, std::move(reports));
    case StatusMessage::kTransferLeadership:
      return TransferLeadership(group, NodeId(number));
  }
}

void StatusCollector::OnReports(NodeId node, std::uint64_t round, std::vector<ReplicaReport> reports) {
  const auto found = rounds_.find(round);
  if (found == rounds_.end() || found->second.pending_nodes.erase(node) == 0) return;
  for (ReplicaReport& report : reports) found->second.reports[report.group].push_back(std::move(report));
  if (found->second.pending_nodes.empty()) Finish(round);
}

void StatusCollector::Finish(std::uint64_t round) {
  Round finished = std::move(rounds_.extract(round).mapped());
  context_.node.executor.Cancel(finished.timer);
  finished.done(std::move(finished.reports));
}

}  // namespace quorate::spaces
