#include "host/group_backend.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/lifetime_guard.h"
#include "base/log.h"
#include "base/probe.h"
#include "base/time_units.h"
#include "consensus/quorum.h"
#include "coord/cluster/history.h"
#include "coord/consul/bulk_change.h"
#include "coord/errors.h"
#include "coord/space/space_table.h"
#include "coord/txn/errors.h"
#include "coord/txn/participant.h"
#include "host/blocked_requests.h"
#include "host/serving_rule.h"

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
    case replica::Fate::kSteppedAside:
      return coord::errors::SteppedAside();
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

constexpr std::uint64_t kRemovalPollIntervalNs = 20 * kMillisecond;
constexpr int kRemovalPollsMax = 200;                      // 4 s, below etcdctl's timeout of 5 s.
constexpr std::uint64_t kMemberTableWaitNs = 2 * kSecond;  // Below the same timeout.
constexpr std::uint64_t kGuardPollIntervalNs = 25 * kMillisecond;
constexpr std::uint64_t kGuardWaitNs = 1'500 * kMillisecond;  // Even a peer of version 0.9.0 is heard once a second.

ReplicaId LeavingMember(const coord::CommandBody& body) {
  if (const auto* remove = std::get_if<coord::RemoveMember>(&body)) return remove->id;
  if (const auto* replace = std::get_if<coord::ReplaceMember>(&body)) return replace->old_id;
  return {};
}

Status FromTransferFate(replica::Fate fate) {
  switch (fate) {
    case replica::Fate::kNoLeader:
      return coord::errors::NotLeader();
    case replica::Fate::kRefused:
      return coord::errors::BadTransferee();
    case replica::Fate::kTimedOut:
    case replica::Fate::kLeaderLost:
      return coord::errors::TransferTimedOut();
    default:
      return FromFate(fate);
  }
}

}  // namespace

GroupBackend::GroupBackend(const HostOptions& options, replica::Group& group, coord::Machine& machine,
                           GroupInitializer& initializer, members::CatchUpState& catch_up_state,
                           env::Executor& executor, const env::Clock& clock,
                           std::function<std::vector<std::string>()> problems, QuorumGuards& guards,
                           SnapshotDownloads& downloads)
    : startup_members_(options.startup_members),
      cluster_(options.cluster),
      self_(options.self),
      quota_bytes_(options.quota_bytes),
      request_timeout_ns_(options.group.request_timeout_ns),
      group_id_(options.group.group),
      replica_id_(options.group.core.self),
      is_initial_voter_(consensus::IsVoter(options.group.core.initial, replica_id_)),
      group_(group),
      machine_(machine),
      initializer_(initializer),
      catch_up_state_(catch_up_state),
      executor_(executor),
      clock_(clock),
      problems_(std::move(problems)),
      guards_(guards),
      downloads_(downloads),
      growth_guard_(options.memory_left_bytes),
      renewals_(executor,
                [this](std::vector<LogIndex> used) {
                  Propose({}, coord::Command{{}, coord::RenewTokens{std::move(used)}}, [](const auto&) {});
                }),
      bounded_reads_(options.bounded_reads) {
  UpdateRole();
}

void GroupBackend::ProposeAs(const coord::Identity& identity, const coord::RequestContext& context,
                             coord::Command&& command, Done&& done) {
  command.envelope.group = group_id_;
  command.envelope.principal = identity.principal;
  command.envelope.auth_revision = identity.auth_revision;
  command.envelope.trace_id = context.trace_id;
  ProposeWhenReady(context.deadline_ns, Requester::kClient, std::move(command), std::move(done));
}

void GroupBackend::ChangeMembers(coord::CommandBody change, std::function<void(Status)> done) {
  coord::Command command{{}, std::move(change)};
  command.envelope.group = group_id_;
  command.envelope.principal = coord::ServerIdentity().principal;
  command.envelope.auth_revision = coord::ServerIdentity().auth_revision;
  ProposeWhenReady(/*deadline_ns=*/0, Requester::kServer, std::move(command),
                   [done = std::move(done)](const Result<coord::CommandOutcome>& outcome) {
                     done(outcome.ok() ? outcome->status : outcome.status());
                   });
}

std::uint64_t GroupBackend::CapDeadline(std::uint64_t deadline_ns) const {
  const std::uint64_t latest_ns = clock_.MonotonicNs() + request_timeout_ns_;
  return deadline_ns != 0 ? std::min(deadline_ns, latest_ns) : latest_ns;
}

