#include "spaces/txn/backup_gate.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "base/time_units.h"
#include "spaces/txn/ledger_participant.h"

namespace quorate::spaces::cross_space {
namespace {

constexpr std::uint64_t kDrainPollNs = 20 * kMillisecond;
// A client with SQL databases need not call Finish. A resolver then releases its locks within a second.
constexpr std::uint64_t kDrainMs = 1'100;
constexpr std::uint64_t kDrainBackoffNs = kSecond;
constexpr std::uint64_t kFullDiskWaitNs =
    3 * kSecond;  // By then a leader with a full disk has stepped aside, if it can.

// Receives the oldest prepared parts of a space, and returns an error if the backup must wait for them.
using LockVisitor = std::function<Status(GroupId, const std::vector<PreparedPartInfo>&)>;

// Calls `done` with the first error of a read or of `visit`. A deleted space has no prepared parts.
void VisitIntentLocks(TransactionContext& context, const std::set<GroupId>& spaces, std::uint64_t deadline_ns,
                      LockVisitor visit, Done done) {
  const auto read = [&context, groups = std::vector(spaces.begin(), spaces.end()), deadline_ns,
                     visit = std::move(visit)](std::size_t i, const Done& next) {
    context.ReadLatest(
        groups[i], {deadline_ns, coord::ServerIdentity()}, coord::PartQuery{Encode(PartReadRequest())},
        [&context, group = groups[i], visit, next](const Result<coord::Answer>& answer) {
          Result<std::vector<PreparedPartInfo>> locked = DecodeReply<std::vector<PreparedPartInfo>>(ReplyBytes(answer));
          if (IsDeleted(locked.status())) locked = std::vector<PreparedPartInfo>();
          next(WithSpaceName(locked.ok() ? visit(group, *locked) : locked.status(), context.SpaceName(group)));
        });
  };
  context.ForEach(spaces.size(), read, std::move(done));
}

Status BackupBlockedBy(const PreparedPartInfo& part) {
  return coord::errors::Make(Reason::kHeld, StatusCode::kFailedPrecondition,
                             "quorate: the backup is blocked by transaction " + RecordNameOf(part.spec).id +
                                 ", which holds keys: see `quorate dtx ls`");
}

// Waits for the parts that are prepared when it first reads a space. It ignores later parts, so it terminates under any
// load.
class ExistingLocksWaiter final : public std::enable_shared_from_this<ExistingLocksWaiter> {
 public:
  ExistingLocksWaiter(TransactionContext& context, const std::vector<GroupId>& groups, std::uint64_t deadline_ns,
                      Done done)
      : context_(context),
        deadline_ns_(deadline_ns),
        done_(std::move(done)),
        pending_spaces_(groups.begin(), groups.end()) {}

  void Poll() {
    VisitIntentLocks(context_, pending_spaces_, /*deadline_ns=*/0,
                     std::bind_front(&ExistingLocksWaiter::OnIntentLocks, this),
                     [this, self = shared_from_this()](const Status& status) {
                       if (status.reason() != Reason::kHeld || context_.now_ns() >= deadline_ns_) return done_(status);
                       context_.After(kDrainPollNs, [self] { self->Poll(); });
                     });
  }

 private:
  Status OnIntentLocks(GroupId group, const std::vector<PreparedPartInfo>& locked) {
    const auto [existing, first_read] = existing_.try_emplace(group);
    if (first_read) {
      for (const PreparedPartInfo& part : locked) existing->second.insert(part.spec.attempt);
    }
    if (!locked.empty() && existing->second.contains(locked.front().spec.attempt))
      return BackupBlockedBy(locked.front());
    pending_spaces_.erase(group);
    return {};
  }

  TransactionContext& context_;
  const std::uint64_t deadline_ns_;
  const Done done_;
  std::set<GroupId> pending_spaces_;
  std::map<GroupId, std::set<AttemptId>> existing_;
};

// Closes the gates for `closed_ms`, or opens them if that is 0. After the first failure no further gate is closed.
void SetGates(TransactionContext& context, const BackupGate& gate, std::uint64_t closed_ms, Done done) {
  const auto set = [&context, gate, closed_ms, failed = std::make_shared<bool>()](std::size_t i, const Done& next) {
    if (*failed && closed_ms != 0) return next({});
    const GroupId group = gate.groups[i];
    context.Propose(group, {0, coord::ServerIdentity()}, {{}, coord::SetPrepareGate{gate.id, closed_ms}},
                    [&context, group, failed, next](const Result<std::string>& reply) {
                      if (reply.ok() || IsDeleted(reply.status())) return next({});
                      *failed = true;
                      next(WithSpaceName(reply.status(), context.SpaceName(group)));
                    });
  };
  context.ForEach(gate.groups.size(), set, std::move(done));
}

// Implements step 2 of backup_gate.h. Each round closes or reopens gates, and then polls for prepared parts.
class GateCloser final : public std::enable_shared_from_this<GateCloser> {
 public:
  GateCloser(TransactionContext& context, const BackupGate& gate, std::uint64_t closed_ms, Done done)
      : context_(context),
        id_(gate.id),
        closed_ms_(closed_ms),
        deadline_ns_(context.now_ns() + std::min(closed_ms / 2, kDrainMs + gate.groups.size()) * kMillisecond),
        done_(std::move(done)),
        all_spaces_(gate.groups.begin(), gate.groups.end()),
        open_spaces_(all_spaces_),
        undrained_(all_spaces_) {}

