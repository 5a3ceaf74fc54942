#include "spaces/txn/gate.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "spaces/txn/records.h"

namespace quorate::fleet::across {
namespace {

constexpr std::uint64_t kDrainPollNs = 20 * kMs;
// A program with databases need not call Finish. Its keys are then released by a resolver, within a second.
constexpr std::uint64_t kDrainMs = 1'100;
constexpr std::uint64_t kRestBetweenDrainsNs = 1'000 * kMs;

// Receives the oldest parts that hold keys in a space, and returns an error if the backup must wait for them.
using LockVisitor = std::function<Status(GroupId, const std::vector<PreparedPartInfo>&)>;

// Calls `done` with the first error of a read or of `visit`. A deleted space holds nothing.
void VisitIntentLocks(TransactionContext& context, const std::set<GroupId>& spaces, std::uint64_t deadline_ns, LockVisitor visit, Done done) {
  const auto read = [&context, groups = std::vector(spaces.begin(), spaces.end()), deadline_ns, visit = std::move(visit)](
                        std::size_t i, const Done& next) {
    context.ReadLatest(groups[i], {deadline_ns, coord::ServerIdentity()}, coord::PartQuery{Encode(Question())},
                    [&context, group = groups[i], visit, next](const Result<coord::Answer>& answer) {
                      Result<std::vector<PreparedPartInfo>> locked = MessageIn<std::vector<PreparedPartInfo>>(BytesOf(answer));
                      if (IsDeleted(locked.status())) locked = std::vector<PreparedPartInfo>();
                      next(InSpace(locked.ok() ? visit(group, *locked) : locked.status(), context.NameOf(group)));
                    });
  };
  context.ForEach(spaces.size(), read, std::move(done));
}

Status BackupBlockedBy(const PreparedPartInfo& part) {
  return coord::errors::Make(coord::Reason::kHeld, StatusCode::kFailedPrecondition,
                             "quorate: the backup is blocked by transaction " + RecordOf(part.spec).id +
                                 ", which holds keys: see `quorate dtx ls`");
}

// Waits for the parts that hold keys when it first reads a space. It ignores later parts, so it ends under any load.
class ExistingLocksWaiter final : public std::enable_shared_from_this<ExistingLocksWaiter> {
 public:
  ExistingLocksWaiter(TransactionContext& context, const std::vector<GroupId>& groups, std::uint64_t limit_ns, Done done)
      : context_(context), limit_ns_(limit_ns), done_(std::move(done)), pending_(groups.begin(), groups.end()) {}

  void Poll() {
    VisitIntentLocks(context_, pending_, /*deadline_ns=*/0, std::bind_front(&ExistingLocksWaiter::Note, this),
              [this, self = shared_from_this()](const Status& status) {
                if (coord::ReasonOf(status) != coord::Reason::kHeld || context_.now_ns() >= limit_ns_)
                  return done_(status);
                context_.After(kDrainPollNs, [self] { self->Poll(); });
              });
  }

 private:
  Status Note(GroupId group, const std::vector<PreparedPartInfo>& locked) {
    const auto [old, first_read] = old_.try_emplace(group);
    if (first_read) {
      for (const PreparedPartInfo& part : locked) old->second.insert(part.spec.attempt);
    }
    if (!locked.empty() && old->second.contains(locked.front().spec.attempt)) return BackupBlockedBy(locked.front());
    pending_.erase(group);
    return {};
  }

  TransactionContext& context_;
  const std::uint64_t limit_ns_;
  const Done done_;
  std::set<GroupId> pending_;
  std::map<GroupId, std::set<AttemptId>> old_;
};

// After the first failure no further gate is closed.
void SetGates(TransactionContext& context, const Gate& gate, std::uint64_t closed_ms, Done done) {
  const auto set = [&context, gate, closed_ms, failed = std::make_shared<bool>()](std::size_t i, const Done& next) {
    if (*failed && closed_ms != 0) return next({});
    const GroupId group = gate.groups[i];
    context.Propose(group, {0, coord::ServerIdentity()}, {{}, coord::SetGate{gate.id, closed_ms}},
                 [&context, group, failed, next](const Result<std::string>& reply) {
                   if (reply.ok() || IsDeleted(reply.status())) return next({});
                   *failed = true;
                   next(InSpace(reply.status(), context.NameOf(group)));
                 });
  };
  context.ForEach(gate.groups.size(), set, std::move(done));
}

// Rounds of setting gates and looking at what is held. A part that a record decides cannot let go, so it would wait at
// the gates of its later spaces for as long as those wait for it. They stay open until it has ended. The first space
// that holds anything is nobody's later one: so they come to rest one after the other.
class Closing final : public std::enable_shared_from_this<Closing> {
 public:
  Closing(TransactionContext& context, const Gate& gate, std::uint64_t closed_ms, Done done)
      : context_(context),
        id_(gate.id),
        closed_ms_(closed_ms),
        limit_ns_(context.now_ns() + std::min(closed_ms / 2, kDrainMs + gate.groups.size()) * kMs),
        done_(std::move(done)),
        all_(gate.groups.begin(), gate.groups.end()),
        open_(all_),
        unsettled_(all_) {}

