#include "sim/checkers/model_checker.h"

#include <algorithm>
#include <variant>

#include "base/check.h"
#include "base/time_units.h"
#include "coord/errors.h"
#include "sim/core/scheduler.h"

namespace quorate::sim {
namespace {

// Of a lease's time to live: what must have passed in true time at least, the leaders' clocks being up to a twentieth
// fast.
constexpr std::uint64_t kLifePermilleMin = 940;

std::string On(ReplicaId member) {
  return "member " + std::to_string(member.value);
}

bool IsWanted(const coord::WatchRequest& watch, const store::Event& event) {
  if (event.type == store::Event::Type::kPut ? watch.no_put : watch.no_delete) return false;
  const std::string_view key = event.kv.key.view();
  if (watch.end.empty()) return key == watch.key;
  return key >= watch.key && (watch.end == std::string_view("\0", 1) || key < watch.end);
}

// A later event of the same revision has the same key: compaction keeps that one only.
bool IsReplaced(const store::Event& event, const std::vector<store::Event>& all) {
  return std::any_of(all.begin(), all.end(),
                     [&](const store::Event& other) { return &other > &event && other.kv.key == event.kv.key; });
}

}  // namespace

Verdict ModelChecker::OnExecuted(ReplicaId member, const consensus::Entry& entry, const coord::CommandOutcome& outcome,
                                 std::uint64_t now_ns) {
  if (entry.index.value > expected_.size() + 1) return std::nullopt;  // a gap: log-agreement has said so
  if (entry.index.value == expected_.size() + 1) {
    coord::CommandOutcome right;
    right.revision = model_.revision();
    Verdict leases;
    bool of_members =
        false;  // the model has no tables of members and spaces: there the first to execute it says what is right
    if (entry.kind == consensus::EntryKind::kCommand) {
      const Result<coord::Command> command = coord::DecodeCommand(entry.payload);
      CHECK(command.ok()) << command.status().message();
      const std::map<std::int64_t, Model::Lease> before = model_.leases();
      const bool across =
          coord::RulesOf(command->body).level == coord::kTransactionsLevel || outcome.status.reason() == Reason::kHeld;
      right = across ? FollowTransaction(*command, outcome) : model_.Execute(*command);
      of_members = across || coord::NeedsMembers(command->body) ||
                   std::holds_alternative<coord::PublishMember>(command->body) ||
                   coord::RulesOf(command->body).level == coord::kSpacesLevel;
      const auto stamped = stamped_at_.find(entry.payload.ToString());
      if (right.status.ok()) {
        leases = CheckLeases(*command, before, stamped == stamped_at_.end() ? now_ns : stamped->second);
      }
    }
    expected_.push_back(Digest(of_members && outcome.revision == right.revision ? outcome : right));
    revisions_.push_back(model_.revision());
    if (leases) return leases;
  }
  const std::string& right = expected_[entry.index.value - 1];
  const std::string given = Digest(outcome);
  if (given == right) return std::nullopt;
  return Violation{"model", On(member) + " executed entry " + std::to_string(entry.index.value) + " as: " + given +
                                "; right: " + right};
}

// The model knows neither votes nor held keys; sim/txn checks those. It writes a part's branch when the part commits.
coord::CommandOutcome ModelChecker::FollowTransaction(const coord::Command& command,
                                                      const coord::CommandOutcome& outcome) {
  namespace cross_space = coord::cross_space;
  coord::Envelope envelope;
  envelope.leader = command.envelope.leader;
  envelope.cluster_time_ns = command.envelope.cluster_time_ns;
  coord::CommandOutcome right = model_.Execute({envelope, coord::AdvanceTime{}});
  if (!outcome.status.ok()) return right;
  if (const auto* part = std::get_if<coord::PreparePart>(&command.body)) {
    parts_[cross_space::Decode<cross_space::AttemptSpec>(part->spec)->attempt] = part->request;
  }
  const auto* settle = std::get_if<coord::ApplyPartActions>(&command.body);
  if (settle == nullptr) return right;
  const auto steps = *cross_space::Decode<std::vector<cross_space::PartAction>>(settle->actions);
  const auto ends =
      *cross_space::Decode<std::vector<cross_space::PartActionResult>>(std::get<coord::PartReply>(outcome.body).bytes);
  for (std::size_t i = 0; i < steps.size(); ++i) {
    const cross_space::Stage stage = ends.at(i).state.stage;
    if (!cross_space::IsCommitted(stage) || !parts_.contains(steps[i].attempt)) continue;
    const auto request = std::move(parts_.extract(steps[i].attempt).mapped());
    const auto& branch = stage == cross_space::Stage::kCommittedSuccess ? request->success : request->failure;
    right = model_.Execute({envelope, coord::TxnRequest{{}, branch, {}}});
  }
  return right;
}

Verdict ModelChecker::CheckLeases(const coord::Command& command, const std::map<std::int64_t, Model::Lease>& before,
                                  std::uint64_t stamped_at_ns) {
  if (const auto* grant = std::get_if<coord::LeaseGrantRequest>(&command.body)) {
    lease_renewed_[grant->id] = stamped_at_ns;
  } else if (const auto* renew = std::get_if<coord::LeaseRenewRequest>(&command.body)) {
    if (before.contains(renew->id)) lease_renewed_[renew->id] = stamped_at_ns;
  } else if (const auto* open = std::get_if<coord::OpenSessionRequest>(&command.body)) {
    const auto id = static_cast<std::int64_t>(open->id.value);
    if (!before.contains(id)) lease_renewed_[id] = stamped_at_ns;
  } else if (const auto* renewed = std::get_if<coord::RenewSessionsRequest>(&command.body)) {
    for (const SessionId id : renewed->ids) lease_renewed_[static_cast<std::int64_t>(id.value)] = stamped_at_ns;
  } else if (const auto* opened = std::get_if<coord::OpenZnodeSession>(&command.body)) {
    lease_renewed_[static_cast<std::int64_t>(opened->id.value)] = stamped_at_ns;
  } else if (const auto* attach = std::get_if<coord::AttachZnodeSession>(&command.body)) {
    lease_renewed_[static_cast<std::int64_t>(attach->id.value)] = stamped_at_ns;
  } else if (const auto* kept = std::get_if<coord::RenewLock>(&command.body)) {
    lease_renewed_[kept->ref.session] = stamped_at_ns;
  }
  if (!std::holds_alternative<coord::ExpireRequest>(command.body)) return std::nullopt;
  for (const auto& [id, lease] : before) {
    if (model_.leases().contains(id)) continue;
    if (lease.deadline_ns > model_.time_ns()) continue;  // it went with its ticket, whose wait was over
    const std::uint64_t life = stamped_at_ns - lease_renewed_[id];
    const std::uint64_t ttl_ms = lease.ttl_ms != 0 ? lease.ttl_ms : static_cast<std::uint64_t>(lease.ttl) * 1000;
    if (life >= ttl_ms * kMillisecond / 1000 * kLifePermilleMin) continue;
    return Violation{"lease", "session " + std::to_string(id) + " of " + std::to_string(ttl_ms) + " ms ended " +
                                  std::to_string(life / kMillisecond) + " ms after its last renewal"};
  }
  return std::nullopt;
}

Verdict ModelChecker::CheckLeasesEnded() const {
  if (model_.leases().empty()) return std::nullopt;
  return Violation{"lease", "lease " + std::to_string(model_.leases().begin()->first) +
                                " is still there long after its time in a healed cluster"};
}

Verdict ModelChecker::OnRead(ReplicaId member, const coord::RangeRequest& request,
                             const Result<coord::RangeResponse>& response, Revision revision,
                             Revision compacted) const {
  coord::RangeRequest pinned = request;
  if (pinned.revision <= 0) pinned.revision = revision;  // the model may be ahead of this member
  const bool refused = pinned.revision > revision || pinned.revision < compacted;
  const std::string right = refused ? "refused" : Digest(model_.Range(pinned));
  const std::string given = response.ok() ? Digest(*response) : "refused";
  if (given == right) return std::nullopt;
  return Violation{"model", On(member) + " at revision " + std::to_string(revision) + ", compacted at " +
                                std::to_string(compacted) + ", read [" + request.key + ", " + request.end + ") at " +
                                std::to_string(request.revision) + " as: " + given + "; right: " + right};
}

Verdict ModelChecker::OnReadTxn(ReplicaId member, const coord::TxnRequest& request,
                                const Result<coord::TxnResponse>& response, Revision revision) const {
  coord::CommandOutcome right, given;
  right.body = model_.ReadTxn(request, revision);
  given.status = response.status();
  if (response.ok()) given.body = *response;
  if (Digest(given) == Digest(right)) return std::nullopt;
  return Violation{"model", On(member) + " at revision " + std::to_string(revision) +
                                " answered a transaction of reads with: " + Digest(given) +
                                "; right: " + Digest(right)};
}

// Whether the lease is still there the model may know better than a member that lags.
Verdict ModelChecker::OnLeaseInfo(ReplicaId member, const coord::LeaseInfo& lease, Revision revision) const {
  const std::string which = On(member) + " says that lease " + std::to_string(lease.id);
  if (lease.keys != model_.KeysOfLease(lease.id, revision)) {
    return Violation{"model", which + " has " + std::to_string(lease.keys.size()) + " keys; right: " +
                                  std::to_string(model_.KeysOfLease(lease.id, revision).size()) + ", or others"};
  }
  if (lease.remaining_ttl <= lease.granted_ttl) return std::nullopt;
  return Violation{"lease", which + " has " + std::to_string(lease.remaining_ttl) + " s left of " +
                                std::to_string(lease.granted_ttl)};
}

Verdict ModelChecker::OnEvents(ReplicaId member, const coord::WatchRequest& watch, Revision next, Revision revision,
                               const std::vector<coord::WatchEvent>& events) const {
  const std::string where = On(member) + "'s watch of [" + watch.key + ", " + watch.end + ") from " +
                            std::to_string(next) + " to " + std::to_string(revision);
  std::size_t at = 0;
  for (Revision r = next; r <= revision; ++r) {
    for (const store::Event& right : model_.EventsOf(r)) {
      if (!IsWanted(watch, right)) continue;
      const bool next_is_it = at < events.size() && events[at].event.kv == right.kv;
      if (!next_is_it && r <= model_.compact_revision() && IsReplaced(right, model_.EventsOf(r))) continue;
      if (at == events.size()) return Violation{"watch", where + " misses " + Digest(right.kv)};
      const coord::WatchEvent& given = events[at++];
      if (given.event.type != right.type || given.event.kv != right.kv) {
        return Violation{"watch", where + " gave " + Digest(given.event.kv) + "; right: " + Digest(right.kv)};
      }
      std::optional<store::KeyValue> before;
      if (watch.prev_kv) before = model_.At(right.kv.key.ToString(), r - 1);
      const bool may_be_gone = r - 1 < model_.compact_revision();
      if (given.prev_kv != before && !(may_be_gone && !given.prev_kv)) {
        return Violation{"watch", where + " gave a wrong previous value for " + Digest(right.kv)};
      }
    }
  }
  if (at == events.size()) return std::nullopt;
  return Violation{"watch", where + " gave one too many: " + Digest(events[at].event.kv)};
}

}  // namespace quorate::sim