  void RunRound() {
    BackupGate to_close{id_, {}}, to_open{id_, {}};
    std::ranges::set_difference(open_spaces_, keep_open_, std::back_inserter(to_close.groups));
    std::ranges::set_difference(keep_open_, open_spaces_, std::back_inserter(to_open.groups));
    open_spaces_ = std::exchange(keep_open_, {});
    undrained_.insert(open_spaces_.begin(), open_spaces_.end());
    SetGates(context_, to_close, closed_ms_, [this, self = shared_from_this(), to_open](const Status& closed) {
      if (!closed.ok()) return done_(closed);
      SetGates(context_, to_open, 0, [this, self](const Status& opened) { opened.ok() ? PollLocks() : done_(opened); });
    });
  }

 private:
  void PollLocks() {
    VisitIntentLocks(context_, undrained_, context_.now_ns() + kRequestTimeoutNs,
                     std::bind_front(&GateCloser::OnIntentLocks, this),
                     [this, self = shared_from_this()](const Status& status) {
                       if (undrained_.empty() || (!status.ok() && context_.now_ns() >= deadline_ns_))
                         return done_(status);
                       context_.After(kDrainPollNs, [self] { self->RunRound(); });
                     });
  }

  // Returns ok if the space has no prepared part.
  Status OnIntentLocks(GroupId group, const std::vector<PreparedPartInfo>& locked) {
    if (locked.empty()) {
      if (!open_spaces_.contains(group)) undrained_.erase(group);
      return {};
    }
    for (const PreparedPartInfo& part : locked) {
      for (const GroupId other : part.spec.groups) {
        if (part.spec.mode == CommitMode::kByLedger && other > group && all_spaces_.contains(other))
          keep_open_.insert(other);
      }
    }
    return BackupBlockedBy(locked.front());
  }

  TransactionContext& context_;
  const std::uint64_t id_, closed_ms_, deadline_ns_;
  const Done done_;
  const std::set<GroupId> all_spaces_;
  std::set<GroupId> open_spaces_;
  std::set<GroupId> undrained_;  // Not yet seen with a closed gate and no prepared part.
  std::set<GroupId> keep_open_;  // The gates that must be open in the next round.
};

struct GateRequest {
  std::vector<GroupId> groups;
  std::uint64_t closed_ms = 0;
  std::uint64_t deadline_ns = 0;
  std::uint64_t full_disk_deadline_ns = 0;
  std::function<void(Result<BackupGate>)> done;
};

void WaitThenClose(TransactionContext& context, const std::shared_ptr<const GateRequest>& request);

// Each try has its own gate id. Otherwise a delayed command of an earlier try could hide that the gate had expired.
void CloseAndDrain(TransactionContext& context, const std::shared_ptr<const GateRequest>& request) {
  const BackupGate gate{context.space_context.random.Next(), request->groups};
  const auto on_drained = [&context, request, gate](const Status& drained) {
    if (drained.ok()) return request->done(gate);
    OpenGate(context, gate, [&context, request, drained](const Status&) {
      const bool disks_stay_full =
          drained.reason() == Reason::kDiskFull && context.now_ns() >= request->full_disk_deadline_ns;
      if (disks_stay_full || context.now_ns() + 2 * kDrainBackoffNs >= request->deadline_ns)
        return request->done(drained);
      context.After(kDrainBackoffNs, [&context, request] { WaitThenClose(context, request); });
    });
  };
  std::make_shared<GateCloser>(context, gate, request->closed_ms, on_drained)->RunRound();
}

void WaitThenClose(TransactionContext& context, const std::shared_ptr<const GateRequest>& request) {
  const auto close = [&context, request](const Status& status) {
    status.ok() ? CloseAndDrain(context, request) : request->done(status);
  };
  std::make_shared<ExistingLocksWaiter>(context, request->groups, request->deadline_ns, close)->Poll();
}

}  // namespace

void CloseGate(TransactionContext& context, std::vector<GroupId> groups, BackupGateLimits limits,
               std::function<void(Result<BackupGate>)> done) {
  const auto request = std::make_shared<const GateRequest>(GateRequest{
      std::move(groups), std::max<std::uint64_t>(limits.closed_ms, 1), context.now_ns() + limits.wait_ms * kMillisecond,
      context.now_ns() + kFullDiskWaitNs, std::move(done)});
  context.ReadBarrier(coord::kSystemGroup, 0, [&context, request](const Status& status) {
    if (!status.ok()) return request->done(status);
    WaitThenClose(context, request);
  });
}

void OpenGate(TransactionContext& context, const BackupGate& gate, Done done) {
  SetGates(context, gate, 0, std::move(done));
}

}  // namespace quorate::spaces::cross_space