void GroupBackend::ProposeWhenReady(std::uint64_t deadline_ns, Requester requester, coord::Command&& command,
                                    Done&& done) {
  if (group_.stepped_aside()) {
    executor_.Post([done = std::move(done)] { done(coord::errors::SteppedAside()); });
    return;
  }

  if (!initializer_.initialized()) {
    deadline_ns = CapDeadline(deadline_ns);
    initializer_.WhenInitialized(deadline_ns, [this, deadline_ns, requester, command = std::move(command),
                                               done = std::move(done)](const Status& status) mutable {
      if (status.ok()) {
        ProposeWhenReady(deadline_ns, requester, std::move(command), std::move(done));
      } else {
        done(status);
      }
    });
    return;
  }

  if (!coord::NeedsMembers(command.body)) {
    ProposeNow(deadline_ns, std::move(command), std::move(done));
    return;
  }
  if (catch_up_state_.caught_up()) {
    ProposeIfSafe(deadline_ns, requester, std::move(command), std::move(done));
    return;
  }
  // The quorum guards need a current member table. If the barrier fails, they still explain best what is wrong.
  const std::uint64_t wait_until_ns = std::min(CapDeadline(deadline_ns), clock_.MonotonicNs() + kMemberTableWaitNs);
  group_.ReadBarrier(wait_until_ns, [this, deadline_ns, requester, command = std::move(command), done = std::move(done),
                                     alive = lifetime_.token()](replica::Fate) mutable {
    if (alive.expired() || initializer_.stopped()) {
      done(coord::errors::NoLeader());
    } else {
      ProposeIfSafe(deadline_ns, requester, std::move(command), std::move(done));
    }
  });
}

// Only the peers that are heard from now on count, so a change usually waits for their next heartbeats.
void GroupBackend::ProposeIfSafe(std::uint64_t deadline_ns, Requester requester, coord::Command&& command,
                                 Done&& done) {
  const std::uint64_t mark = NewPeerMark();
  auto is_decided = [this, requester, mark, change = command.body] {
    return !guards_.ShouldWait(change, requester, mark);
  };
  auto finish = [this, deadline_ns, requester, mark, command = std::move(command),
                 done = std::move(done)](const Status& waited) mutable {
    if (!waited.ok()) return done(waited);
    const Status verdict = guards_.CheckMemberChange(command.body, requester, mark);
    if (verdict.ok()) {
      ProposeNow(deadline_ns, std::move(command), std::move(done));
    } else {
      executor_.Post([done = std::move(done), verdict] { done(verdict); });
    }
  };
  PollGuard(GuardPollsUntil(deadline_ns), std::move(is_decided), std::move(finish));
}

// A space may be offloaded, and must then not write to the peer table. It has no member table to guard either.
std::uint64_t GroupBackend::NewPeerMark() {
  return group_id_ == coord::kSystemGroup ? guards_.peers().NewMark() : 0;
}

// Leaves half of the request's time for the change itself, or for the refusal to reach the client.
int GroupBackend::GuardPollsUntil(std::uint64_t deadline_ns) const {
  const std::uint64_t now_ns = clock_.MonotonicNs();
  const std::uint64_t left_ns = std::max(CapDeadline(deadline_ns), now_ns) - now_ns;
  return static_cast<int>(std::min(kGuardWaitNs, left_ns / 2) / kGuardPollIntervalNs);
}

// Calls `done` with OK when `is_decided` returns true or no polls are left, which may be at once. If the host has
// closed meanwhile, `done` gets an error in a later turn, and must not use this object.
void GroupBackend::PollGuard(int polls_left, std::function<bool()> is_decided, std::function<void(Status)> done) {
  if (initializer_.stopped()) {
    executor_.Post([done = std::move(done)] { done(coord::errors::NoLeader()); });
  } else if (is_decided() || polls_left == 0) {
    done(Status::Ok());
  } else {
    auto poll = [this, polls_left, is_decided = std::move(is_decided), done = std::move(done),
                 alive = lifetime_.token()]() mutable {
      if (alive.expired()) return done(coord::errors::NoLeader());
      PollGuard(polls_left - 1, std::move(is_decided), std::move(done));
    };
    executor_.After(kGuardPollIntervalNs, std::move(poll));
  }
}

