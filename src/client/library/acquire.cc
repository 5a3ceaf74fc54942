#include "client/library/acquire.h"

#include <memory>
#include <optional>
#include <utility>

#include "base/hex.h"
#include "client/library/call.h"
#include "client/library/lease.h"
#include "client/library/watch.h"

namespace quorate {
namespace client {
namespace {

class AcquireOperation final : public Client::Core::Operation {
 public:
  AcquireOperation(Client::Core& core, Acquire request, Callback<Held> then, CallOptions options)
      : Operation(core, std::move(options)), request_(std::move(request)), then_(std::move(then)) {}

 private:
  void OnBegin() override {
    BeginLease(core(), {request_.ttl}, OnSuccess<Lease>([this](Lease& lease) {
                 lease_.emplace(std::move(lease));
                 CreateKey();
               }),
               {});
  }

  void CreateKey() {
    key_ = request_.name + "/" + Hex(lease_->id());
    // The request is safe to retry: no other client writes this key, so a retry finds the key of the first attempt.
    SendWithMethod(core(), {path::kTxn, true},
                   Txn().If(Missing(key_)).Then(Put{key_, request_.value, lease_->id()}).Else(Get{key_}),
                   OnSuccess<Committed>([this](const Committed& committed) {
                     revision_ = committed.revision;
                     if (!committed.succeeded && !ReadExistingRevision(committed)) {
                       return End({ErrorCode::kInternal, "the answer lacks the key that it found"});
                     }
                     FindPredecessor();
                   }));
  }

  // Handles a retry whose first attempt created the key but lost its response.
  bool ReadExistingRevision(const Committed& committed) {
    const auto* own_key = committed.results.empty() ? nullptr : std::get_if<Found>(&committed.results.front().answer);
    if (own_key == nullptr || own_key->items.empty()) return false;
    revision_ = own_key->items.front().create_revision;
    return true;
  }

  void FindPredecessor() {
    Get query{Keys::Prefix(request_.name + "/")};
    query.max_create_revision = revision_ - 1;
    query.sort = SortBy::kCreateRevision;
    query.descending = query.keys_only = true;
    query.limit = 1;
    SendRequest(core(), query, OnSuccess<Found>([this](const Found& found) {
                  if (const KeyValue* predecessor = found.first())
                    return WaitForDeletion(predecessor->key, found.revision + 1);
                  ConfirmOwnership();
                }));
  }

  void WaitForDeletion(const std::string& key, std::int64_t from_revision) {
    Watch watch{key, from_revision};
    watch.without_puts = true;
    predecessor_watch_ = BeginWatch(core(), watch, [self = shared_from_this(), this](const Reply<Changes>& changes) {
      if (ended()) return;
      // Compacted in the meantime.
      const bool recheck = changes.ok() || changes.error().code == ErrorCode::kOutOfRange;
      if (!recheck) return End(changes.error());
      predecessor_watch_->Finish();
      FindPredecessor();
    });
  }

  // The lease may have expired during the wait.
  void ConfirmOwnership() {
    SendRequest(core(), Get{key_}, OnSuccess<Found>([this](const Found& own_key) {
                  const bool still_held = own_key.first() != nullptr && !lease_->lost().stop_requested();
                  if (!still_held)
                    return End({ErrorCode::kAborted, "the lease ran out while it waited for " + request_.name});
                  Finish();
                }));
  }

  void OnEnd(const Error* error) override {
    const Callback<Held> then = std::move(then_);
    if (predecessor_watch_ != nullptr) predecessor_watch_->Finish();
    if (error == nullptr) return then(Held(std::move(*lease_), key_, revision_));
    lease_.reset();  // Revoking the lease deletes the key, which unblocks the next contender.
    then(*error);
  }

  const Acquire request_;
  Callback<Held> then_;
  std::optional<Lease> lease_;
  std::string key_;
  std::int64_t revision_ = 0;
  std::shared_ptr<Client::Core::Operation> predecessor_watch_;
};

}  // namespace

void BeginAcquire(Client::Core& core, Acquire request, Callback<Held> then, CallOptions options) {
  if (options.timeout.count() == 0) options.timeout = kNoTimeout;
  core.Begin(std::make_shared<AcquireOperation>(core, std::move(request), std::move(then), std::move(options)));
}

}  // namespace client

Get LeaderOf(const std::string& name) {
  Get first{Keys::Prefix(name + "/")};
  first.sort = SortBy::kCreateRevision;
  first.limit = 1;
  return first;
}

}  // namespace quorate
