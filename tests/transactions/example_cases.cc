// Example applications of quorate/transaction.h, which the Python tests in this directory run:
//
//   example_cases once STORE POSTGRESQL MARIADB_PORT ID      Runs one transfer with the given id.
//   example_cases many STORE POSTGRESQL MARIADB_PORT COUNT   Runs COUNT transfers, and prints each id and outcome.
//   example_cases cases STORE POSTGRESQL MARIADB_PORT        Checks the library's other guarantees.
//   example_cases hangs STORE POSTGRESQL MARIADB_PORT OF     Prepares and hangs. OF is "session" or "transaction".
#include <quorate/mariadb.h>
#include <quorate/postgresql.h>

#include <atomic>
#include <functional>
#include <iostream>
#include <latch>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

namespace {

using namespace quorate;

void Expect(bool good, const std::string& what) {
  if (!good) throw std::runtime_error(what);
}

// A user-defined Database that logs its calls and votes as configured.
class FakeDatabase : public Database {
 public:
  explicit FakeDatabase(std::string vote) : vote_(std::move(vote)) {}
  Answer Start(const Branch& branch) override { return Record("start " + branch.xa_qualifier); }
  Answer Prepare() override {
    log += "prepare ";
    if (vote_ == "throw") throw std::runtime_error("out of ink");
    return Now({vote_ == "no" ? DatabaseAnswer::Word::kNo : DatabaseAnswer::Word::kYes, "it is full"});
  }
  Answer Commit() override { return Record("commit"); }
  Answer RollBack() override { return Record("roll back"); }
  Answer CommitAlone() override { return Record("commit alone"); }

  std::string log;

 private:
  Answer Record(const std::string& what) {
    log += what + " ";
    return Now({});
  }
  const std::string vote_;
};

struct Shop {
  explicit Shop(char** arguments) : store(arguments[2]), pg(PQconnectdb(arguments[3])), my(mysql_init(nullptr)) {
    Expect(PQstatus(pg) == CONNECTION_OK, PQerrorMessage(pg));
    const unsigned port = static_cast<unsigned>(std::stoi(arguments[4]));
    const MYSQL* const connected = mysql_real_connect(my, "127.0.0.1", "shop", nullptr, "shop", port, nullptr, 0);
    Expect(connected != nullptr, mysql_error(my));
  }
  ~Shop() {
    PQfinish(pg);
    mysql_close(my);
  }
  Shop(const Shop&) = delete;
  Shop& operator=(const Shop&) = delete;

  bool UpdateAccounts() {  // Commit detects a PostgreSQL failure.
    PQclear(PQexec(pg, "UPDATE account SET amount = amount - 1 WHERE id = 1"));
    return mysql_query(my, "UPDATE account SET amount = amount + 1 WHERE id = 1") == 0;
  }
  std::vector<Participant> both() { return {{"orders", orders}, {"stock", stock}}; }
  // Runs a query directly on the MariaDB connection, and returns the first value.
  std::string Query(const char* sql) {
    const bool good = mysql_query(my, sql) == 0;
    Expect(good, mysql_error(my));
    MYSQL_RES* const rows = mysql_store_result(my);
    std::string value = mysql_fetch_row(rows)[0];
    mysql_free_result(rows);
    return value;
  }

  Client store;
  PGconn* const pg;
  MYSQL* const my;
  PostgreSql orders{pg};
  MariaDb stock{my};
};

std::string OutcomeName(const Ended& ended) {
  return ended.committed() ? "committed" : ended.outcome == Outcome::kAborted ? "aborted" : "unknown";
}

void TransferOnce(Shop& shop, const std::string& id) {
  Reply<Transaction> transfer = Transaction::Begin(shop.store, shop.both(), {.id = id});
  if (!transfer.ok()) {
    std::cout << (transfer.error().code == ErrorCode::kAlreadyExists ? "committed before" : transfer.error().text)
              << "\n";
    return;
  }
  std::cout << OutcomeName(shop.UpdateAccounts() ? transfer->Commit() : transfer->RollBack()) << "\n";
}

void TransferMany(Shop& shop, int count) {
  while (count-- > 0) {
    Reply<Transaction> transfer = Transaction::Begin(shop.store, shop.both(), {.limit = std::chrono::seconds(4)});
    if (!transfer.ok()) continue;
    const std::string id = transfer->id();
    const Txn done = Txn().Then(Put{"done/" + id});
    std::cout << id << " " << OutcomeName(shop.UpdateAccounts() ? transfer->Commit(done) : transfer->RollBack())
              << std::endl;
  }
}

// A Database that calls `wait` before it votes.
class SlowDatabase final : public FakeDatabase {
 public:
  SlowDatabase(std::string vote, std::function<void()> wait) : FakeDatabase(std::move(vote)), wait_(std::move(wait)) {}
  Answer Prepare() override {
    wait_();
    return FakeDatabase::Prepare();
  }