void GroupBackend::ProposeNow(std::uint64_t deadline_ns, coord::Command&& command, Done&& done) {
  const bool is_too_new = coord::LevelOf(command.body) > std::max(machine_.feature_level(), coord::kFeatureLevelFloor);
  Status refused = is_too_new ? coord::errors::NotCapable() : guards_.CheckLevelRaise(command.body);
  if (!refused.ok()) {
    return executor_.Post([done = std::move(done), refused = std::move(refused)] { done(refused); });
  }
  if (const ReplicaId leaving = LeavingMember(command.body); leaving && leaving != self_.id) {
    done = [this, leaving, done = std::move(done)](Result<coord::CommandOutcome> outcome) {
      if (!outcome.ok() || !outcome->status.ok()) return done(std::move(outcome));
      WaitUntilRemoved(leaving, kRemovalPollsMax,
                       [done, outcome = std::move(outcome)]() mutable { done(std::move(outcome)); });
    };
  }
  const GrowthGuard::Verdict verdict = growth_guard_.Check(command.body, group_.membership(), machine_, quota_bytes_);
  if (verdict.refusal.ok()) {
    Submit({deadline_ns, 0, verdict.uses_quota}, std::move(command), std::move(done));
  } else {
    RefuseGrowth(deadline_ns, verdict, std::move(command), std::move(done));
  }
}

void GroupBackend::RefuseGrowth(std::uint64_t deadline_ns, const GrowthGuard::Verdict& verdict,
                                coord::Command&& command, Done&& done) {
  const coord::RefusalStyle style = coord::RulesOf(command.body).refusal;
  if (style == coord::RefusalStyle::kReply) {
    auto reply = [done = std::move(done), refusal = verdict.refusal] { done(refusal); };
    if (verdict.raises_alarm) {
      RaiseNoSpace(std::move(reply));
    } else {
      executor_.Post(std::move(reply));
    }
  } else if (verdict.raises_alarm) {
    RaiseNoSpace([] {});  // Apply then refuses the command in its session's order, unless it is a retry.
    Submit({deadline_ns, 0, verdict.uses_quota}, std::move(command), std::move(done));
  } else if (style == coord::RefusalStyle::kUnlessRetry) {
    SubmitIfRetry(deadline_ns, verdict.refusal, std::move(command), std::move(done));
  } else {
    command.body = coord::WriteZnodes{.ops = {{.refusal = coord::ZnodeCode::kQuotaExceeded}}};
    Submit({deadline_ns}, std::move(command), std::move(done));
  }
}

// A client must be able to learn the outcome of its transaction even when no new part is admitted. This member may be
// behind, so the check follows a read barrier.
void GroupBackend::SubmitIfRetry(std::uint64_t deadline_ns, const Status& refusal, coord::Command&& command,
                                 Done&& done) {
  const LifetimeGuard::Token alive = lifetime_.token();
  const coord::CommandBody part = command.body;
  auto on_checked = [this, alive, deadline_ns, refusal, command = std::move(command), done](bool is_retry) mutable {
    if (!is_retry) {
      done(refusal);
    } else if (!alive.expired()) {
      Submit({deadline_ns}, std::move(command), std::move(done));
    }
  };
  ReadBarrier({deadline_ns, {}},
              [this, alive, part, on_checked = std::move(on_checked), done = std::move(done)](const Status& barrier) {
                if (alive.expired() || !barrier.ok()) {
                  done(coord::errors::NoLeader());
                } else {
                  machine_.participant().CheckIsRetry(part, on_checked);
                }
              });
}

// As in etcd, a successful removal means that the member's vote is no longer needed, so the client may stop that
// process. The wait is bounded: after `polls_left` polls, `done` runs anyway.
void GroupBackend::WaitUntilRemoved(ReplicaId member, int polls_left, std::function<void()> done) {
  const consensus::Membership& membership = group_.membership();
  const bool removed = membership.outgoing.empty() && !consensus::IsVoter(membership, member);
  if (removed || polls_left == 0) return done();
  executor_.After(kRemovalPollIntervalNs, lifetime_.Guard([this, member, polls_left, done = std::move(done)]() mutable {
    WaitUntilRemoved(member, polls_left - 1, std::move(done));
  }));
}

