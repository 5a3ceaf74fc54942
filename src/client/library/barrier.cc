// Implements PassBarrier with ordinary keys. Each party creates the key NAME/waiting/LEASE. The key NAME/passed, called
// the mark, holds a revision: every party whose key was created at or before that revision has passed. A party that
// sees enough keys after the mark advances the mark to the last key of that round. Each round therefore has exactly
// `parties` members, and a slow party can still see later that it has passed.
#include <quorate/locks.h>

#include <cstdlib>
#include <optional>
#include <string>
#include <utility>

#include "client/library/call.h"
#include "client/library/lease.h"
#include "client/library/watch.h"

namespace quorate {
namespace {

class BarrierOperation final : public Client::Core::Operation {
 public:
  BarrierOperation(Client::Core& core, PassBarrier request, Callback<Done> then, CallOptions options)
      : Operation(core, std::move(options)), request_(std::move(request)), then_(std::move(then)) {}

 private:
  std::string mark_key() const { return request_.name + "/passed"; }
  std::string waiting_prefix() const { return request_.name + "/waiting/"; }

  void OnBegin() override {
    if (request_.parties == 0) return End({ErrorCode::kInvalidArgument, "a barrier needs at least one party"});
    client::BeginLease(core(), {request_.ttl}, OnSuccess<Lease>([this](Lease& lease) {
                         lease_.emplace(std::move(lease));
                         if (lease_->lost().stop_requested()) return OnLeaseLost();
                         on_lost_.emplace(lease_->lost(), [this] { OnLeaseLost(); });
                         Arrive();
                       }),
                       {});
  }

  void OnLeaseLost() { End({ErrorCode::kNotFound, "the lease ran out while it waited at " + request_.name}); }

  void Arrive() {
    const std::string key = waiting_prefix() + std::to_string(lease_->id());
    Put put{key, {}, lease_->id()};
    put.previous = true;  // Reveals an earlier attempt whose response was lost.
    client::SendWithMethod(core(), {client::path::kPut, true}, put, OnSuccess<Written>([this](const Written& written) {
                             arrival_revision_ =
                                 written.previous ? written.previous->create_revision : written.revision;
                             ReadMark();
                           }));
  }

  void ReadMark() {
    client::SendRequest(core(), Get{mark_key()}, OnSuccess<Found>([this](const Found& found) {
                          const KeyValue mark = found.items.empty() ? KeyValue{} : found.items.front();
                          const std::int64_t passed_revision = std::strtoll(mark.value.c_str(), nullptr, 10);
                          read_revision_ = found.revision;
                          if (passed_revision >= arrival_revision_) return Finish();
                          CountParties(passed_revision, mark.mod_revision);
                        }));
  }

  void CountParties(std::int64_t passed_revision, std::int64_t mark_revision) {
    Get round{Keys::Prefix(waiting_prefix()), request_.parties};
    round.sort = SortBy::kCreateRevision;
    round.min_create_revision = passed_revision + 1;
    client::SendRequest(core(), round, OnSuccess<Found>([this, mark_revision](const Found& found) {
                          if (found.items.size() < request_.parties) return AwaitMark();
                          const Put mark{mark_key(), std::to_string(found.items.back().create_revision)};
                          client::SendWithMethod(core(), {client::path::kTxn, true},
                                                 Txn().If(ModRevision(mark.key) == mark_revision).Then(mark),
                                                 OnSuccess<Committed>([this](const Committed&) { ReadMark(); }));
                        }));
  }

  void AwaitMark() {
    watch_ = client::BeginWatch(core(), {mark_key(), read_revision_ + 1},
                                [self = shared_from_this(), this](const Reply<Changes>& changes) {
                                  if (ended()) return;
                                  if (!changes.ok() && changes.error().code != ErrorCode::kOutOfRange)
                                    return End(changes.error());
                                  watch_->Finish();
                                  ReadMark();
                                });
  }

  void OnEnd(const Error* error) override {
    if (watch_ != nullptr) std::exchange(watch_, {})->Finish();
    on_lost_.reset();
    lease_.reset();  // Revoking the lease deletes this party's key.
    std::exchange(then_, {})(error == nullptr ? Reply<Done>(Done{read_revision_}) : *error);
  }

  const PassBarrier request_;
  Callback<Done> then_;
  std::optional<Lease> lease_;
  std::optional<std::stop_callback<std::function<void()>>> on_lost_;
  std::int64_t arrival_revision_ = 0;
  std::int64_t read_revision_ = 0;  // The store's revision when the mark was read.
  std::shared_ptr<Operation> watch_;
};

}  // namespace

void PassBarrier::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  if (call.timeout.count() == 0) call.timeout = kNoTimeout;
  core.Begin(std::make_shared<BarrierOperation>(core, *this, std::move(then), std::move(call)));
}

}  // namespace quorate
