// Transactions over SQL databases for Quorate's C++ client. A Transaction changes rows in the databases and keys in the
// store atomically, even if a process crashes at any point. It uses two-phase commit and records the decision in the
// store. See docs/guide/transactions.md for the guarantees, and for how to run recovery.
//
//   quorate::PostgreSql orders(pg);  // quorate/postgresql.h, over the program's own PGconn*
//   quorate::MariaDb stock(my);      // quorate/mariadb.h, over the program's own MYSQL*
//   Transaction sale = Transaction::Begin(client, {{"orders", orders}, {"stock", stock}}).value();
//   ...                              // the program's statements, over pg and my
//   if (sale.Commit(Txn().If(Value("left") == "3").Then(Put{"left", "2"})).committed()) ...
//
// Use a Transaction from one thread at a time, and not from a Client callback. The Client and the databases must
// outlive it.
//
// Guarantees:
// 1. A reported commit or abort is final. If the store's response to the decision is lost, the client requests it
//    again.
// 2. If the client cannot learn the outcome, it reports kUnknown and does not guess. Call OutcomeOf later to find out.
// 3. Destroying a Transaction without calling Commit rolls it back.
#pragma once

#include <quorate/client.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace quorate {

// Identifies a branch, which is one database's part of a transaction.
struct Branch {
  std::int32_t xa_format = 0;  // XA START 'xa_global','xa_qualifier',xa_format
  std::string xa_global = {};
  std::string xa_qualifier = {};
  std::string postgresql_name = {};      // PREPARE TRANSACTION 'postgresql_name'
  std::chrono::milliseconds limit = {};  // The longest time to wait for a statement or a lock.
};

// The result of one Database operation.
struct DatabaseAnswer {
  enum class Word {
    kYes,       // The operation succeeded.
    kNo,        // The operation failed and will not take effect.
    kOnlyRead,  // From Prepare only: the branch was read-only and has already ended.
    kUnknown,   // No response arrived. The operation may have taken effect.
  };
  Word word = Word::kYes;
  std::string why = {};  // The database's error message.
};

// Database is the interface of a transaction participant. quorate/postgresql.h and quorate/mariadb.h implement it, and
// you can add your own implementation.
//
// Each method starts an operation and returns a function that waits for its result, so that all databases work in
// parallel. No operation may block much longer than Branch::limit.
class Database {
 public:
  using Answer = std::function<DatabaseAnswer()>;  // Called exactly once.
  virtual ~Database() = default;
  // Starts the branch. The statements that the program then runs on the connection belong to the branch.
  virtual Answer Start(const Branch& branch) = 0;
  // Prepares the branch. After kYes, it must be possible to commit the branch even if the program or the database
  // crashes.
  virtual Answer Prepare() = 0;
  // Commits the prepared branch.
  virtual Answer Commit() = 0;
  // Rolls the branch back, whether or not it is prepared. With kYes, `why` describes any changes that could not be
  // undone.
  virtual Answer RollBack() = 0;
  // Commits in one phase, without Prepare. Used when this database is the only participant.
  virtual Answer CommitAlone() = 0;

  // Wraps a result that is already known.
  static Answer Now(DatabaseAnswer answer) {
    return [answer = std::move(answer)] { return answer; };
  }
};

// PostgreSql and MariaDb set lock and idle timeouts on your connection. Timeouts selects how long those settings last.
enum class Timeouts {
  kOfTransaction,  // Set the timeouts for each transaction, and restore the session's values afterwards.
  // Set the timeouts once and leave them, which saves the database work. They then apply to everything else on the
  // connection, and your program must not change or reset them.
  kOfSession,
};

struct Participant {
  std::string name;  // Must match the database's name in the configuration file of recovery (--databases).
  std::reference_wrapper<Database> database;
};

struct TransactionOptions {
  // An id of your choice. Transactions with the same id commit at most once, however often they are begun. The format
  // is milliseconds since 1970, a dash, and 1 to 22 letters or digits. The time must be at most 23 hours in the past
  // and at most one hour in the future. If the id is empty, the client generates one.
  std::string id = {};
  // How long the transaction may take, at most one hour. After the limit, recovery may abort the transaction if it is
  // still undecided.
  std::chrono::milliseconds limit = std::chrono::seconds(30);
  // Commit directly in the database, without the store. Requires exactly one database and no keys. If the database's
  // response is lost, the outcome stays unknown.
  bool one_phase = false;
  // Begin even if no recovery was ever set up for a database. The program must then end the prepared branches that a
  // crash leaves there, as OutcomeOf says.
  bool recovers_itself = false;
};

enum class Outcome { kCommitted, kAborted, kUnknown };

// The result of Transaction::Commit or RollBack.
struct Ended {
  bool committed() const { return outcome == Outcome::kCommitted; }

  Outcome outcome = Outcome::kUnknown;
  // A message that explains why the transaction did not commit. It also names each database that could not roll back
  // all changes.
  std::string why = {};
  bool conditions_failed = false;  // A condition on keys failed. You can reread the keys and retry.
  // One for each step given to Commit, and then one for each buffered write. Empty if the store's response was lost.
  std::vector<StepResult> results;
  // Databases that did not confirm the commit or rollback. Recovery (`quorate dtx recover`) ends their branches.
  std::vector<std::string> pending;
  // The transaction aborted, but some of its changes may remain, so a retry could repeat them. Either the program ended
  // a database's transaction itself, or it wrote to a table without transactions. `why` names the database.
  bool partial_rollback = false;
  // A key that Transaction::Get has read was changed meanwhile, so run the transaction again. Implies
  // conditions_failed.
  bool conflict = false;
};

class QUORATE_API Transaction {
 public:
  // Starts a branch in every database, and blocks until all have started. Returns kAlreadyExists if a transaction with
  // this id has already committed, and kFailedPrecondition if no recovery was ever set up for a database. A participant
  // that is listed twice gets one branch. With no databases, Commit runs an ordinary transaction on the store.
  static Reply<Transaction> Begin(Client& client, const std::vector<Participant>& databases,
                                  TransactionOptions options = {});
  Transaction(Transaction&&) noexcept;
  Transaction& operator=(Transaction&&) noexcept;
  ~Transaction();

  const std::string& id() const;

  // Reads one key. It sees this transaction's Put and Delete, and otherwise returns the same result when repeated. If
  // the key that it has read is changed, created or deleted before the commit, Commit aborts with Ended::conflict.
  Reply<Found> Get(const std::string& key);
  // Put and Delete buffer a write until Commit. They have no effect once the transaction has ended.
  void Put(const std::string& key, std::string value, std::int64_t lease = 0);
  void Delete(const std::string& key);

  // Prepares every database. If all prepare and the conditions of `keys` hold, commits the databases together with the
  // Then steps of `keys` and the buffered writes. Otherwise aborts. `keys` must have no Else steps, and must not write
  // a key that has a buffered write. Once the transaction has ended, Commit and RollBack return the same result again.
  Ended Commit(const Txn& keys = {});
  // Aborts the transaction. `why` is recorded as the reason, and returned in Ended::why.
  Ended RollBack(std::string why = "its program said so");

  // Returns the outcome of the transaction `id`. The store keeps outcomes for a day. Outcome::kUnknown means that the
  // transaction is undecided, or that the store has no record of it.
  static Reply<Outcome> OutcomeOf(Client& client, const std::string& id);

  class Impl;

 private:
  explicit Transaction(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace quorate
