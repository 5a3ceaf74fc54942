#include "host/group_backend.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/probe.h"
#include "consensus/quorum/quorum.h"
#include "coord/errors.h"
#include "coord/txn/participant.h"
#include "coord/txn/texts.h"
#include "host/waiting.h"

namespace quorate::host {
namespace {

Status FromFate(replica::Fate fate) {
  switch (fate) {
    case replica::Fate::kApplied:
      return Status::Ok();
    case replica::Fate::kTimedOut:
      return coord::errors::TimedOut();
    case replica::Fate::kNoLeader:
      return coord::errors::NoLeader();
    case replica::Fate::kLeaderLost:
      return coord::errors::LeaderLost();
    case replica::Fate::kOverloaded:
      return coord::errors::TooManyRequests();
    case replica::Fate::kNoRoom:
      return coord::errors::DiskFull();
    case replica::Fate::kNotReady:
      return coord::errors::NotReady();
    case replica::Fate::kRefused:
      return coord::errors::ChangeNotPossible();
    case replica::Fate::kNotCapable:
      return coord::errors::NotCapable();
  }
  return Status::Internal("no such fate");
}

constexpr std::uint64_t kGoneTurnNs = 20'000'000;
constexpr std::uint64_t kCapableTurnNs = 20'000'000;
constexpr int kCapableTurnsMax = 100;  // two seconds: etcdctl waits for five
constexpr int kGoneTurnsMax = 200;     // four seconds, within the clients' patience

std::uint32_t LevelOf(const coord::Command& command) {
  const bool fenced = !command.envelope.fences.empty() || command.envelope.force;
  return std::max(coord::RulesOf(command.body).level, fenced ? coord::kLocksLevel : coord::kFeatureLevelMin);
}

ReplicaId LeavingMember(const coord::CommandBody& body) {
  if (const auto* remove = std::get_if<coord::RemoveMember>(&body)) return remove->id;
  if (const auto* replace = std::get_if<coord::ReplaceMember>(&body)) return replace->old_id;
  return {};
}

// Who asks what became of its transaction is told, whatever is full. This member may be behind, so it asks first.
void AdmitRepeatOnly(GroupBackend& backend, const std::weak_ptr<const bool>& alive, std::uint64_t deadline_ns,
                     const coord::CommandBody& part, const std::function<void(Status)>& done) {
  backend.ReadBarrier({deadline_ns, {}}, [&backend, alive, part, done](const Status& passed) {
    if (alive.expired() || !passed.ok()) return done(coord::errors::NoLeader());
    backend.machine().participant().WhetherRepeat(
        part, [done](bool repeat) { done(repeat ? Status() : coord::errors::OutcomesOverQuota()); });
  });
}

}  // namespace

GroupBackend::GroupBackend(const HostOptions& options, replica::Group& group, coord::Machine& machine,
                           members::CatchUpState& catch_up_state, env::Executor& executor, const env::Clock& clock,
                           std::function<std::vector<std::string>()> problems, QuorumGuards& guards,
                           SnapshotDownloads& downloads)
    : startup_members_(options.startup_members),
      cluster_(options.cluster),
      self_(options.self),
      quota_bytes_(options.quota_bytes),
      group_id_(options.group.group),
      group_(group),
      machine_(machine),
      catch_up_state_(catch_up_state),
      executor_(executor),
      clock_(clock),
      problems_(std::move(problems)),
      guards_(guards),
      downloads_(downloads),
      renewals_(executor, [this](std::vector<LogIndex> used) {
        Propose({}, coord::Command{{}, coord::RenewTokens{std::move(used)}}, [](const auto&) {});
      }) {}

void GroupBackend::ProposeAs(const coord::Identity& who, const coord::RequestContext& context, coord::Command&& command,
                             Done&& done) {
  command.envelope.group = group_id_;
  command.envelope.principal = who.principal;
  command.envelope.auth_revision = who.auth_revision;
  command.envelope.trace_id = context.trace_id;
  WhenCapable(context.deadline_ns, std::move(command), kCapableTurnsMax, std::move(done));
}

bool GroupBackend::IsCapable(std::uint32_t level) const {
  if (level == coord::kFeatureLevelMin) return true;  // every put passes here
  return machine_.feature_level() >= level && (level != coord::kMembersLevel || catch_up_state_.now());
}

// A cluster begins at the lowest level and rises as soon as all first members were linked, which takes a moment after
// the first start: what needs more waits for that, and is refused when it does not come. Changes of members
// also wait until this member knows who they are now.
void GroupBackend::WhenCapable(std::uint64_t deadline_ns, coord::Command&& command, int turns, Done&& done) {
  if (IsCapable(LevelOf(command))) return ProposeNow(deadline_ns, std::move(command), std::move(done));
  if (turns == 0) return ProposeIfKnown(deadline_ns, std::move(command), std::move(done));
  executor_.After(kCapableTurnNs, [this, deadline_ns, command = std::move(command), turns, done = std::move(done),
                                   alive = std::weak_ptr<const bool>(alive_)]() mutable {
    if (!alive.expired()) WhenCapable(deadline_ns, std::move(command), turns - 1, std::move(done));
  });
}

// What every released build can read is left to apply. Anything newer must stay out of the log: an older member would
// halt at it, or pass over its fence. This member may merely be behind, so it asks first.
void GroupBackend::ProposeIfKnown(std::uint64_t deadline_ns, coord::Command&& command, Done&& done) {
  if (LevelOf(command) <= coord::kAuthLevel) return ProposeNow(deadline_ns, std::move(command), std::move(done));
  group_.ReadBarrier(deadline_ns, [this, deadline_ns, command = std::move(command), done = std::move(done),
                                   alive = std::weak_ptr<const bool>(alive_)](replica::Fate fate) mutable {
    if (alive.expired() || fate != replica::Fate::kApplied) return done(coord::errors::NoLeader());
    if (!IsCapable(LevelOf(command))) return done(coord::errors::NotCapable());
    ProposeNow(deadline_ns, std::move(command), std::move(done));
  });
}

void GroupBackend::ProposeNow(std::uint64_t deadline_ns, coord::Command&& command, Done&& done) {
  Status refused = guards_.Check(command.body);
  if (!refused.ok()) {
    return executor_.Post([done = std::move(done), refused = std::move(refused)] { done(refused); });
  }
  if (const ReplicaId leaving = LeavingMember(command.body); leaving && leaving != self_.id) {
    done = [this, leaving, done = std::move(done)](Result<coord::CommandOutcome> outcome) {
      if (!outcome.ok() || !outcome->status.ok()) return done(std::move(outcome));
      WhenGone(leaving, kGoneTurnsMax, [done, outcome = std::move(outcome)]() mutable { done(std::move(outcome)); });
    };
  }
  if (std::holds_alternative<coord::PreparePart>(command.body) && quota_bytes_ != 0 &&
      machine_.participant().MeetsOutcomeQuota(command.body, quota_bytes_)) {
    const std::weak_ptr<const bool> alive = alive_;
    auto go = [this, alive, deadline_ns, command, done = std::move(done)](const Status& admitted) mutable {
      if (!admitted.ok()) return done(admitted);
      if (!alive.expired()) Submit({deadline_ns}, std::move(command), std::move(done));
    };
    return AdmitRepeatOnly(*this, alive, deadline_ns, command.body, std::move(go));
  }
  const std::uint64_t cost = quota_bytes_ == 0 ? 0 : coord::RoomCost(command.body);
  // As etcd: whoever meets the limit raises the alarm, and the request that met it is refused.
  if (cost != 0 && OverQuota(cost)) {
    if (!std::holds_alternative<coord::WriteZnodes>(command.body) &&
        !std::holds_alternative<coord::PreparePart>(command.body)) {
      auto refuse = [done = std::move(done)] { done(coord::errors::NoSpace()); };
      // Compacted history counts until it has been removed. An alarm raised meanwhile would outlast its cause.
      const bool shrinking = machine_.stats().keyspace.compaction_backlog != 0;
      return shrinking ? executor_.Post(std::move(refuse)) : RaiseNoSpace(std::move(refuse));
    }
    RaiseNoSpace([] {});  // the alarm refuses it in its session's turn, and unless it is a repeat
  }
  Submit({deadline_ns, 0, cost != 0}, std::move(command), std::move(done));
}

// As etcd's answer does, this one means that the member's vote is needed no more: whoever reads it may stop the
// process.
void GroupBackend::WhenGone(ReplicaId member, int turns, std::function<void()> done) {
  const consensus::Membership& now = group_.membership();
  const bool gone = now.outgoing.empty() && !consensus::IsVoter(now, member);
  if (gone || turns == 0) return done();
  executor_.After(kGoneTurnNs,
                  [this, member, turns, done = std::move(done), alive = std::weak_ptr<const bool>(alive_)]() mutable {
                    if (!alive.expired()) WhenGone(member, turns - 1, std::move(done));
                  });
}

bool GroupBackend::OverQuota(std::uint64_t cost) const {
  return machine_.size_bytes() + cost >= static_cast<std::uint64_t>(quota_bytes_);
}

void GroupBackend::RaiseNoSpace(std::function<void()> done) {
  const coord::Alarm alarm{self_.id, coord::AlarmType::kNoSpace};
  const std::vector<coord::Alarm> active = machine_.alarms();
  if (raising_ || std::find(active.begin(), active.end(), alarm) != active.end()) {
    return executor_.Post(std::move(done));
  }
  QUORATE_PROBE(host_quota_met);
  raising_ = true;
  const std::string reached = group_id_ == GroupId(1) ? "the keyspace has reached --quota-backend-bytes"
                                                      : "space " + self_.name + " has reached its quota";
  LogWarn(reached + " (" + std::to_string(quota_bytes_) +
          "): raising the alarm NOSPACE. To write again: compact or delete, then quorate alarm disarm");
  coord::Command raise{{}, coord::AlarmRequest{true, alarm}};
  raise.envelope.group = group_id_;
  raise.envelope.auth_revision = coord::ServerIdentity().auth_revision;
  Submit({}, std::move(raise), [this, done = std::move(done)](const Result<coord::CommandOutcome>&) {
    raising_ = false;
    done();
  });
}

void GroupBackend::Submit(SubmitOptions options, coord::Command&& command, Done&& done) {
  group_.Propose(coord::EncodeCommand(command, machine_.feature_level()), options.deadline_ns,
                 [this, options, kind = command.body.index(), done = std::move(done)](replica::ProposeResult&& result) {
                   if (result.fate != replica::Fate::kApplied) {
                     done(FromFate(result.fate));
                     return;
                   }
                   auto* outcome = dynamic_cast<coord::CommandOutcome*>(result.outcome.get());
                   CHECK(outcome != nullptr) << "a command was executed without an outcome";
                   // A leader that is damaged may have put something else under this proposal's number.
                   if (outcome->kind != kind) return done(coord::errors::AnotherExecuted());
                   // Callers treat a command that came too late (cluster_time.h) like any lost proposal.
                   if (coord::ReasonOf(outcome->status) == coord::Reason::kLeaderLost) return done(outcome->status);
                   if (!outcome->status.ok() && std::holds_alternative<coord::PartReply>(outcome->body)) {
                     return SubmitWhenFree(options, *outcome, done);
                   }
                   if (options.adds && outcome->status.ok() && OverQuota(0))
                     RaiseNoSpace([] {});  // several passed at once
                   outcome->index = result.index;
                   done(std::move(*outcome));
                 });
}

void GroupBackend::SubmitWhenFree(SubmitOptions options, const coord::CommandOutcome& refused, Done done) {
  auto turned = *coord::across::Decode<coord::across::TurnedAway>(std::get<coord::PartReply>(refused.body).bytes);
  const Bytes command(std::move(turned.command));
  if (options.limit_ns == 0) options.limit_ns = waiting().LimitFor(options.deadline_ns);
  auto go = [this, options, command, done = std::move(done)](const Status& free) mutable {
    if (!free.ok()) return done(free);
    coord::Command again = *coord::DecodeCommand(command);
    again.envelope.leader = {};  // who leads now stamps it
    Submit(options, std::move(again), std::move(done));
  };
  waiting().Add(options.limit_ns, {{turned.by}, refused.status, std::move(go), command.size()});
}

void GroupBackend::WaitFor(const std::vector<coord::across::AttemptId>& holders, std::uint64_t deadline_ns,
                           const Status& why, const std::function<void(Status)>& go) {
  waiting().Add(waiting().LimitFor(deadline_ns), {holders, why, go});
}

Waiting& GroupBackend::waiting() {
  if (!waiting_) waiting_ = std::make_shared<Waiting>(machine_, executor_, clock_);
  return *waiting_;
}

void GroupBackend::OnApplied() {
  if (waiting_) waiting_->SchedulePoll();
}

void GroupBackend::StopWaiting() {
  waiting().Close();
}

bool GroupBackend::Leads() const {
  return group_.leadership().role == consensus::Role::kLeader;
}

void GroupBackend::Read(const coord::RequestContext& context, coord::Query query,
                        std::function<void(Result<coord::Answer>)> done) {
  if (!std::holds_alternative<coord::TxnQuery>(query) && !std::holds_alternative<coord::PartQuery>(query) &&
      !std::holds_alternative<coord::LeasesQuery>(query)) {
    return MachineBackend::Read(context, std::move(query), std::move(done));
  }
  long_reads_.Run([this, context, query = std::move(query), done = std::move(done),
                   alive = std::weak_ptr<const bool>(alive_)]() mutable {
    if (alive.expired()) return done(Status::Unavailable("the server is stopping"));
    MachineBackend::Read(context, std::move(query), std::move(done));
  });
}

void GroupBackend::ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) {
  group_.ReadBarrier(context.deadline_ns,
                     [this, done = std::move(done), alive = std::weak_ptr<const bool>(alive_)](replica::Fate fate) {
                       if (fate == replica::Fate::kApplied && !alive.expired()) catch_up_state_.Passed();
                       done(FromFate(fate));
                     });
}

