#include "client/library/ledger.h"

#include <algorithm>
#include <boost/asio/steady_timer.hpp>
#include <future>
#include <memory>
#include <random>
#include <string_view>
#include <utility>
#include <variant>

#include "client/library/call.h"
#include "client/library/core.h"
#include "txn/sql/request.h"

namespace quorate::client {
namespace {

constexpr int kStaleMax = 8;  // an identity changes when a store was restored, and when somebody has looked at that

constexpr int kMany = 4;
constexpr int kGatheredMax = 16;  // more decisions together save next to nothing

struct StoreReply {
  Committed response;
  std::uint64_t cluster = 0;
};

Condition ToCondition(const txn::Guard& guard) {
  switch (guard.is) {
    case txn::Guard::Is::kAbsent:
      return Missing(guard.key);
    case txn::Guard::Is::kExists:
      return Exists(guard.key);
    case txn::Guard::Is::kUnchanged:
      return ModRevision(guard.key) == guard.revision;
    default:
      return CreateRevision(guard.key) > guard.revision;
  }
}

void AddItems(const Found& found, std::vector<txn::StoredValue>* to) {
  for (const KeyValue& item : found.items)
    to->push_back({item.key, item.value, item.create_revision, item.mod_revision});
}

// This library's values, for txn/sql/request.h.
struct Make {
  const Txn* keys;  // the program's, or null

