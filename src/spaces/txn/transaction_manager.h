// TransactionManager is a node's entry point for cross-space transactions. It coordinates the transactions that this
// node receives, and resolves abandoned transactions in the spaces that this node leads. See txn/cross_space/attempt.h
// for the commit protocol, and backup_gate.h for backups.
//
// Runs on the main thread, with its own timer. Destroy it before the SpaceManager and the SpaceProvider. Until then,
// each callback runs exactly once, and after the call has returned unless the method says otherwise.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/result.h"
#include "coord/space_provider.h"
#include "txn/cross_space/transaction.h"
#include "txn/sql/ledger.h"

namespace quorate::spaces {

class SpaceManager;

// Counters since the node started.
struct TransactionCounts {
  std::uint64_t committed = 0, read_only = 0, repeated = 0, refused = 0, unknown = 0;  // By the reply to the client.
  std::uint64_t retries = 0;   // Additional attempts, mostly after conflicts.
  std::uint64_t resolved = 0;  // Prepared parts that this node's resolver has finished.
  // Current values for the spaces that this node leads.
  std::uint64_t lock_holders = 0, oldest_lock_ms = 0;
};

// Identifies a closed backup gate. While it is closed, each transaction has written in all of `groups` or in none.
struct BackupGate {
  std::uint64_t id = 0;
  std::vector<GroupId> groups;
};

struct BackupGateLimits {
  std::uint64_t wait_ms = 0;    // How long to wait, with the gate open, for transactions that hold locks.
  std::uint64_t closed_ms = 0;  // A closed gate opens automatically after this time, or after a minute at most.
};

class TransactionManager {
 public:
  using AnswerCallback = std::function<void(Result<txn::TransactionResult>)>;

  TransactionManager(SpaceManager& manager, coord::SpaceProvider& spaces);
  ~TransactionManager();
  TransactionManager(const TransactionManager&) = delete;
  TransactionManager& operator=(const TransactionManager&) = delete;

  // Authenticates and authorizes each part. Call it before any work that grows with the data. After an error nothing
  // was proposed. `done` may run before this returns; `transaction` is not used afterwards.
  void Precheck(const txn::Transaction& transaction, std::function<void(Status)> done);

  // Runs a transaction. If it fails with an error for which coord::MayHaveHappened is true, retry with the same id to
  // learn the outcome. After any other error, this call has changed nothing. ALREADY_EXISTS means that the id was used
  // for a different transaction.
  //
  // The caller must limit the operations and bytes of one transaction. The node limits the memory of all pending
  // transactions, and divides it among the sets of spaces as QuotaPool describes.
  void Run(txn::Transaction transaction, AnswerCallback done);

  // ---- Transactions with SQL databases. Both calls may be retried, on any node.
  //
  // Prepares the parts, which then hold their locks until the ledger record has an outcome. The record must be open,
  // and the parts must have no `failure` branch. Unless the result is `succeeded`, the caller must abort the record.
  void Prepare(const txn::LedgerEntryId& record, txn::Transaction transaction, AnswerCallback done);
  // Reads the record's outcome and applies it in `groups`. If the result is kOpen or kExpired, nothing was done. The
  // caller needs no permission, because the resolvers do the same automatically about a second later. They also abort a
  // record that has exceeded its time limit.
  void Finish(const txn::LedgerEntryId& record, std::vector<GroupId> groups,
              std::function<void(Result<txn::Outcome>)> done);

  // Lists the prepared parts of one space, or of all spaces, including those without a quorum. It reads under the
  // server's identity and reveals keys, so the caller must authorize the request.
  void List(std::optional<GroupId> group_filter, std::function<void(txn::PreparedParts)> done);
  const TransactionCounts& counts() const;

  // ---- Backups: close the gate, pin each space after a read barrier, and open the gate.
  //
  // Calls `done` when the gate is closed and no transaction holds locks in these spaces. New transactions wait while
  // the gate is closed. After an error the gate is open; FAILED_PRECONDITION names the transaction that did not end in
  // time.
  void CloseGate(std::vector<GroupId> groups, BackupGateLimits limits, std::function<void(Result<BackupGate>)> done);
  // After an error, the gate may have expired early, so the pinned snapshots are not a consistent backup.
  void OpenGate(const BackupGate& gate, std::function<void(Status)> done);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::spaces
