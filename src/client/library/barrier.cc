// A barrier of keys. Each party writes NAME/waiting/LEASE. NAME/passed holds a revision: who was created up to there
// has passed. Whoever sees enough parties behind that mark moves it to the last of them, so a round has exactly its
// number, and one who looks late still finds that it has passed.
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

class Party final : public Client::Core::Operation {
 public:
  Party(Client::Core& core, PassBarrier what, Callback<Done> then, CallOptions options)
      : Operation(core, std::move(options)), what_(std::move(what)), then_(std::move(then)) {}

 private:
  std::string mark_key() const { return what_.name + "/passed"; }
  std::string waiting() const { return what_.name + "/waiting/"; }

  void OnBegin() override {
    if (what_.parties == 0) return End({ErrorCode::kInvalidArgument, "a barrier needs at least one party"});
    client::BeginLease(core(), {what_.ttl}, Next<Lease>([this](Lease& lease) {
                         lease_.emplace(std::move(lease));
                         if (lease_->lost().stop_requested()) return Lose();
                         on_lost_.emplace(lease_->lost(), [this] { Lose(); });
                         Arrive();
                       }),
                       {});
  }

  void Lose() { End({ErrorCode::kNotFound, "the lease ran out while it waited at " + what_.name}); }

  void Arrive() {
    const std::string key = waiting() + std::to_string(lease_->id());
    Put put{key, {}, lease_->id()};
    put.previous = true;  // of a first try whose answer was lost
    client::SendWithMethod(core(), {client::path::kPut, true}, put, Next<Written>([this](const Written& written) {
                    arrived_ = written.previous ? written.previous->create_revision : written.revision;
                    ReadMark();
                  }));
  }

  void ReadMark() {
    client::SendRequest(core(), Get{mark_key()}, Next<Found>([this](const Found& found) {
                  const KeyValue mark = found.items.empty() ? KeyValue{} : found.items.front();
                  const std::int64_t passed = std::strtoll(mark.value.c_str(), nullptr, 10);
                  seen_ = found.revision;
                  if (passed >= arrived_) return Finish();
                  Count(passed, mark.mod_revision);
                }));
  }

  void Count(std::int64_t passed, std::int64_t marked) {
    Get round{Keys::Prefix(waiting()), what_.parties};
    round.sort = SortBy::kCreateRevision;
    round.min_create_revision = passed + 1;
    client::SendRequest(core(), round, Next<Found>([this, marked](const Found& found) {
                  if (found.items.size() < what_.parties) return AwaitMark();
                  const Put mark{mark_key(), std::to_string(found.items.back().create_revision)};
                  client::SendWithMethod(core(), {client::path::kTxn, true},
                                Txn().If(ModRevision(mark.key) == marked).Then(mark),
                                Next<Committed>([this](const Committed&) { ReadMark(); }));
                }));
  }

  void AwaitMark() {
    watch_ = client::BeginWatch(core(), {mark_key(), seen_ + 1},
                                [self = shared_from_this(), this](const Reply<Changes>& moved) {
                                  if (ended()) return;
                                  if (!moved.ok() && moved.error().code != ErrorCode::kOutOfRange)
                                    return End(moved.error());
                                  watch_->Finish();
                                  ReadMark();
                                });
  }

  void OnEnd(const Error* why) override {
    if (watch_ != nullptr) std::exchange(watch_, {})->Finish();
    on_lost_.reset();
    lease_.reset();  // with its key
    std::exchange(then_, {})(why == nullptr ? Reply<Done>(Done{seen_}) : *why);
  }

  const PassBarrier what_;
  Callback<Done> then_;
  std::optional<Lease> lease_;
  std::optional<std::stop_callback<std::function<void()>>> on_lost_;
  std::int64_t arrived_ = 0;
  std::int64_t seen_ = 0;  // the store's revision when the mark was read
  std::shared_ptr<Operation> watch_;
};

}  // namespace

void PassBarrier::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  if (call.timeout.count() == 0) call.timeout = kNoTimeout;
  core.Begin(std::make_shared<Party>(core, *this, std::move(then), std::move(call)));
}

}  // namespace quorate