  void Add(const txn::Guard& guard, Txn* to) const { to->conditions.push_back(ToCondition(guard)); }
  // Steps are made where they stay: of one that is moved g++ 12 believes that it was never made.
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
struct Read {
  bool Succeeded(const Committed& answer) const { return answer.succeeded; }
  const Committed& Nested(const Committed& answer) const { return answer.at<Committed>(0); }
  void AddFound(const Committed& answer, txn::StoreResponse* to) const {
    for (const StepResult& read : answer.results) AddItems(std::get<Found>(read.answer), &to->found);
  }
};

std::string EncodeStoreTransaction(const txn::StoreTransaction& request, const Txn* keys) {
  Txn txn;
  txn.conditions.reserve(request.guards.size());
  txn.then_steps.reserve(request.writes.size() + (keys == nullptr ? 0 : keys->then_steps.size()));
  txn::FillRequest(request, Make{keys}, &txn);
  return Encode(txn);
}

txn::StoreResponse ToAnswer(const txn::StoreTransaction& request, const StoreReply& store_reply) {
  txn::StoreResponse answer = txn::ParseResponse(request, Read(), store_reply.response);
  answer.cluster = store_reply.cluster;
  answer.revision = store_reply.response.revision;
  return answer;
}

std::future<Reply<StoreReply>> Send(Client::Core& core, const txn::StoreTransaction& request, const Txn* keys,
                               bool unhurried = false) {
  const auto promise = std::make_shared<std::promise<Reply<StoreReply>>>();
  BeginCall(
      core, {path::kTxn, true, false, unhurried}, EncodeStoreTransaction(request, keys), {},
      [promise](std::string_view bytes) {
        StoreReply store_reply;
        if (!Decode(bytes, &store_reply.response) || !DecodeCluster(bytes, &store_reply.cluster)) return false;
        promise->set_value(std::move(store_reply));
        return true;
      },
      [promise](Error why) { promise->set_value(std::move(why)); });
  return promise->get_future();
}

// Asks until the call is done; its first question is on the way.
Reply<Committed> Finish(Client::Core& core, txn::LedgerCall* call, const Txn* keys, std::future<Reply<StoreReply>> first) {
  for (;;) {
    Reply<StoreReply> store_reply = first.get();
    if (!store_reply.ok()) return store_reply.error();
    txn::StoreResponse answer;
    try {
      answer = ToAnswer(call->next(), *store_reply);
    } catch (const std::exception&) {  // it lacks what was asked for
      return Error{ErrorCode::kInternal, "the answer cannot be read"};
    }
    if (!call->On(answer)) return std::move(store_reply->response);
    first = Send(core, call->next(), keys);
  }
}
Reply<Committed> Run(Client::Core& core, txn::LedgerCall* call) {
  return Finish(core, call, nullptr, Send(core, call->next(), nullptr));
}

Error AsError(const Status& status) {
  return {static_cast<ErrorCode>(status.code()), status.message()};
}
Error Restless() {
  return {ErrorCode::kUnavailable, "the ledger of transactions changes all the time"};
}

Reply<txn::Entry> BeginAnew(Client::Core& core, const txn::BeginArguments& arguments) {
  for (int i = 0; i < kStaleMax; ++i) {
    core.ledger.Set(std::nullopt);
    const Reply<txn::LedgerIdentity> identity = Identify(core);
    if (!identity.ok()) return identity.error();
    txn::Begin begin(*identity, arguments);
    if (const Reply<Committed> done = Run(core, &begin); !done.ok()) return done.error();
    if (begin.stale()) continue;
    if (!begin.result().ok()) return AsError(begin.result().status());
    return *begin.result();
  }
  return Restless();
}

// Nobody waits for it: what does not get through is aborted at its limit.
void ReleasePrestarted(Client::Core& core, const std::vector<BegunAhead>& unused, bool parting) {
  for (const BegunAhead& one : unused) {
    BeginCall(
        core, {path::kTxn, true, parting}, EncodeStoreTransaction(txn::NeverUsed(one.id), nullptr), {kAheadMax, {}},
        [](std::string_view) { return true; }, [](const Error&) {});
  }
}

void SchedulePrestartedCleanup(Client::Core& core) {
  const auto timer = std::make_shared<boost::asio::steady_timer>(core.context(), kAheadMax);
  timer->async_wait([&core, timer](const boost::system::error_code& error) {
    if (error) return;
    bool left = false;
    ReleasePrestarted(core, core.ledger.TakeUnused(WallMs(), false, &left), false);
    if (left) SchedulePrestartedCleanup(core);
  });
}

}  // namespace

std::uint64_t WallMs() {
  using std::chrono::milliseconds;
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<milliseconds>(std::chrono::system_clock::now().time_since_epoch()).count());
}

bool Gathering::Join(const std::function<void()>& wait) {
  std::unique_lock lock(mutex_);
  if (++waiting_ < kGatheredMax && preparing >= kMany) {
    if (waiting_ > 1) return false;
    const std::uint64_t before = sent_;
    lock.unlock();
    wait();
    lock.lock();
    if (sent_ != before) return false;
  }
  waiting_ = 0;
  ++sent_;
  return true;
}

std::optional<BegunAhead> KnownLedger::TakePrestarted(const std::vector<std::string>& databases, std::chrono::milliseconds limit,
                                            std::uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  busy_ = now_ms < std::exchange(last_begun_ms_, now_ms) + kAheadMax.count();
  const auto found = std::find_if(ahead_.begin(), ahead_.end(), [&](const BegunAhead& one) {
    return one.databases == databases && one.limit == limit && now_ms < one.begun_ms + kAheadMax.count();
  });
  if (found == ahead_.end()) return std::nullopt;
  BegunAhead begun = std::move(*found);
  ahead_.erase(found);
  return begun;
}

bool KnownLedger::AddPrestarted(BegunAhead begun) {
  const std::lock_guard lock(mutex_);
  ahead_.push_back(std::move(begun));
  return !std::exchange(cleanup_scheduled_, true);
}

std::vector<BegunAhead> KnownLedger::TakeUnused(std::uint64_t now_ms, bool all, bool* left) {
  const std::lock_guard lock(mutex_);
  std::vector<BegunAhead> unused;
  while (!ahead_.empty() && (all || now_ms >= ahead_.front().begun_ms + kAheadMax.count())) {
    unused.push_back(std::move(ahead_.front()));
    ahead_.pop_front();
  }
  *left = cleanup_scheduled_ = !ahead_.empty();
  return unused;
}

void CachePrestarted(Client::Core& core, BegunAhead begun) {
  if (core.ledger.AddPrestarted(std::move(begun))) core.Perform([&core] { SchedulePrestartedCleanup(core); });
}

void ReleaseAllPrestarted(Client::Core& core) {
  bool left = false;
  ReleasePrestarted(core, core.ledger.TakeUnused(0, true, &left), true);
}

Reply<txn::LedgerIdentity> Identify(Client::Core& core) {
  if (auto known = core.ledger.get()) return *std::move(known);
  std::random_device random;
  txn::Identify identify(std::uint64_t{random()} << 32 | random());
  if (const Reply<Committed> done = Run(core, &identify); !done.ok()) return done.error();
  core.ledger.Set(identify.identity());
  return identify.identity();
}

std::function<Reply<txn::Entry>()> BeginEntry(Client::Core& core, const txn::LedgerIdentity& identity,
                                              txn::BeginArguments arguments) {
  struct PendingBegin {
    txn::Begin call;
    std::future<Reply<StoreReply>> first;
  };
  const auto pending = std::make_shared<PendingBegin>(PendingBegin{txn::Begin(identity, arguments), {}});
  pending->first = Send(core, pending->call.next(), nullptr, core.ledger.transactions > kMany);
  return [&core, pending, arguments = std::move(arguments)]() -> Reply<txn::Entry> {
    core.Wake();
    txn::Begin& call = pending->call;
    if (const Reply<Committed> done = Finish(core, &call, nullptr, std::move(pending->first)); !done.ok())
      return done.error();
    if (call.stale()) return BeginAnew(core, arguments);
    if (!call.result().ok()) return AsError(call.result().status());
    return *call.result();
  };
}

Reply<LedgerDecision> DecideEntry(Client::Core& core, const txn::DecideArguments& arguments, const Txn* keys,
                                  std::chrono::nanoseconds linger) {
  for (int i = 0; i < kStaleMax; ++i) {
    const Reply<txn::LedgerIdentity> identity = Identify(core);
    if (!identity.ok()) return identity.error();
    txn::Decide decide(*identity, arguments);
    std::future<Reply<StoreReply>> store_reply = Send(core, decide.next(), keys, true);
    if (core.ledger.decisions.Join([&] { store_reply.wait_for(linger); })) core.Wake();
    Reply<Committed> done = Finish(core, &decide, keys, std::move(store_reply));
    if (!done.ok()) return done.error();
    if (decide.stale()) {
      core.ledger.Set(std::nullopt);
      continue;
    }
    if (!decide.result().ok()) return AsError(decide.result().status());
    LedgerDecision decision{*decide.result(), decide.compares_failed(), {}, decide.next_begun()};
    if (keys != nullptr && done->succeeded &&
        done->results.size() >= keys->then_steps.size()) {  // the program's steps come last
      decision.results.assign(std::make_move_iterator(done->results.end() - std::ssize(keys->then_steps)),
                              std::make_move_iterator(done->results.end()));
    }
    return decision;
  }
  return Restless();
}

Reply<std::vector<txn::Entry>> ReadEntries(Client::Core& core, const std::string& id) {
  const txn::KeyRange range = txn::EntriesOf(id);
  std::promise<Reply<Found>> promise;
  SendRequest(core, Get{Keys::Range(range.first, range.end)},
      [&promise](Reply<Found> reply) { promise.set_value(std::move(reply)); });
  const Reply<Found> found = promise.get_future().get();
  if (!found.ok()) return found.error();
  std::vector<txn::StoredValue> values;
  AddItems(*found, &values);
  return txn::ParseEntries(values);
}

}  // namespace quorate::client
