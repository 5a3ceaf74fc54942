// The ledger of transactions over databases (txn/sql/ledger.h) in the cluster of a Client: the calls of Transaction.
//
// Each waits for the store; Begin may wait later. Any thread but the client's own. Repeating a call changes nothing, so
// the library sends it to other members too, and who has no answer may ask again.
#pragma once

#include <quorate/client.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "txn/sql/ledger.h"

namespace quorate::client {

std::uint64_t WallMs();  // since 1970

// A transaction that has begun with the decision of another one, for a program that has one behind another.
struct PrestartedTxn {
  std::string id;
  std::vector<std::string> databases;
  std::chrono::milliseconds limit{0};
  std::uint64_t start_ms = 0;
};
inline constexpr std::chrono::milliseconds kPrestartedAgeMax = std::chrono::seconds(1);  // then it is taken back

// Decisions that wait in the client's inbox for others. Only how soon one is sent hangs on it. Invariant: while any
// waits, the first of them keeps the time.
class DecisionBatcher {
 public:
  std::atomic<int> preparing = 0;  // transactions whose databases prepare now, so that their decisions are near

  // One more lies in the inbox. `wait` is called by the first. True: the caller has to send them.
  bool Join(const std::function<void()>& wait);

 private:
  std::mutex mutex_;
  int waiting_ = 0;
  std::uint64_t batches_sent_ = 0;  // how often
};

// What a Client knows of the ledger: who it is, once it was asked, how many transactions are under way, and which have
// begun ahead.
class LedgerCache {
 public:
  std::atomic<int> open_transactions = 0;
  DecisionBatcher decisions;

  // One of these databases begins now. Nothing: none has begun ahead.
  std::optional<PrestartedTxn> TakePrestarted(const std::vector<std::string>& databases,
                                              std::chrono::milliseconds limit, std::uint64_t now_ms);
  // Whether transactions follow one another so closely that another one will.
  bool busy() const { return busy_; }
  // True: nobody is going to look after those that are not used (GiveBack) yet.
  bool AddPrestarted(PrestartedTxn prestarted);
  // Those that nobody has used in time, or all; `left`: whether there are others.
  std::vector<PrestartedTxn> TakeUnused(std::uint64_t now_ms, bool all, bool* any_remaining);

  std::optional<txn::LedgerIdentity> identity() {
    const std::lock_guard lock(mutex_);
    return identity_;
  }
  void SetIdentity(std::optional<txn::LedgerIdentity> identity) {
    const std::lock_guard lock(mutex_);
    identity_ = std::move(identity);
    if (!identity_) prestarted_.clear();  // it may be another store
  }

 private:
  std::mutex mutex_;
  std::optional<txn::LedgerIdentity> identity_;
  std::deque<PrestartedTxn> prestarted_;
  std::uint64_t last_start_ms_ = 0;
  std::atomic<bool> busy_ = false;
  bool cleanup_scheduled_ = false;
};

struct LedgerDecision {
  txn::Outcome outcome = txn::Outcome::kOpen;
  bool conditions_failed = false;
  std::vector<StepResult> results;  // of the program's steps; none where it was decided before
  bool next_begun = false;
};

Reply<txn::LedgerIdentity> Identify(Client::Core& core);
// What it gives waits for the answer, once. It asks at once, or, where other transactions ask all the time, together
// with one of them: nobody needs the answer before the databases have done their work.
std::function<Reply<txn::Entry>()> BeginEntry(Client::Core& core, const txn::LedgerIdentity& identity,
                                              txn::BeginArguments arguments);
// `keys`: the program's conditions and steps; null: none. Where many others are about to decide it waits for them, for
// `linger` at most: together they cost this client and the store one turn, and one sync.
Reply<LedgerDecision> DecideEntry(Client::Core& core, const txn::DecideArguments& arguments, const Txn* keys,
                                  std::chrono::nanoseconds linger);
// For the next one. Where none follows soon it is taken back.
void CachePrestarted(Client::Core& core, PrestartedTxn prestarted);
// The client ends: on the loop.
void ReleaseAllPrestarted(Client::Core& core);
Reply<std::vector<txn::Entry>> ReadEntries(Client::Core& core, const std::string& id);

}  // namespace quorate::client
