#include "client/library/acquire.h"

#include <charconv>
#include <memory>
#include <optional>
#include <utility>

#include "client/library/call.h"
#include "client/library/lease.h"
#include "client/library/watch.h"

namespace quorate {
namespace client {
namespace {

std::string Hex(std::int64_t number) {
  char text[16];
  const auto end = std::to_chars(text, text + sizeof text, static_cast<std::uint64_t>(number), 16).ptr;
  return {text, end};
}

class Waiting final : public Client::Core::Operation {
 public:
  Waiting(Client::Core& core, Acquire what, Callback<Held> then, CallOptions options)
      : Operation(core, std::move(options)), what_(std::move(what)), then_(std::move(then)) {}

 private:
  void OnBegin() override {
    BeginLease(core(), {what_.ttl}, Next<Lease>([this](Lease& lease) {
                 lease_.emplace(std::move(lease));
                 Enter();
               }),
               {});
  }

  void Enter() {
    key_ = what_.name + "/" + Hex(lease_->id());
    // Nobody else writes this key, so that a repetition finds what the first try has done.
    SendWithMethod(core(), {path::kTxn, true},
          Txn().If(Missing(key_)).Then(Put{key_, what_.value, lease_->id()}).Else(Get{key_}),
          Next<Committed>([this](const Committed& entered) {
            revision_ = entered.revision;
            if (!entered.succeeded && !ReadExistingRevision(entered)) {
              return End({ErrorCode::kInternal, "the answer lacks the key that it found"});
            }
            FindPredecessor();
          }));
  }

  // Of the first try, which came through although its answer did not.
  bool ReadExistingRevision(const Committed& entered) {
    const auto* own = entered.results.empty() ? nullptr : std::get_if<Found>(&entered.results.front().answer);
    if (own == nullptr || own->items.empty()) return false;
    revision_ = own->items.front().create_revision;
    return true;
  }

  void FindPredecessor() {
    Get ahead{Keys::Prefix(what_.name + "/")};
    ahead.max_create_revision = revision_ - 1;
    ahead.sort = SortBy::kCreateRevision;
    ahead.descending = ahead.keys_only = true;
    ahead.limit = 1;
    SendRequest(core(), ahead, Next<Found>([this](const Found& found) {
          if (const KeyValue* before = found.first()) return WaitFor(before->key, found.revision + 1);
          MakeSure();
        }));
  }

  void WaitFor(const std::string& key, std::int64_t from_revision) {
    Watch gone{key, from_revision};
    gone.without_puts = true;
    before_ = BeginWatch(core(), gone, [self = shared_from_this(), this](const Reply<Changes>& changes) {
      if (ended()) return;
      const bool recheck = changes.ok() || changes.error().code == ErrorCode::kOutOfRange;  // compacted meanwhile
      if (!recheck) return End(changes.error());
      before_->Finish();
      FindPredecessor();
    });
  }

  // The wait may have been longer than the lease.
  void MakeSure() {
    SendRequest(core(), Get{key_}, Next<Found>([this](const Found& own) {
          const bool still = own.first() != nullptr && !lease_->lost().stop_requested();
          if (!still) return End({ErrorCode::kAborted, "the lease ran out while it waited for " + what_.name});
          Finish();
        }));
  }

  void OnEnd(const Error* why) override {
    const Callback<Held> then = std::move(then_);
    if (before_ != nullptr) before_->Finish();
    if (why == nullptr) return then(Held(std::move(*lease_), key_, revision_));
    lease_.reset();  // with its key, which others may wait for
    then(*why);
  }

  const Acquire what_;
  Callback<Held> then_;
  std::optional<Lease> lease_;
  std::string key_;
  std::int64_t revision_ = 0;
  std::shared_ptr<Client::Core::Operation> before_;
};

}  // namespace

void BeginAcquire(Client::Core& core, Acquire what, Callback<Held> then, CallOptions options) {
  if (options.timeout.count() == 0) options.timeout = kNoTimeout;
  core.Begin(std::make_shared<Waiting>(core, std::move(what), std::move(then), std::move(options)));
}

}  // namespace client

Get LeaderOf(const std::string& name) {
  Get first{Keys::Prefix(name + "/")};
  first.sort = SortBy::kCreateRevision;
  first.limit = 1;
  return first;
}

}  // namespace quorate