coord::ClusterView GroupBackend::cluster() const {
  const consensus::Leadership& leadership = group_.leadership();
  coord::ClusterView view;
  view.cluster = cluster_;
  view.self = self_.id;
  view.leader = leadership.leader.value_or(ReplicaId());
  view.term = leadership.ballot.number;
  view.commit = group_.decided();
  view.applied = machine_.applied();
  view.self_is_learner = leadership.role == consensus::Role::kLearner;
  view.revision = machine_.revision();
  view.auth_enabled = machine_.auth().enabled();
  view.answer_bytes_max = machine_.answer_bytes_max();
  return view;
}

// A member tells the cluster its name and addresses a moment after it has begun to serve. Clients that take their
// endpoints from this list find at least whom they ask, whenever they ask.
std::vector<coord::MemberInfo> GroupBackend::members() const {
  std::vector<coord::MemberInfo> out = KnownMembers();
  for (coord::MemberInfo& member : out) {
    if (member.id != self_.id) continue;
    member.name = self_.name;
    member.client_urls = self_.client_urls;
  }
  return out;
}

// Until its table was once of the present, a member has something newer: what it was told at its start.
std::vector<coord::MemberInfo> GroupBackend::KnownMembers() const {
  std::vector<coord::MemberInfo> table = machine_.members();
  if (catch_up_state_.once() && machine_.feature_level() >= coord::kMembersLevel && !table.empty()) return table;
  std::vector<coord::MemberInfo> out;
  for (coord::MemberInfo info : startup_members_) {
    for (const coord::MemberInfo& published : table) {
      if (published.id != info.id) continue;
      info.client_urls = published.client_urls;
      info.learner = published.learner;
    }
    out.push_back(std::move(info));
  }
  return out;
}

void GroupBackend::MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) {
  const auto later = [&](Status status) {
    executor_.Post([done = std::move(done), status = std::move(status)] { done(status); });
  };
  const Status bad = coord::errors::BadTransferee();
  if (!Leads()) return later(coord::errors::NotLeader());
  const std::vector<coord::MemberInfo> known = members();
  const bool may = std::any_of(known.begin(), known.end(),
                               [to](const coord::MemberInfo& member) { return member.id == to && !member.learner; });
  if (!may) return later(bad);
  if (to == self_.id) return later(Status::Ok());
  group_.TransferLeadership(to, context.deadline_ns, [done = std::move(done), bad](replica::Fate fate) {
    switch (fate) {
      case replica::Fate::kNoLeader:
        return done(coord::errors::NotLeader());
      case replica::Fate::kRefused:
        return done(bad);
      case replica::Fate::kTimedOut:
      case replica::Fate::kLeaderLost:
        return done(coord::errors::TransferTimedOut());
      default:
        return done(FromFate(fate));
    }
  });
}

}  // namespace quorate::host