  void Round() {
    Gate to_close{id_, {}}, to_open{id_, {}};
    std::ranges::set_difference(open_, needed_, std::back_inserter(to_close.groups));
    std::ranges::set_difference(needed_, open_, std::back_inserter(to_open.groups));
    open_ = std::exchange(needed_, {});
    unsettled_.insert(open_.begin(), open_.end());
    SetGates(context_, to_close, closed_ms_, [this, self = shared_from_this(), to_open](const Status& closed) {
      if (!closed.ok()) return done_(closed);
      SetGates(context_, to_open, 0, [this, self](const Status& opened) { opened.ok() ? PollLocks() : done_(opened); });
    });
  }

 private:
  void PollLocks() {
    VisitIntentLocks(context_, unsettled_, context_.now_ns() + kRequestTimeoutNs, std::bind_front(&Closing::Note, this),
              [this, self = shared_from_this()](const Status& why_not) {
                if (unsettled_.empty() || (!why_not.ok() && context_.now_ns() >= limit_ns_)) return done_(why_not);
                context_.After(kDrainPollNs, [self] { self->Round(); });
              });
  }

  // Ok: it holds nothing.
  Status Note(GroupId group, const std::vector<PreparedPartInfo>& locked) {
    if (locked.empty()) {
      if (!open_.contains(group)) unsettled_.erase(group);
      return {};
    }
    for (const PreparedPartInfo& part : locked) {
      for (const GroupId other : part.spec.groups) {
        if (part.spec.mode == CommitMode::kRecord && other > group && all_.contains(other)) needed_.insert(other);
      }
    }
    return BackupBlockedBy(locked.front());
  }

  TransactionContext& context_;
  const std::uint64_t id_, closed_ms_, limit_ns_;
  const Done done_;
  const std::set<GroupId> all_;
  std::set<GroupId> open_;
  std::set<GroupId> unsettled_;  // not yet found empty behind a closed gate
  std::set<GroupId> needed_;     // open, by what this round has found
};

struct GateRequest {
  std::vector<GroupId> groups;
  std::uint64_t closed_ms = 0;
  std::uint64_t limit_ns = 0;
  std::function<void(Result<Gate>)> done;
};

void WaitThenClose(TransactionContext& context, const std::shared_ptr<const GateRequest>& request);

// Each try has its own gate id. Otherwise a delayed command of an earlier try could hide that the gate had lapsed.
void CloseAndDrain(TransactionContext& context, const std::shared_ptr<const GateRequest>& request) {
  const Gate gate{context.space_context.random.Next(), request->groups};
  const auto on_drained = [&context, request, gate](const Status& drained) {
    if (drained.ok()) return request->done(gate);
    OpenGate(context, gate, [&context, request, drained](const Status&) {
      if (context.now_ns() + 2 * kRestBetweenDrainsNs >= request->limit_ns) return request->done(drained);
      context.After(kRestBetweenDrainsNs, [&context, request] { WaitThenClose(context, request); });
    });
  };
  std::make_shared<Closing>(context, gate, request->closed_ms, on_drained)->Round();
}

void WaitThenClose(TransactionContext& context, const std::shared_ptr<const GateRequest>& request) {
  const auto close = [&context, request](const Status& ended) {
    ended.ok() ? CloseAndDrain(context, request) : request->done(ended);
  };
  std::make_shared<ExistingLocksWaiter>(context, request->groups, request->limit_ns, close)->Poll();
}

}  // namespace

void CloseGate(TransactionContext& context, std::vector<GroupId> groups, GateLimits limits, std::function<void(Result<Gate>)> done) {
  const auto request =
      std::make_shared<const GateRequest>(GateRequest{std::move(groups), std::max<std::uint64_t>(limits.closed_ms, 1),
                                                      context.now_ns() + limits.wait_ms * kMs, std::move(done)});
  context.Barrier(coord::kSystemGroup, 0, [&context, request](const Status& passed) {
    if (!passed.ok()) return request->done(passed);
    if (context.space_context.first_group.machine().feature_level() < coord::kTransactionsLevel) return request->done(Gate());
    WaitThenClose(context, request);
  });
}

void OpenGate(TransactionContext& context, const Gate& gate, Done done) {
  SetGates(context, gate, 0, std::move(done));
}

}  // namespace quorate::fleet::across
