// The client library's access to the ledger of SQL transactions (txn/sql/ledger.h). Transaction is built on these
// functions.
//
// Ledger requests are idempotent, so they are retried on other members, and a caller may repeat one whose response was
// lost. Functions that return a Reply block, and must not be called on the client's thread.
#pragma once

#include <quorate/client.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "txn/sql/ledger.h"

namespace quorate::client {

std::uint64_t WallMs();  // Milliseconds since the Unix epoch.

// A ledger entry that was created together with the previous transaction's decision. It saves one write for a program
// that runs transactions back to back.
struct PrestartedTxn {
  std::string id;
  std::vector<std::string> databases;
  std::chrono::milliseconds limit{0};
  std::uint64_t start_ms = 0;
};
// An unused entry is deleted after this time.
inline constexpr std::chrono::milliseconds kPrestartedAgeMax = std::chrono::seconds(1);

// DecisionBatcher delays decisions briefly in the client's inbox, so that concurrent transactions reach the store
// together. It affects only latency, not correctness. The first decision of a batch is responsible for the batch's
// timeout. Thread-safe.
class DecisionBatcher {
 public:
  std::atomic<int> preparing = 0;  // Transactions that are preparing, and will therefore decide soon.

  // Adds a decision that is already in the inbox to the current batch. If the decision starts a batch that is worth
  // waiting for, Join calls `wait`, which should block for the linger time. Returns true if the caller must send the
  // batch with Core::Wake.
  bool Join(const std::function<void()>& wait);

 private:
  std::mutex mutex_;
  int waiting_ = 0;
  std::uint64_t batches_sent_ = 0;
};

// LedgerCache holds a Client's ledger state: the cached ledger identity, the number of open transactions, and the
// prestarted entries. Thread-safe.
class LedgerCache {
 public:
  std::atomic<int> open_transactions = 0;
  DecisionBatcher decisions;

  // Removes and returns an unexpired prestarted entry with these databases and this limit, if there is one. Also
  // updates busy().
  std::optional<PrestartedTxn> TakePrestarted(const std::vector<std::string>& databases,
                                              std::chrono::milliseconds limit, std::uint64_t now_ms);
  // Returns true if the last two transactions started so close together that another is likely to follow.
  bool busy() const { return busy_; }
  // Stores an entry. Returns true if the caller must schedule the cleanup of unused entries.
  bool AddPrestarted(PrestartedTxn prestarted);
  // Removes and returns the expired entries, or all entries if `all` is true. Sets `any_remaining` to whether entries
  // are left.
  std::vector<PrestartedTxn> TakeUnused(std::uint64_t now_ms, bool all, bool* any_remaining);

  // The databases and the option of a transaction that has passed CheckRecovery.
  using RecoveryCheck = std::pair<std::vector<std::string>, bool>;
  bool HasPassed(const RecoveryCheck& check) {
    const std::lock_guard lock(mutex_);
    return passed_.contains(check);
  }
  void SetPassed(RecoveryCheck check) {
    const std::lock_guard lock(mutex_);
    passed_.insert(std::move(check));
  }

  std::optional<txn::LedgerIdentity> identity() {
    const std::lock_guard lock(mutex_);
    return identity_;
  }
  void SetIdentity(std::optional<txn::LedgerIdentity> identity) {
    const std::lock_guard lock(mutex_);
    identity_ = std::move(identity);
    if (!identity_) prestarted_.clear();  // The entries may belong to a different store.
  }

 private:
  std::mutex mutex_;
  std::optional<txn::LedgerIdentity> identity_;
  std::set<RecoveryCheck> passed_;
  std::deque<PrestartedTxn> prestarted_;
  std::uint64_t last_start_ms_ = 0;
  std::atomic<bool> busy_ = false;
  bool cleanup_scheduled_ = false;
};

struct LedgerDecision {
  txn::Outcome outcome = txn::Outcome::kOpen;
  bool conditions_failed = false;
  std::vector<StepResult> results;  // Of the application's steps. Empty if the transaction was already decided.
  bool next_begun = false;          // The entry for DecideArguments::begin_next was created.
};

Reply<txn::LedgerIdentity> Identify(Client::Core& core);
// Returns an error unless somebody ends the branches that a crash leaves in `databases` (txn/sql/recovery_setup.h).
// The ledger must exist. Only the first call for these arguments contacts the store.
std::optional<Error> CheckRecovery(Client::Core& core, const std::vector<std::string>& databases, bool recovers_itself);
// Starts creating a ledger entry, and returns a function that waits for the result. Call that function once. If many
// transactions are open, the request is sent along with the next other request, because its result is not needed until
// the databases have done their work.
std::function<Reply<txn::Entry>()> BeginEntry(Client::Core& core, const txn::LedgerIdentity& identity,
                                              txn::BeginArguments arguments);
// Records a commit or abort. `keys` holds the application's conditions and steps, and may be null. If many other
// transactions are about to decide, the call waits up to `linger` for them, so that the batch costs the client and the
// store one wakeup and one disk sync.
Reply<LedgerDecision> DecideEntry(Client::Core& core, const txn::DecideArguments& arguments, const Txn* keys,
                                  std::chrono::nanoseconds linger);
// Keeps `prestarted` for the next transaction. The entry is deleted if it is not used within kPrestartedAgeMax.
void CachePrestarted(Client::Core& core, PrestartedTxn prestarted);
// Deletes all unused prestarted entries. Called on the client's thread during shutdown.
void ReleaseAllPrestarted(Client::Core& core);
// Returns the entries of all attempts of the transaction `id`, oldest first.
Reply<std::vector<txn::Entry>> ReadEntries(Client::Core& core, const std::string& id);

}  // namespace quorate::client
