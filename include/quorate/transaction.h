// Quorate's C++ client: rows in databases and keys in the store change together, or not at all, whatever dies at
// whatever moment. docs/guide/transactions.md has what is promised.
//
//   quorate::PostgreSql orders(pg);  // quorate/postgresql.h, over the program's own PGconn*
//   quorate::MariaDb stock(my);      // quorate/mariadb.h, over the program's own MYSQL*
//   Transaction sale = Transaction::Begin(client, {{"orders", orders}, {"stock", stock}}).value();
//   ...                              // the program's statements, over pg and my
//   if (sale.Commit(Txn().If(Value("left") == "3").Then(Put{"left", "2"})).committed()) ...
//
// A Transaction is used by one thread at a time; its Client and its databases outlive it. Invariants:
//  1. An outcome that was told is true, and final. An answer of the store that is lost is asked for again.
//  2. An outcome that nobody can tell is kUnknown, never a guess; OutcomeOf can tell it later.
//  3. What a Transaction that goes away has not committed is rolled back.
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

// How a database is to call its part of a transaction.
struct Branch {
  std::int32_t xa_format = 0;  // XA START 'xa_global','xa_qualifier',xa_format
  std::string xa_global = {};
  std::string xa_qualifier = {};
  std::string postgresql_name = {};      // PREPARE TRANSACTION 'postgresql_name'
  std::chrono::milliseconds limit = {};  // no statement and no lock is worth waiting longer
};

struct DatabaseAnswer {
  enum class Word {
    kYes,
    kNo,        // it did not happen, nor will it
    kOnlyRead,  // of Prepare: it has ended, and there is nothing to commit
    kUnknown,   // no answer: it may have happened
  };
  Word word = Word::kYes;
  std::string why = {};  // the database's own words, for people
};

// A database that takes part. quorate/postgresql.h and quorate/mariadb.h have two; others can be written.
//
// Each of these begins something and gives what waits for its end, so that databases work side by side. Nothing may
// wait much longer than the branch's limit.
class Database {
 public:
  using Answer = std::function<DatabaseAnswer()>;  // called once
  virtual ~Database() = default;
  virtual Answer Start(const Branch& branch) = 0;  // what the program does next on its connection belongs to the branch
  virtual Answer Prepare() = 0;  // from the yes on it can be committed, even if this program and that database die
  virtual Answer Commit() = 0;   // what is prepared
  // Whatever there is of it, prepared or not. With kYes, `why` describes any changes that could not be undone.
  virtual Answer RollBack() = 0;
  virtual Answer CommitAlone() = 0;  // instead of Prepare: nobody else takes part

  // For what is known at once.
  static Answer Now(DatabaseAnswer answer) {
    return [answer = std::move(answer)] { return answer; };
  }
};

// How long the timeouts stay that a branch needs on the program's connection (quorate/postgresql.h, quorate/mariadb.h).
enum class Timeouts {
  kOfTransaction,  // set for each one; afterwards the session's are what they were
  // Set once and left so, which spares the database work. They hold for whatever else runs on that connection, and the
  // program neither changes nor resets them.
  kOfSession,
};

struct Participant {
  std::string name;  // as the file has it that names the databases for `quorate dtx recover`
  std::reference_wrapper<Database> database;
};

struct TransactionOptions {
  // Of the program's own, so that it happens once however often it is begun: milliseconds since 1970, a dash, 1 to 22
  // letters or digits. Empty: a new one.
  std::string id = {};
  // Until then it is the program's. Later anybody may abort what is not decided.
  std::chrono::milliseconds limit = std::chrono::seconds(30);
  // Of one database and no keys: a plain commit, without the store. An answer that is lost then stays unknown.
  bool one_phase = false;
};

enum class Outcome { kCommitted, kAborted, kUnknown };

struct Ended {
  bool committed() const { return outcome == Outcome::kCommitted; }

  Outcome outcome = Outcome::kUnknown;
  // Why it was not committed, for people. It also names each database that could not roll back all changes.
  std::string why = {};
  bool conditions_failed = false;   // those on keys: they can be read again, and all of it repeated
  std::vector<StepResult> results;  // of the steps on keys; none where their answer was lost
  // Databases that did not say that they have done as decided. `quorate dtx recover` sees to it.
  std::vector<std::string> pending;
};

class QUORATE_API Transaction {
 public:
  // Every database has begun its branch. kAlreadyExists: a transaction with this id was committed before. The same
  // database twice is one branch; with none this is a plain transaction of the store.
  static Reply<Transaction> Begin(Client& client, const std::vector<Participant>& databases,
                                  TransactionOptions options = {});
  Transaction(Transaction&&) noexcept;
  Transaction& operator=(Transaction&&) noexcept;
  ~Transaction();

  const std::string& id() const;
  // Prepares every database, and commits them with `keys`, if the conditions of that hold; it has no Else.
  Ended Commit(const Txn& keys = {});
  Ended RollBack(std::string why = "its program said so");

  // What became of an id, until a day later; kUnknown: it is not decided, or not known any more.
  static Reply<Outcome> OutcomeOf(Client& client, const std::string& id);

  class Impl;

 private:
  explicit Transaction(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace quorate
