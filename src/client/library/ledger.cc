#include "client/library/ledger.h"

#include <algorithm>
#include <boost/asio/steady_timer.hpp>
#include <future>
#include <memory>
#include <random>
#include <string_view>
#include <thread>
#include <utility>
#include <variant>

#include "client/library/call.h"
#include "client/library/core.h"
#include "txn/sql/recovery_setup.h"
#include "txn/sql/request.h"

namespace quorate::client {
namespace {

// The ledger's identity changes when the store is restored, and again when an operator accepts the restore.
constexpr int kStaleRetriesMax = 8;

constexpr int kBatchingThreshold = 4;
constexpr int kBatchSizeMax = 16;  // Larger batches save almost nothing.

struct StoreReply {
  Committed response;
  std::uint64_t cluster = 0;
};

Condition ToCondition(const txn::Condition& guard) {
  switch (guard.type) {
    case txn::Condition::Type::kAbsent:
      return Missing(guard.key);
    case txn::Condition::Type::kExists:
      return Exists(guard.key);
    case txn::Condition::Type::kUnchanged:
      return ModRevision(guard.key) == guard.revision;
    default:
      return CreateRevision(guard.key) > guard.revision;
  }
}

void AddItems(const Found& found, std::vector<txn::StoredValue>* to) {
  for (const KeyValue& item : found.items)
    to->push_back({item.key, item.value, item.create_revision, item.mod_revision});
}

// Adapts this library's request types to txn/sql/request.h.
struct RequestBuilder {
  const Txn* keys;  // The application's conditions and steps. May be null.