 private:
  const std::function<void()> wait_;
};

// A decision waits to be batched with transactions that are still preparing, but only for a bounded time. Here, half of
// the threads stay in Prepare until the other half has committed.
void CommitDoesNotWaitForSlowPrepares(Shop& shop) {
  constexpr int kEach = 20;
  std::latch preparing(kEach);
  std::latch done(kEach);
  std::atomic<int> committed = 0;
  const auto commit = [&](Database&& one) {
    committed += Transaction::Begin(shop.store, {{"one", one}}).value().Commit().committed();
  };
  std::vector<std::jthread> threads;
  for (int i = 0; i < kEach; ++i) {
    threads.emplace_back([&] {
      commit(SlowDatabase("yes", [&] {
        preparing.count_down();
        done.wait();
      }));
    });
    threads.emplace_back([&] {
      preparing.wait();
      for (int turn = 0; turn < 9; ++turn)
        commit(SlowDatabase("yes", [] { std::this_thread::sleep_for(std::chrono::milliseconds(2)); }));
      done.count_down();
    });
  }
  threads.clear();
  Expect(committed == 10 * kEach, "one of many at a time has not committed");
}

void PrepareAndHang(Shop& shop, Timeouts timeouts) {
  MariaDb stock(shop.my, timeouts);
  SlowDatabase last("no", [] { std::cin.get(); });
  Transaction transfer =
      Transaction::Begin(shop.store, {{"stock", stock}, {"z", last}}, {.limit = std::chrono::seconds(4)}).value();
  mysql_query(shop.my, "UPDATE account SET amount = 0");
  std::cout << OutcomeName(transfer.Commit()) << "\n";
}

void SessionTimeoutsFollowTheTransactionLimit(Shop& shop) {
  PostgreSql orders(shop.pg, Timeouts::kOfSession);
  MariaDb stock(shop.my, Timeouts::kOfSession);
  const std::string idle_timeout = shop.Query("SELECT @@wait_timeout");
  const auto check_timeouts = [&](int limit) {
    const Transaction rolled_back =
        Transaction::Begin(shop.store, {{"orders", orders}, {"stock", stock}}, {.limit = std::chrono::seconds(limit)})
            .value();
    PGresult* const shown = PQexec(shop.pg, "SHOW lock_timeout");
    const std::string half = std::to_string(limit / 2);
    Expect(PQgetvalue(shown, 0, 0) == half + "001ms", "PostgreSQL waits longer for locks");
    PQclear(shown);
    Expect(shop.Query("SELECT @@innodb_lock_wait_timeout") == half, "MariaDB waits longer for locks");
  };
  for (const int limit : {80, 80, 60}) check_timeouts(limit);
  PQreset(shop.pg);
  check_timeouts(60);
  Expect(shop.Query("SELECT @@wait_timeout") == idle_timeout, "an idle connection would be closed");
}

// Read-only detection must work for each branch separately, whatever the command tags of its statements are.
void ReadOnlyBranchIsDetected(Shop& shop) {
  const auto wrote = [&shop](const char* sql) {
    shop.orders.Start({.postgresql_name = "by-hand", .limit = std::chrono::seconds(60)})();
    PQclear(PQexec(shop.pg, sql));
    if (shop.orders.Prepare()().word == DatabaseAnswer::Word::kOnlyRead) return false;
    shop.orders.RollBack()();
    return true;
  };
  Expect(wrote("DELETE FROM account") && wrote("WITH gone AS (DELETE FROM account) SELECT 1"), "a write was not seen");
  Expect(!wrote("SELECT 1") && !wrote("DELETE FROM account WHERE id = 0"), "a read-only branch was prepared");
}

void RollBackSucceedsWithUnreadResults(Shop& shop) {
  for (const char* query : {"SELECT * FROM account WHERE id = 0", "SELECT FROM account", "SELECT * FROM account"}) {
    Transaction unread = Transaction::Begin(shop.store, shop.both()).value();
    shop.UpdateAccounts();
    PQsendQuery(shop.pg, query);
    mysql_query(shop.my, "SELECT * FROM account");
    const Ended ended = unread.RollBack();
    Expect(ended.outcome == Outcome::kAborted && ended.pending.empty(), ended.why);
    Expect(PQtransactionStatus(shop.pg) == PQTRANS_IDLE && shop.Query("SELECT @@in_transaction") == "0", "still open");
  }
  for (const char* copy : {"COPY account FROM STDIN", "COPY account TO STDOUT"}) {
    Transaction unfinished = Transaction::Begin(shop.store, shop.both()).value();
    PQclear(PQexec(shop.pg, copy));
    Expect(unfinished.RollBack().outcome == Outcome::kAborted, "an unfinished COPY was not rolled back");
    PQreset(shop.pg);
  }
}

void RollBackNamesRemainingChanges(Shop& shop) {
  mysql_query(shop.my, "CREATE TABLE journal (id INT) ENGINE = MyISAM");
  for (const bool one_phase : {false, true}) {
    for (const bool writes : {true, false}) {
      Transaction one = Transaction::Begin(shop.store, {{"stock", shop.stock}}, {.one_phase = one_phase}).value();
      mysql_query(shop.my, writes ? "INSERT INTO journal VALUES (1)" : "DELETE FROM account");
      const std::string why = one.RollBack("no").why;
      Expect(why == (writes ? "no; stock: changes to non-transactional tables were not rolled back" : "no"), why);
    }
  }
  mysql_query(shop.my, "DROP TABLE journal");
}

void OwnCommitIsAPartialRollback(Shop& shop) {
  const std::pair<const char*, bool> cases[] = {{"COMMIT", true},
                                                {"COMMIT AND CHAIN", true},
                                                {"COMMIT; BEGIN; SELECT 1 / 0", true},
                                                {"ROLLBACK; SELECT 1", true},
                                                {"ROLLBACK; SELECT 1; BEGIN", true},
                                                {"ROLLBACK", false},
                                                {"SAVEPOINT a; ROLLBACK TO a; SELECT 1 / 0", false}};
  for (const bool one_phase : {false, true}) {
    for (const auto& [sql, partial] : cases) {
      Transaction one = Transaction::Begin(shop.store, {{"orders", shop.orders}}, {.one_phase = one_phase}).value();
      PQclear(PQexec(shop.pg, sql));
      const Ended ended = one.Commit();
      Expect(ended.outcome == Outcome::kAborted && ended.partial_rollback == partial, sql);
    }
  }
  shop.stock.Start({.xa_format = 1, .xa_global = "own", .limit = std::chrono::seconds(60)})();
  mysql_query(shop.my, "XA END 'own'");
  mysql_query(shop.my, "XA COMMIT 'own' ONE PHASE");
  Expect(shop.stock.Prepare()().word == DatabaseAnswer::Word::kNo, "a committed branch was prepared");
  Expect(shop.stock.RollBack()().why == MariaDb::kEndedByProgram, "XA COMMIT was not reported");
}

void CheckGuarantees(Shop& shop) {
  const std::string timeouts =
      "SELECT CONCAT(@@wait_timeout, '/', @@lock_wait_timeout, '/', @@innodb_lock_wait_timeout)";
  const std::string before = shop.Query(timeouts.c_str());
  {
    Transaction forgotten = Transaction::Begin(shop.store, shop.both()).value();
    shop.UpdateAccounts();
  }
  Expect(shop.Query(timeouts.c_str()) == before, "the session's timeouts are others now");

  const std::string prepares =
      "SELECT VARIABLE_VALUE FROM information_schema.session_status WHERE VARIABLE_NAME = 'COM_XA_PREPARE'";
  const std::string prepared = shop.Query(prepares.c_str());
  mysql_query(shop.my, "SET TRANSACTION READ ONLY");
  Transaction read_only = Transaction::Begin(shop.store, shop.both()).value();
  PQclear(PQexec(shop.pg, "UPDATE account SET amount = amount"));
  Expect(!shop.Query("SELECT amount FROM account").empty(), "there is no account");
  Expect(mysql_query(shop.my, "UPDATE account SET amount = 0") != 0, "it was to read only");
  Expect(read_only.Commit().committed() && shop.Query(prepares.c_str()) == prepared, "a read-only branch was prepared");
  Expect(shop.Query(timeouts.c_str()) == before, "the session's timeouts are others now");

  // A read-only branch has no second phase. After a failed statement, PostgreSQL itself refuses to commit.
  Transaction reads = Transaction::Begin(shop.store, {{"orders", shop.orders}}).value();
  PQclear(PQexec(shop.pg, "SELECT * FROM account"));
  Expect(reads.Commit().committed(), "reading did not commit");
  Transaction fails = Transaction::Begin(shop.store, shop.both()).value();
  shop.UpdateAccounts();
  PQclear(PQexec(shop.pg, "UPDATE nothing SET nothing = 1"));
  Expect(fails.Commit().why.find("\"nothing\" does not exist") != std::string::npos,
         "the reason does not name the failed statement");

  // A database that is listed twice gets one branch. Two databases with the same name are an error.
  FakeDatabase fake("yes");
  FakeDatabase other("yes");
  Expect(Transaction::Begin(shop.store, {{"fake", fake}, {"fake", fake}}).value().Commit().committed(), "twice");
  Expect(fake.log == "start fake prepare commit ", fake.log);
  Expect(Transaction::Begin(shop.store, {{"fake", fake}, {"fake", other}}).error().code == ErrorCode::kInvalidArgument,
         "two databases had one name");
  Expect(Transaction::Begin(shop.store, {{"fake", other}}, {.one_phase = true}).value().Commit().committed(), "alone");
  Expect(other.log == "start fake commit alone ", other.log);

  for (const char* vote : {"no", "throw"}) {
    FakeDatabase against(vote);
    Transaction refused = Transaction::Begin(shop.store, {{"against", against}, {"orders", shop.orders}}).value();
    PQclear(PQexec(shop.pg, "UPDATE account SET amount = 0"));
    const Ended ended = refused.Commit(Txn().Then(Put{"never"}));
    Expect(ended.outcome == Outcome::kAborted && ended.why.starts_with("against: "), ended.why);
    Expect(against.log == "start against prepare roll back ", against.log);
    Expect(Transaction::OutcomeOf(shop.store, refused.id()).value() == Outcome::kAborted,
           "the store has another outcome");
  }

  // If the store rejects the keys, the transaction is rolled back immediately and no branch stays prepared.
  Transaction twice = Transaction::Begin(shop.store, shop.both()).value();
  shop.UpdateAccounts();
  Expect(twice.Commit(Txn().Then(Put{"a"}, Put{"a"})).outcome == Outcome::kAborted, "a key was written twice");
  Transaction ledger = Transaction::Begin(shop.store, shop.both()).value();
  shop.UpdateAccounts();
  Expect(ledger.Commit(Txn().Then(Delete{Keys::All()})).outcome == Outcome::kAborted, "the ledger was deleted");
  Expect(Transaction::Begin(shop.store, {}).value().Commit(Txn().Then(Put{"plain"})).committed(), "keys alone");
  CommitDoesNotWaitForSlowPrepares(shop);
  ReadOnlyBranchIsDetected(shop);
  RollBackSucceedsWithUnreadResults(shop);
  RollBackNamesRemainingChanges(shop);
  OwnCommitIsAPartialRollback(shop);
  SessionTimeoutsFollowTheTransactionLimit(shop);
  std::cout << "good\n";
}

}  // namespace

int main(int, char** arguments) {
  const std::string what = arguments[1];
  Shop shop(arguments);
  if (what == "once") TransferOnce(shop, arguments[5]);
  if (what == "many") TransferMany(shop, std::stoi(arguments[5]));
  if (what == "cases") CheckGuarantees(shop);
  if (what == "hangs")
    PrepareAndHang(shop, arguments[5] == std::string("session") ? Timeouts::kOfSession : Timeouts::kOfTransaction);
}