void GroupBackend::RaiseNoSpace(std::function<void()> done) {
  const coord::Alarm alarm{self_.id, coord::AlarmType::kNoSpace};
  const std::vector<coord::Alarm> active = machine_.alarms();
  if (raising_alarm_ || std::find(active.begin(), active.end(), alarm) != active.end()) {
    return executor_.Post(std::move(done));
  }
  QUORATE_PROBE(host_quota_met);
  raising_alarm_ = true;
  const std::string message = group_id_ == GroupId(1) ? "the keyspace has reached --quota-backend-bytes"
                                                      : "space " + self_.name + " has reached its quota";
  LogWarn(message + " (" + std::to_string(quota_bytes_) +
          "): raising the alarm NOSPACE. quorate doctor shows which data fills it, and how to write again");
  coord::Command raise{{}, coord::AlarmRequest{true, alarm}};
  raise.envelope.group = group_id_;
  raise.envelope.auth_revision = coord::ServerIdentity().auth_revision;

  // The alarm must not wait, because it has to precede a znode write that exceeds the quota.
  Submit({}, std::move(raise), [this, done = std::move(done)](const Result<coord::CommandOutcome>&) {
    raising_alarm_ = false;
    done();
  });
}

void GroupBackend::Submit(SubmitOptions options, coord::Command&& command, Done&& done) {
  group_.Propose(coord::EncodeCommand(command), options.deadline_ns,
                 [this, options, kind = command.body.index(), done = std::move(done)](replica::ProposeResult&& result) {
                   if (result.fate != replica::Fate::kApplied) {
                     done(FromFate(result.fate));
                     return;
                   }
                   auto* outcome = dynamic_cast<coord::CommandOutcome*>(result.outcome.get());
                   CHECK(outcome != nullptr) << "a command was applied without an outcome";
                   // A faulty leader may have logged another command under this proposal's id.
                   if (outcome->kind != kind) return done(coord::errors::AnotherExecuted());
                   // Callers treat a command that came too late (cluster_time.h) like any lost proposal.
                   if (outcome->status.reason() == Reason::kLeaderLost) return done(outcome->status);
                   if (!outcome->status.ok() && std::holds_alternative<coord::PartReply>(outcome->body)) {
                     return ResubmitWhenUnlocked(options, *outcome, done);
                   }
                   if (options.uses_quota && outcome->status.ok() &&
                       GrowthGuard::ReachesQuota(machine_, 0, quota_bytes_) && !GrowthGuard::IsShrinking(machine_))
                     RaiseNoSpace([] {});  // Concurrent writes each passed the quota check.
                   outcome->index = result.index;
                   done(std::move(*outcome));
                 });
}

void GroupBackend::ResubmitWhenUnlocked(SubmitOptions options, const coord::CommandOutcome& refused, Done done) {
  auto rejection =
      *coord::cross_space::Decode<coord::cross_space::BlockedCommand>(std::get<coord::PartReply>(refused.body).bytes);
  const Bytes command(std::move(rejection.command));
  if (options.wait_deadline_ns == 0) options.wait_deadline_ns = blocked_requests().WaitDeadline(options.deadline_ns);
  auto resume = [this, options, command, done = std::move(done)](const Status& wait_status) mutable {
    if (!wait_status.ok()) return done(wait_status);
    coord::Command retry = *coord::DecodeCommand(command);
    retry.envelope.leader = {};  // The current leader stamps the command again.
    Submit(options, std::move(retry), std::move(done));
  };
  blocked_requests().Add(options.wait_deadline_ns,
                         {{rejection.blocker}, refused.status, std::move(resume), command.size()});
}

void GroupBackend::WaitForTransactions(const std::vector<coord::cross_space::AttemptId>& holders,
                                       std::uint64_t deadline_ns, const Status& blocked_status,
                                       const std::function<void(Status)>& resume) {
  blocked_requests().Add(blocked_requests().WaitDeadline(deadline_ns), {holders, blocked_status, resume});
}

BlockedRequests& GroupBackend::blocked_requests() {
  if (!blocked_requests_) blocked_requests_ = std::make_shared<BlockedRequests>(machine_, executor_, clock_);
  return *blocked_requests_;
}

void GroupBackend::UpdateRole() {
  const std::pair changes(machine_.spaces().change_count(), machine_.member_changes());
  if (std::exchange(role_read_at_, changes) == changes) return;
  const std::vector<coord::MemberInfo> table = machine_.members();
  const auto self = std::ranges::find(table, self_.id, &coord::MemberInfo::id);
  read_replicas_ = machine_.spaces().policy().CountNeverVoting();
  role_ = machine_.spaces().policy().RoleOf(self_.name, self != table.end() && self->learner);
  has_published_ = self != table.end() && !self->name.empty();
}

