// Transactions: all that a node does for transactions across spaces. It runs those that it is asked for, and where it
// leads a space it ends what others have left there. Why so: docs/dev/design/009-transactions.md.
//
// Made by the server and the simulator, on every node; it has its own timer. Thread rule: the home thread. It is
// destroyed before the fleet and the spaces; until then every call is answered once, and never from inside.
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

// Since the node's start.
struct TransactionCounts {
  std::uint64_t committed = 0, read_only = 0, repeated = 0, refused = 0, unknown = 0;  // by their answers
  std::uint64_t retries = 0;   // further attempts, mostly after conflicts
  std::uint64_t resolved = 0;  // parts that were ended for another
  // Now, in the spaces that it leads:
  std::uint64_t lock_holders = 0, oldest_lock_ms = 0;
};

// For a backup: while it is closed, its spaces have every transaction whole or not at all.
struct BackupGate {
  std::uint64_t id = 0;
  std::vector<GroupId> groups;
};

struct BackupGateLimits {
  std::uint64_t wait_ms = 0;    // how long to wait, with the gate open, for transactions that hold keys
  std::uint64_t closed_ms = 0;  // after this time, a minute at most, a closed gate opens automatically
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

  // After an error of which coord::MayHaveHappened, the same id tells; after any other this call has changed nothing.
  // ALREADY_EXISTS: the id was used for something else. The number of operations and bytes is the caller's to bound;
  // the node bounds all together, and those of one set of spaces take no more than they leave to the others.
  void Run(txn::Transaction transaction, AnswerCallback done);

  // ---- with databases. Both may be repeated, at any node.
  // Has the parts hold their keys until the record, which must be open, has an outcome. They have no `failure`. Unless
  // the answer is `succeeded`, the caller must abort the record.
  void Prepare(const txn::LedgerEntryId& record, txn::Transaction transaction, AnswerCallback done);
  // Reads the record's outcome, and carries it out in these spaces; kOpen and kExpired: nothing was done. It needs no
  // rights: the spaces do the same by themselves a second later, and abort a record that is past its limit.
  void Finish(const txn::LedgerEntryId& record, std::vector<GroupId> groups,
              std::function<void(Result<txn::Outcome>)> done);

  // Of one space, or else of all; also of those without a quorum. In the server's name: it shows keys.
  void List(std::optional<GroupId> group_filter, std::function<void(txn::PreparedParts)> done);
  const TransactionCounts& counts() const;

  // ---- backups: close, pin each space behind a read barrier, open.
  // Calls `done` when the gate is closed and no transaction holds keys in these spaces. New transactions wait while the
  // gate is closed. After an error it is open; FAILED_PRECONDITION names the transaction that did not end in time.
  void CloseGate(std::vector<GroupId> groups, BackupGateLimits limits, std::function<void(Result<BackupGate>)> done);
  // Not ok: it may have opened before, and what was pinned is no backup.
  void OpenGate(const BackupGate& gate, std::function<void(Status)> done);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::spaces
