// Measures the overhead of coordinating two-phase commit through the store. It runs transfers between PostgreSQL and
// MariaDB, with and without a coordinator. bench/transactions.py starts it. It is not built by default.
//
//   transactions_bench STORE POSTGRESQL MARIADB_PORT CLIENTS SECONDS ROUNDS
//
// Each client has its own connection to each database, and its own account in each. Every round runs all modes, and
// prints one line per mode: "alone|session|transaction|put OPERATIONS_PER_SECOND MEDIAN_MS". "alone" has no
// coordinator. "session" and "transaction" use the store, with the corresponding quorate::Timeouts.
#include <quorate/mariadb.h>
#include <quorate/postgresql.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

void Expect(bool condition, const std::string& message) {
  if (!condition) throw std::runtime_error(message);
}

class Account {
 public:
  Account(quorate::Client& store, const char* postgresql, int mariadb_port, int number)
      : store_(store), number_(std::to_string(number)), pg_(PQconnectdb(postgresql)), my_(mysql_init(nullptr)) {
    Expect(PQstatus(pg_) == CONNECTION_OK, PQerrorMessage(pg_));
    Expect(mysql_real_connect(my_, "127.0.0.1", "shop", nullptr, "shop", static_cast<unsigned>(mariadb_port), nullptr,
                              0) != nullptr,
           mysql_error(my_));
  }
  Account(const Account&) = delete;
  Account& operator=(const Account&) = delete;
  ~Account() {
    PQfinish(pg_);
    mysql_close(my_);
  }

  // Restores the default session timeouts before each round, so that the baseline does not pay for them.
  void Reset(quorate::Timeouts timeouts) {
    ExecuteOnBoth(
        "RESET ALL",
        "SET idle_transaction_timeout = DEFAULT, lock_wait_timeout = DEFAULT, innodb_lock_wait_timeout = DEFAULT");
    orders_.emplace(pg_, timeouts);
    stock_.emplace(my_, timeouts);
  }

  void CoordinatedTransfer() {
    auto transfer =
        quorate::Transaction::Begin(store_, {{"orders", *orders_}, {"stock", *stock_}}, {.recovers_itself = true})
            .value();
    UpdateBalances();
    const quorate::Ended ended = transfer.Commit(quorate::Txn().Then(quorate::Put{"transfer/" + number_, "done"}));
    Expect(ended.committed(), ended.why);
  }

  // The baseline: the same transfer without a coordinator, in as few round trips as the databases allow.
  void UncoordinatedTransfer() {
    const std::string name = "'alone-" + number_ + "'";
    ExecuteOnBoth("BEGIN", "XA START " + name);
    UpdateBalances();
    ExecuteOnBoth("PREPARE TRANSACTION " + name, "BEGIN NOT ATOMIC XA END " + name + "; XA PREPARE " + name + "; END");
    ExecuteOnBoth("COMMIT PREPARED " + name, "XA COMMIT " + name);
  }

  void Put() { store_.Put("put/" + number_, "done").value(); }

 private:
  void UpdateBalances() {
    ExecuteOnBoth("UPDATE account SET amount = amount - 1 WHERE id = " + number_,
                  "UPDATE account SET amount = amount + 1 WHERE id = " + number_);
  }
  // Runs the two statements in parallel.
  void ExecuteOnBoth(const std::string& postgresql, const std::string& mariadb) {
    Expect(PQsendQuery(pg_, postgresql.c_str()) == 1, PQerrorMessage(pg_));
    Expect(mysql_real_query(my_, mariadb.data(), mariadb.size()) == 0, mysql_error(my_));
    while (PGresult* const result = PQgetResult(pg_)) {
      const bool ok = PQresultStatus(result) == PGRES_COMMAND_OK;
      PQclear(result);
      Expect(ok, PQerrorMessage(pg_));
    }
  }

  quorate::Client& store_;
  const std::string number_;
  PGconn* const pg_;
  MYSQL* const my_;
  std::optional<quorate::PostgreSql> orders_;
  std::optional<quorate::MariaDb> stock_;
};

void RunRound(const char* name, std::vector<std::unique_ptr<Account>>& accounts, double seconds,
              void (Account::*operation)(), quorate::Timeouts timeouts = {}) {
  for (const auto& account : accounts) account->Reset(timeouts);
  std::vector<std::vector<double>> latencies_ms(accounts.size());
  std::vector<std::thread> threads;
  const auto end = Clock::now() + std::chrono::duration<double>(seconds);
  for (std::size_t i = 0; i < accounts.size(); ++i) {
    threads.emplace_back([&, i] {
      for (auto before = Clock::now(); before < end;) {
        ((*accounts[i]).*operation)();
        const auto after = Clock::now();
        latencies_ms[i].push_back(std::chrono::duration<double, std::milli>(after - before).count());
        before = after;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  std::vector<double> all_latencies_ms;
  for (const std::vector<double>& client_latencies_ms : latencies_ms)
    all_latencies_ms.insert(all_latencies_ms.end(), client_latencies_ms.begin(), client_latencies_ms.end());
  std::sort(all_latencies_ms.begin(), all_latencies_ms.end());
  std::printf("%s %.1f %.3f\n", name, static_cast<double>(all_latencies_ms.size()) / seconds,
              all_latencies_ms[all_latencies_ms.size() / 2]);
  std::fflush(stdout);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 7) return 2;
  quorate::Client store(argv[1]);
  std::vector<std::unique_ptr<Account>> accounts;
  for (int i = 1; i <= std::stoi(argv[4]); ++i)
    accounts.push_back(std::make_unique<Account>(store, argv[2], std::stoi(argv[3]), i));
  for (int round = std::stoi(argv[6]); round > 0; --round) {
    RunRound("alone", accounts, std::stod(argv[5]), &Account::UncoordinatedTransfer);
    RunRound("session", accounts, std::stod(argv[5]), &Account::CoordinatedTransfer, quorate::Timeouts::kOfSession);
    RunRound("transaction", accounts, std::stod(argv[5]), &Account::CoordinatedTransfer,
             quorate::Timeouts::kOfTransaction);
    RunRound("put", accounts, std::stod(argv[5]) / 4, &Account::Put);
  }
}