void GroupBackend::OnApplied() {
  // Pinned records count against the quota, and a slow reader must not make writes fail.
  if (GrowthGuard::ReachesQuota(machine_, quota_bytes_ / 5, quota_bytes_)) machine_.DropCompactedPins();
  UpdateRole();
  if (blocked_requests_) blocked_requests_->SchedulePoll();
}

void GroupBackend::FailBlockedRequests() {
  initializer_.Stop();
  blocked_requests().Close();
}

bool GroupBackend::IsLeader() const {
  return group_.leadership().role == consensus::Role::kLeader;
}

void GroupBackend::Read(const coord::RequestContext& context, coord::Query&& query,
                        std::function<void(Result<coord::Answer>)> done) {
  if (!std::holds_alternative<coord::TxnQuery>(query) && !std::holds_alternative<coord::PartQuery>(query) &&
      !std::holds_alternative<coord::LeasesQuery>(query)) {
    return MachineBackend::Read(context, std::move(query), std::move(done));
  }
  long_reads_.Run(
      [this, context, query = std::move(query), done = std::move(done), alive = lifetime_.token()]() mutable {
        if (alive.expired()) return done(Status::Unavailable("the server is stopping"));
        MachineBackend::Read(context, std::move(query), std::move(done));
      });
}

void GroupBackend::ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) {
  if (!initializer_.initialized() && !group_.stepped_aside()) {
    if (context.max_staleness_ns != 0 && group_.IsCutOff()) {
      executor_.Post([done = std::move(done)] { done(coord::errors::NoLeader()); });
      return;
    }
    coord::RequestContext bounded = context;
    bounded.deadline_ns = CapDeadline(context.deadline_ns);
    initializer_.WhenInitialized(bounded.deadline_ns, [this, bounded, done = std::move(done)](const Status& status) {
      if (status.ok()) {
        ReadBarrier(bounded, done);
      } else {
        done(status);
      }
    });
    return;
  }
  if (context.max_staleness_ns != 0) {
    if (freshness_.AdmitRead(context.max_staleness_ns)) return executor_.Post([done = std::move(done)] { done({}); });
    if (group_.IsCutOff()) {  // The client wants a quick answer, and should try another node.
      executor_.Post([done = std::move(done)] { done(coord::errors::NoLeader()); });
      return;
    }
    freshness_.CountReadAfterBarrier();
  }
  if (group_.stepped_aside()) {
    executor_.Post([done = std::move(done)] { done(coord::errors::SteppedAside()); });
    return;
  }
  group_.ReadBarrier(context.deadline_ns, [this, done = std::move(done), requested_ns = clock_.BootNs(),
                                           alive = lifetime_.token()](replica::Fate fate) {
    if (!alive.expired()) last_barrier_passed_ = fate == replica::Fate::kApplied;
    if (fate == replica::Fate::kApplied && !alive.expired()) {
      catch_up_state_.OnReadBarrierPassed();
      freshness_.OnBarrierPassed(requested_ns);
    }
    done(FromFate(fate));
  });
}

std::vector<std::string> GroupBackend::problems() const {
  std::vector<std::string> all = problems_();
  if (!initializer_.problem().ok()) all.push_back(initializer_.problem().message());
  return all;
}

bool GroupBackend::IsLearner() const {
  return group_.leadership().role == consensus::Role::kLearner && !coord::NeverVotes(role_);
}

bool GroupBackend::VotesOrReadsInSpace() const {
  const consensus::Membership& membership = group_.membership();
  const bool votes = membership.voters.empty() ? is_initial_voter_ : consensus::IsVoter(membership, replica_id_);
  return votes || std::ranges::binary_search(machine_.spaces().desired_config().readers, replica_id_);
}

coord::ServingState GroupBackend::serving_state() const {
  const bool is_system_group = group_id_ == coord::kSystemGroup;
  const bool is_learner = is_system_group ? IsLearner() : !VotesOrReadsInSpace();
  return ServingStateOf(node_state_, {.quarantined = group_.quarantined(),
                                      .deleted = deleted_,
                                      .joining = is_system_group && is_learner && !has_published_ && !caught_up_once(),
                                      .votes_or_reads = !is_learner,
                                      .loads_snapshot = group_.installing(),
                                      .aside = group_.aside_reason()});
}