  void Add(const txn::Condition& guard, Txn* to) const { to->conditions.push_back(ToCondition(guard)); }
  // Steps are constructed in place, because g++ 12 wrongly warns that a moved step is uninitialized.
  void Add(const txn::Write& write, Txn* to) const {
    if (write.value) {
      to->then_steps.emplace_back(Put{write.key, *write.value});
    } else {
      to->then_steps.emplace_back(Delete{write.key});
    }
  }
  void Add(const txn::KeyRange& range, Txn* to) const {
    to->else_steps.emplace_back(Get{range.end.empty() ? Keys(range.first) : Keys::Range(range.first, range.end)});
  }
  void AddProgram(Txn* to) const {
    if (keys == nullptr) return;
    to->conditions.insert(to->conditions.end(), keys->conditions.begin(), keys->conditions.end());
    to->then_steps.insert(to->then_steps.end(), keys->then_steps.begin(), keys->then_steps.end());
  }
  Txn* Nest(Txn* to) const {
    to->else_steps.emplace_back(Txn());
    return &std::get<Txn>(to->else_steps.back().request);
  }
};
struct ResponseReader {
  bool Succeeded(const Committed& answer) const { return answer.succeeded; }
  const Committed& Nested(const Committed& answer) const { return answer.at<Committed>(0); }
  void AddFound(const Committed& answer, txn::StoreResponse* to) const {
    for (const StepResult& read : answer.results) AddItems(std::get<Found>(read.answer), &to->values);
  }
};

std::string EncodeStoreTransaction(const txn::StoreTransaction& request, const Txn* keys) {
  Txn txn;
  txn.conditions.reserve(request.conditions.size());
  txn.then_steps.reserve(request.writes.size() + (keys == nullptr ? 0 : keys->then_steps.size()));
  txn::FillRequest(request, RequestBuilder{keys}, &txn);
  return Encode(txn);
}

txn::StoreResponse ToAnswer(const txn::StoreTransaction& request, const StoreReply& store_reply) {
  txn::StoreResponse answer = txn::ParseResponse(request, ResponseReader(), store_reply.response);
  answer.cluster = store_reply.cluster;
  answer.revision = store_reply.response.revision;
  return answer;
}

std::future<Reply<StoreReply>> Send(Client::Core& core, const txn::StoreTransaction& request, const Txn* keys,
                                    bool defer_wake = false) {
  const auto promise = std::make_shared<std::promise<Reply<StoreReply>>>();
  BeginCall(
      core, {path::kTxn, true, false, defer_wake}, EncodeStoreTransaction(request, keys), {},
      [promise](std::string_view bytes) {
        StoreReply store_reply;
        if (!Decode(bytes, &store_reply.response) || !DecodeCluster(bytes, &store_reply.cluster)) return false;
        promise->set_value(std::move(store_reply));
        return true;
      },
      [promise](Error error) { promise->set_value(std::move(error)); });
  return promise->get_future();
}

// Sends the requests of `call` until it is done. The first request is already in flight, and `first_reply` is its
// result.
Reply<Committed> RunToCompletion(Client::Core& core, txn::LedgerCall* call, const Txn* keys,
                                 std::future<Reply<StoreReply>> first_reply) {
  for (;;) {
    Reply<StoreReply> store_reply = first_reply.get();
    if (!store_reply.ok()) return store_reply.error();
    txn::StoreResponse answer;
    try {
      answer = ToAnswer(call->next_request(), *store_reply);
    } catch (const std::exception&) {  // The response lacks an expected result.
      return Error{ErrorCode::kInternal, "the answer cannot be read"};
    }
    if (!call->OnResponse(answer)) return std::move(store_reply->response);
    first_reply = Send(core, call->next_request(), keys);
  }
}
Reply<Committed> Run(Client::Core& core, txn::LedgerCall* call) {
  return RunToCompletion(core, call, nullptr, Send(core, call->next_request(), nullptr));
}

Error AsError(const Status& status) {
  return {static_cast<ErrorCode>(status.code()), status.message()};
}
Error LedgerUnstableError() {
  return {ErrorCode::kUnavailable, "the ledger of transactions changes all the time"};
}

Reply<std::vector<txn::StoredValue>> ReadLedgerRange(Client::Core& core, const txn::KeyRange& range) {
  std::promise<Reply<Found>> promise;
  SendRequest(core, Get{Keys::Range(range.first, range.end)},
              [&promise](Reply<Found> reply) { promise.set_value(std::move(reply)); });
  const Reply<Found> found = promise.get_future().get();
  if (!found.ok()) return found.error();
  std::vector<txn::StoredValue> values;
  AddItems(*found, &values);
  return values;
}

txn::LedgerHooks MakeLedgerHooks(Client::Core& core) {
  const auto as_status = [](const Error& error) { return Status(static_cast<StatusCode>(error.code), error.text); };
  return {.read = [&core, as_status](const txn::KeyRange& range) -> Result<std::vector<txn::StoredValue>> {
            const Reply<std::vector<txn::StoredValue>> values = ReadLedgerRange(core, range);
            if (!values.ok()) return as_status(values.error());
            return *values;
          },
          .write =
              [&core, as_status](const txn::StoreTransaction& transaction) {
                const Reply<StoreReply> written = Send(core, transaction, nullptr).get();
                return written.ok() ? Status::Ok() : as_status(written.error());
              },
          .sleep = [](std::uint64_t ms) { std::this_thread::sleep_for(std::chrono::milliseconds(ms)); }};
}

Reply<txn::Entry> BeginWithFreshIdentity(Client::Core& core, const txn::BeginArguments& arguments) {
  for (int i = 0; i < kStaleRetriesMax; ++i) {
    core.ledger.SetIdentity(std::nullopt);
    const Reply<txn::LedgerIdentity> identity = Identify(core);
    if (!identity.ok()) return identity.error();
    txn::BeginCall begin(*identity, arguments);
    if (const Reply<Committed> done = Run(core, &begin); !done.ok()) return done.error();
    if (begin.stale()) continue;
    if (!begin.result().ok()) return AsError(begin.result().status());
    return *begin.result();
  }
  return LedgerUnstableError();
}

// Deletes the entries without waiting for the result. If a request is lost, recovery aborts the entry after its limit.
// If `parting` is true, client shutdown waits for the requests.
void ReleasePrestarted(Client::Core& core, const std::vector<PrestartedTxn>& unused, bool parting) {
  for (const PrestartedTxn& entry : unused) {
    BeginCall(
        core, {path::kTxn, true, parting}, EncodeStoreTransaction(txn::DeleteUnusedEntry(entry.id), nullptr),
        {kPrestartedAgeMax, {}}, [](std::string_view) { return true; }, [](const Error&) {});
  }
}

void SchedulePrestartedCleanup(Client::Core& core) {
  const auto timer = std::make_shared<boost::asio::steady_timer>(core.context(), kPrestartedAgeMax);
  timer->async_wait([&core, timer](const boost::system::error_code& error) {
    if (error) return;
    bool any_remaining = false;
    ReleasePrestarted(core, core.ledger.TakeUnused(WallMs(), false, &any_remaining), false);
    if (any_remaining) SchedulePrestartedCleanup(core);
  });
}

}  // namespace

std::uint64_t WallMs() {
  using std::chrono::milliseconds;
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<milliseconds>(std::chrono::system_clock::now().time_since_epoch()).count());
}

bool DecisionBatcher::Join(const std::function<void()>& wait) {
  std::unique_lock lock(mutex_);
  if (++waiting_ < kBatchSizeMax && preparing >= kBatchingThreshold) {
    if (waiting_ > 1) return false;
    const std::uint64_t batches_before = batches_sent_;
    lock.unlock();
    wait();
    lock.lock();
    if (batches_sent_ != batches_before) return false;
  }
  waiting_ = 0;
  ++batches_sent_;
  return true;
}

std::optional<PrestartedTxn> LedgerCache::TakePrestarted(const std::vector<std::string>& databases,
                                                         std::chrono::milliseconds limit, std::uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  busy_ = now_ms < std::exchange(last_start_ms_, now_ms) + kPrestartedAgeMax.count();
  const auto found = std::find_if(prestarted_.begin(), prestarted_.end(), [&](const PrestartedTxn& entry) {
    return entry.databases == databases && entry.limit == limit && now_ms < entry.start_ms + kPrestartedAgeMax.count();
  });
  if (found == prestarted_.end()) return std::nullopt;
  PrestartedTxn prestarted = std::move(*found);
  prestarted_.erase(found);
  return prestarted;
}