Result<std::unique_ptr<coord::SnapshotDownload>> GroupBackend::OpenSnapshot(coord::SnapshotFormat format) {
  const coord::ServingRules& rules = coord::RulesOf(serving_state());
  if (!rules.backups) return Status::Unavailable("quorate: " + std::string(rules.reason) + ": use another one");
  return downloads_.Open(format, /*is_current=*/last_barrier_passed_ && group_.leadership().established);
}

coord::ClusterView GroupBackend::cluster() const {
  const consensus::Leadership& leadership = group_.leadership();
  coord::ClusterView view;
  view.cluster = cluster_;
  view.history = machine_.history().id();
  view.self = self_.id;
  view.serving_state = serving_state();
  if (group_.stepped_aside()) {
    const std::int64_t written_ns = group_.status().last_write_wall_ns;
    if (written_ns > 0) view.state_age_ns = std::max<std::int64_t>(clock_.WallNs() - written_ns, 0);
  } else {
    view.leader = leadership.leader.value_or(ReplicaId());
  }
  view.term = leadership.ballot.number;
  view.commit = group_.decided();
  view.applied = machine_.applied();
  view.self_is_learner = IsLearner();
  view.read_replicas = read_replicas_;
  view.revision = machine_.revision();
  view.auth_enabled = machine_.auth().enabled();
  view.answer_bytes_max = machine_.answer_bytes_max();
  return view;
}

// A member publishes its name and URLs shortly after it starts to serve. The local entry is filled in here, so that a
// client that takes its endpoints from this list always finds at least this member.
std::vector<coord::MemberInfo> GroupBackend::members() const {
  std::vector<coord::MemberInfo> out = KnownMembers();
  for (coord::MemberInfo& member : out) {
    if (member.id != self_.id) continue;
    member.name = self_.name;
    member.client_urls = self_.client_urls;
  }
  return out;
}

// Until the member has caught up once, the member list from its startup is newer than its member table.
std::vector<coord::MemberInfo> GroupBackend::KnownMembers() const {
  std::vector<coord::MemberInfo> table = machine_.members();
  if (catch_up_state_.caught_up_once() && !table.empty()) return table;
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
  const auto post_result = [&](Status status) {
    executor_.Post([done = std::move(done), status = std::move(status)] { done(status); });
  };
  const Status bad_transferee = coord::errors::BadTransferee();
  if (!IsLeader()) return post_result(coord::errors::NotLeader());
  const std::vector<coord::MemberInfo> all_members = members();
  const bool is_voter = std::any_of(all_members.begin(), all_members.end(), [to](const coord::MemberInfo& member) {
    return member.id == to && !member.learner;
  });
  if (!is_voter) return post_result(bad_transferee);
  if (to == self_.id) return post_result(Status::Ok());
  TransferLeadership(to, context.deadline_ns, std::move(done));
}

// A space takes no mark, so its transfer to a node that has just frozen is not refused, but times out.
void GroupBackend::TransferLeadership(ReplicaId to, std::uint64_t deadline_ns, std::function<void(Status)> done) {
  const bool needs_fresh_frame = group_id_ == coord::kSystemGroup;
  const std::uint64_t mark = NewPeerMark();
  const auto must_wait = [this, to, needs_fresh_frame, mark] {
    const std::vector<ReplicaId>& voters = group_.membership().voters;
    const bool is_other_voter = !peers().IsSelf(to) && std::ranges::count(voters, to) != 0;
    if (!IsLeader() || !is_other_voter) return false;  // The group answers at once.
    if (needs_fresh_frame && !Reachability::Since(peers(), mark).IsUp(to)) return true;
    return !Reachability::Current(peers()).MayTransferTo(to, voters);
  };
  auto finish = [this, to, deadline_ns, must_wait, done = std::move(done)](const Status& waited) {
    if (!waited.ok()) {
      done(waited);
    } else if (must_wait()) {
      executor_.Post([done] { done(coord::errors::BadTransferee()); });
    } else {
      group_.TransferLeadership(to, deadline_ns, [done](replica::Fate fate) { done(FromTransferFate(fate)); });
    }
  };
  PollGuard(
      GuardPollsUntil(deadline_ns), [must_wait] { return !must_wait(); }, std::move(finish));
}

}  // namespace quorate::host