bool LedgerCache::AddPrestarted(PrestartedTxn prestarted) {
  const std::lock_guard lock(mutex_);
  prestarted_.push_back(std::move(prestarted));
  return !std::exchange(cleanup_scheduled_, true);
}

std::vector<PrestartedTxn> LedgerCache::TakeUnused(std::uint64_t now_ms, bool all, bool* any_remaining) {
  const std::lock_guard lock(mutex_);
  std::vector<PrestartedTxn> unused;
  while (!prestarted_.empty() && (all || now_ms >= prestarted_.front().start_ms + kPrestartedAgeMax.count())) {
    unused.push_back(std::move(prestarted_.front()));
    prestarted_.pop_front();
  }
  *any_remaining = cleanup_scheduled_ = !prestarted_.empty();
  return unused;
}

void CachePrestarted(Client::Core& core, PrestartedTxn prestarted) {
  if (core.ledger.AddPrestarted(std::move(prestarted))) core.Post([&core] { SchedulePrestartedCleanup(core); });
}

void ReleaseAllPrestarted(Client::Core& core) {
  bool any_remaining = false;
  ReleasePrestarted(core, core.ledger.TakeUnused(0, true, &any_remaining), true);
}

Reply<txn::LedgerIdentity> Identify(Client::Core& core) {
  if (auto cached = core.ledger.identity()) return *std::move(cached);
  std::random_device random;
  txn::IdentifyCall identify(std::uint64_t{random()} << 32 | random());
  if (const Reply<Committed> done = Run(core, &identify); !done.ok()) return done.error();
  core.ledger.SetIdentity(identify.identity());
  return identify.identity();
}

std::optional<Error> CheckRecovery(Client::Core& core, const std::vector<std::string>& databases,
                                   bool recovers_itself) {
  LedgerCache::RecoveryCheck check(databases, recovers_itself);
  if (databases.empty() || core.ledger.HasPassed(check)) return std::nullopt;

  const txn::LedgerHooks store = MakeLedgerHooks(core);
  const Status status = recovers_itself ? txn::RecordRecovery(txn::kRecoveredByCallerPrefix, databases, store).status()
                                        : txn::RequireRecovery(databases, "TransactionOptions::recovers_itself", store);
  if (!status.ok()) return AsError(status);
  core.ledger.SetPassed(std::move(check));
  return std::nullopt;
}

std::function<Reply<txn::Entry>()> BeginEntry(Client::Core& core, const txn::LedgerIdentity& identity,
                                              txn::BeginArguments arguments) {
  struct PendingBegin {
    txn::BeginCall call;
    std::future<Reply<StoreReply>> first_reply;
  };
  const auto pending = std::make_shared<PendingBegin>(PendingBegin{txn::BeginCall(identity, arguments), {}});
  pending->first_reply =
      Send(core, pending->call.next_request(), nullptr, core.ledger.open_transactions > kBatchingThreshold);
  return [&core, pending, arguments = std::move(arguments)]() -> Reply<txn::Entry> {
    core.Wake();
    txn::BeginCall& call = pending->call;
    if (const Reply<Committed> done = RunToCompletion(core, &call, nullptr, std::move(pending->first_reply));
        !done.ok())
      return done.error();
    if (call.stale()) return BeginWithFreshIdentity(core, arguments);
    if (!call.result().ok()) return AsError(call.result().status());
    return *call.result();
  };
}

Reply<LedgerDecision> DecideEntry(Client::Core& core, const txn::DecideArguments& arguments, const Txn* keys,
                                  std::chrono::nanoseconds linger) {
  for (int i = 0; i < kStaleRetriesMax; ++i) {
    const Reply<txn::LedgerIdentity> identity = Identify(core);
    if (!identity.ok()) return identity.error();
    txn::DecideCall decide(*identity, arguments);
    std::future<Reply<StoreReply>> store_reply = Send(core, decide.next_request(), keys, true);
    if (core.ledger.decisions.Join([&] { store_reply.wait_for(linger); })) core.Wake();
    Reply<Committed> done = RunToCompletion(core, &decide, keys, std::move(store_reply));
    if (!done.ok()) return done.error();
    if (decide.stale()) {
      core.ledger.SetIdentity(std::nullopt);
      continue;
    }
    if (!decide.result().ok()) return AsError(decide.result().status());
    LedgerDecision decision{*decide.result(), decide.compares_failed(), {}, decide.began_next()};
    if (keys != nullptr && done->succeeded &&
        done->results.size() >= keys->then_steps.size()) {  // The application's steps come last.
      decision.results.assign(std::make_move_iterator(done->results.end() - std::ssize(keys->then_steps)),
                              std::make_move_iterator(done->results.end()));
    }
    return decision;
  }
  return LedgerUnstableError();
}

Reply<std::vector<txn::Entry>> ReadEntries(Client::Core& core, const std::string& id) {
  const Reply<std::vector<txn::StoredValue>> values = ReadLedgerRange(core, txn::EntryRangeOf(id));
  if (!values.ok()) return values.error();
  return txn::ParseEntries(*values);
}

}  // namespace quorate::client
