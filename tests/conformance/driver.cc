// Drives the C++ library. drivers.py describes the commands.
#include <quorate/across.h>
#include <quorate/locks.h>
#include <quorate/mariadb.h>
#include <quorate/postgresql.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <functional>
#include <future>
#include <iostream>
#include <iterator>
#include <map>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

namespace quorate {
namespace {

using std::to_string;
using Words = std::vector<std::string>;

struct Refusal : std::runtime_error {
  using std::runtime_error::runtime_error;
};

std::string Setting(const std::string& name) {
  const char* value = std::getenv(("DRIVER_" + name).c_str());
  return value == nullptr ? "" : value;
}

void Say(const std::string& line) {
  std::printf("%s\n", line.c_str());
  std::fflush(stdout);
}

std::string Digit(bool flag) {
  return flag ? "1" : "0";
}

std::string KindOf(const std::string& command, const Error& error) {
  if (error.may_have_happened) return "unknown";
  if (error.text.find("quorate: fenced") != std::string::npos) return "fenced";
  switch (error.code) {
    case ErrorCode::kUnavailable:
    case ErrorCode::kDeadlineExceeded:
      return "unavailable";
    case ErrorCode::kAlreadyExists:
      return command == "sell" ? "committed" : "busy";
    case ErrorCode::kAborted:
      return command == "lock" ? "deadlock" : "aborted";
    case ErrorCode::kOutOfRange:
      return "compacted";
    case ErrorCode::kPermissionDenied:
      return "denied";
    default:
      return "other";
  }
}

ClientOptions Options() {
  return {.user = Setting("USER"),
          .password = Setting("PASSWORD"),
          .tls = {.ca_file = Setting("CA"), .certificate_file = Setting("CERT"), .key_file = Setting("KEY")},
          .timeout = std::chrono::milliseconds(std::stol(Setting("TIMEOUT_MS"))),
          .space = Setting("SPACE")};
}

class Driver {
 public:
  std::string Run(const Words& a) {
    const std::string& command = a[0];
    if (command == "lock") return Lock(a[1], a[2], std::stol(a[3]), std::stol(a[4]));
    if (command == "lock-stuck") return LockStuck(a[1], std::stol(a[2]));
    if (command == "parallel-get") return ParallelGet(a[1], std::stoi(a[2]));
    if (command == "campaign") return Keep(Election(client_, a[1]).Campaign(a[2]).value());
    if (command == "leader") return Describe(Election(client_, a[1]).Leader());
    if (command == "next-leader") return Describe(Election(client_, a[1]).NextLeader({"", std::stol(a[2])}));
    if (command == "state") return Words{"held", "in doubt", "lost", "released"}.at(int(grants_.at(a[1]).state()));
    if (command == "release") return Release(grants_.at(a[1]));
    if (command == "holds") return Digit(client_.Do(CheckToken{grants_.at(a[1]).token()}).value().holds);
    if (command == "guard") return Empty(client_.Do(GuardKeys{a[1], a[2]}));
    if (command == "get") return Describe(client_.Get(a[1]).value());
    if (command == "put") return to_string(client_.Do(Put{a[1], a[2]}, Fenced(a[3])).value().revision);
    if (command == "delete") return to_string(client_.Do(Delete{a[1]}, Fenced(a[2])).value().count);
    if (command == "cas") {
      const Txn swap = Txn().If(ModRevision(a[1]) == std::stol(a[2])).Then(Put{a[1], a[3]});
      return Digit(client_.Do(swap, Fenced(a[4])).value().succeeded);
    }
    if (command == "increment")
      return to_string(client_.Do(Increment{a[1], std::stol(a[2])}, Fenced(a[3])).value().value);
    if (command == "put-ttl")
      return Empty(client_.Do(PutWithTtl{a[1], a[2], std::chrono::seconds(std::stol(a[3]))}, Fenced(a[4])));
    if (command == "delete-prefix")
      return to_string(client_.Do(DeletePrefix{a[1] == "-" ? "" : a[1]}, Fenced(a[2])).value().count);
    if (command == "scan-begin") return BeginScan(a[1]);
    if (command == "scan-rest") return ScanRest();
    if (command == "watch") return StartWatch(a[1], std::stol(a[2]));
    if (command == "next") return Next();
    if (command == "sign-in") return Empty(client_.Do(SignInTo{a[1], a[2], a[3]}));
    if (command == "transfer") return Transfer(a[1], std::stoi(a[2]), a[3]);
    if (command == "claim") return Claim(a[1], a[2]);
    if (command == "connect") return Connect(a[1], std::stoi(a[2]));
    if (command == "sell") return Sell(a);
    if (command == "tx-get") return BeginAndGet(a[1], a[2]);
    if (command == "tx-put") return PutAndCommit(a[1], a[2]);
    if (command == "outcome")
      return Words{"committed", "aborted", "unknown"}.at(int(Transaction::OutcomeOf(client_, a[1]).value()));
    if (command == "bench") return Bench(a[1], std::stoi(a[2]), std::chrono::seconds(std::stol(a[3])));
    throw std::invalid_argument(command);
  }

 private:
  template <class T>
  static std::string Empty(const Reply<T>& reply) {
    reply.value();
    return "";
  }
  static std::string Describe(const Reply<Elected>& leader) {
    if (!leader.ok() && leader.error().code == ErrorCode::kNotFound) return "-";
    return leader->value + " " + to_string(leader->token);
  }
  static std::string Describe(const Found& found) {
    return found.items.empty() ? "-" : found.first()->value + " " + to_string(found.first()->mod_revision);
  }
  static std::string Release(Grant& grant) {
    const Reply<Done> released = grant.Release();
    if (!released.ok() && grant.state() == Grant::State::kLost) throw Refusal("lost " + released.error().text);
    return Empty(released);
  }

  CallOptions Fenced(const std::string& lock) const { return lock == "-" ? CallOptions() : grants_.at(lock).fenced(); }

  std::string Keep(Grant grant) {
    const FencingToken token = grant.token();
    grants_.insert_or_assign(token.lock, std::move(grant));
    return to_string(token.number);
  }

  std::string Lock(const std::string& name, const std::string& mode, long ttl, long wait_ms) {
    TakeLock request{.name = name,
                     .options = {.ttl = std::chrono::seconds(ttl),
                                 .on_in_doubt = [] { Say("event in doubt"); },
                                 .on_confirmed = [] { Say("event held"); },
                                 .on_lost = [](const Error&) { Say("event lost"); }}};
    if (mode == "shared") {
      request.mode = TakeLock::Mode::kShared;
    } else if (mode != "exclusive") {
      request.mode = TakeLock::Mode::kSemaphore;
      request.places = std::stoi(mode);
    }
    if (wait_ms >= 0) request.wait = std::chrono::milliseconds(wait_ms);
    return Keep(Lockable(client_, request).Lock().value());
  }

  std::string LockStuck(const std::string& name, long ttl) {
    const auto block = [exiting = exiting_](const auto&...) { exiting.wait(); };
    const LockOptions options{
        .ttl = std::chrono::seconds(ttl), .on_in_doubt = block, .on_confirmed = block, .on_lost = block};
    Grant grant = Mutex(client_, name, options).Lock().value();
    loss_reports_.emplace_back(grant.lost(), [] { Say("event signalled"); });
    return Keep(std::move(grant));
  }

  std::string ParallelGet(const std::string& key, int threads) {
    std::vector<std::future<Reply<Found>>> reads(threads);
    for (auto& read : reads) read = std::async(std::launch::async, [&] { return client_.Get(key); });
    for (auto& read : reads) read.get().value();
    return "";
  }

  std::string BeginScan(const std::string& prefix) {
    const std::optional<KeyValue> first = scan_.emplace(client_.Scan(prefix)).Next().value();
    return first ? first->key + " " + first->value : "";
  }

  std::string ScanRest() {
    if (!scan_) throw std::logic_error("there is no scan");
    long count = 0;
    KeyValue last;
    for (const KeyValue& item : *scan_) {
      ++count;
      last = item;
    }
    return count == 0 ? "0" : to_string(count) + " " + last.key + " " + last.value;
  }

  // The library starts a watch in the background, so this fixes the first revision, as the other libraries do.
  std::string StartWatch(const std::string& prefix, std::int64_t from) {
    events_.clear();
    watcher_ = client_.Watch({Keys::Prefix(prefix), from == 0 ? client_.Get(prefix).value().revision + 1 : from});
    return "";
  }

  std::string Next() {
    if (!watcher_) throw std::logic_error("there is no watch");
    if (events_.empty()) std::ranges::copy(watcher_->Next().value().events, std::back_inserter(events_));
    const Event event = events_.front();
    events_.pop_front();
    return event.item.key + " " + (event.deleted ? "-" : event.item.value) + " " + to_string(event.item.mod_revision);
  }

  std::string Transfer(const std::string& key, int times, const std::string& lock) {
    const auto move = [&](Draft& draft) {
      for (const auto& [space, change] : {std::pair("eu", -1), std::pair("us", 1)}) {
        const Found found = draft.Get(space, key);
        draft.Put(space, key, to_string((found.items.empty() ? 0 : std::stoi(found.first()->value)) + change));
      }
      for (const FencingToken& token : Fenced(lock).fences) draft.Fence("default", token);
    };
    for (int i = 0; i < times; ++i) Transact(client_, move).value();
    return "";
  }

  std::string Claim(const std::string& prefix, const std::string& key) {
    std::size_t count = 0;
    Transact(client_, [&](Draft& draft) {
      if (draft.Get("eu", Keys::Prefix(prefix)).items.size() < 3) draft.Put("eu", prefix + key, "");
      count = draft.Get("eu", Keys::Prefix(prefix)).items.size();
    }).value();
    return to_string(count);
  }

  std::string Connect(const std::string& postgresql, int mariadb) {
    orders_ = PQconnectdb(("host=127.0.0.1 user=shop dbname=shop sslmode=disable port=" + postgresql).c_str());
    stock_ = mysql_real_connect(mysql_init(nullptr), "127.0.0.1", "shop", nullptr, "shop", mariadb, nullptr, 0);
    if (stock_ == nullptr || PQstatus(orders_) != CONNECTION_OK) throw Refusal("other a database is unreachable");
    return "";
  }

  std::string Sell(const Words& a) {
    const std::string &amount = a[3], &key = a[4], change = amount + " WHERE id = " + a[2];
    PostgreSql orders(orders_);
    MariaDb stock(stock_);
    const std::chrono::milliseconds limit(std::stol(Setting("TIMEOUT_MS")));
    const TransactionOptions options{
        .id = a[1] == "-" ? "" : a[1], .limit = limit, .recovers_itself = !Setting("RECOVERS_ITSELF").empty()};
    const std::string stock_name = Setting("STOCK_NAME").empty() ? "stock" : Setting("STOCK_NAME");
    Transaction sale = Transaction::Begin(client_, {{"orders", orders}, {stock_name, stock}}, options).value();
    if (!Setting("ROLE").empty()) PQclear(PQexec(orders_, ("SET LOCAL ROLE " + Setting("ROLE")).c_str()));
    PQclear(PQexec(orders_, ("UPDATE account SET amount = amount - " + change).c_str()));  // Commit must see a failure.
    if (mysql_query(stock_, ("UPDATE account SET amount = amount + " + change).c_str()) != 0)
      throw std::runtime_error(mysql_error(stock_));
    const std::string& ending = a[6];
    if (ending == "rollback") return sale.id();
    if (ending.starts_with("own-commit")) PQclear(PQexec(orders_, "COMMIT"));
    if (ending.starts_with("myisam") && mysql_query(stock_, ("INSERT INTO notes VALUES (" + a[2] + ")").c_str()) != 0)
      throw std::runtime_error(mysql_error(stock_));
    Txn keys = Txn().If(Missing(key)).Then(Put{key, amount});
    if (a[5] != "-") keys.conditions.push_back(grants_.at(a[5]).StillHeld());
    const bool rolls_back = ending.ends_with("-rollback");
    const Ended ended = rolls_back ? sale.RollBack() : sale.Commit(keys);
    if (ended.partial_rollback) throw Refusal("partial " + ended.why);
    if (!rolls_back && !ended.committed())
      throw Refusal((ended.outcome == Outcome::kAborted ? "aborted " : "unknown ") + ended.why);
    return sale.id();
  }

  std::string BeginAndGet(const std::string& key, const std::string& row) {
    transaction_.reset();
    const TransactionOptions options{.limit = std::chrono::milliseconds(std::stol(Setting("TIMEOUT_MS")))};
    PostgreSql& orders = transaction_orders_.emplace(orders_);
    Transaction& begun = transaction_.emplace(Transaction::Begin(client_, {{"orders", orders}}, options).value());
    PQclear(PQexec(orders_, ("UPDATE account SET amount = amount + 1 WHERE id = " + row).c_str()));
    const Found found = begun.Get(key).value();
    return found.items.empty() ? "-" : found.first()->value;
  }

  std::string PutAndCommit(const std::string& key, const std::string& value) {
    if (!transaction_) throw std::logic_error("there is no transaction");
    transaction_->Put(key, value);
    const Found found = transaction_->Get(key).value();
    const Ended ended = transaction_->Commit();
    if (ended.conflict) throw Refusal("conflict " + ended.why);
    if (!ended.committed()) throw Refusal((ended.outcome == Outcome::kAborted ? "aborted " : "unknown ") + ended.why);
    return found.items.at(0).value;
  }

  std::string Bench(const std::string& name, int count, std::chrono::seconds duration) {
    const auto end = std::chrono::steady_clock::now() + duration;
    std::atomic<long> acquisitions = 0;
    std::vector<std::jthread> threads;
    threads.reserve(count);
    for (int i = 0; i < count; ++i) {
      threads.emplace_back([&, mutex = Mutex(client_, name + to_string(i))] {
        for (; std::chrono::steady_clock::now() < end; ++acquisitions) mutex.Lock().value().Release().value();
      });
    }
    threads.clear();
    return to_string(acquisitions);
  }

  Client client_{Setting("ENDPOINTS"), Options()};
  std::map<std::string, Grant> grants_;
  std::optional<KeyScan> scan_;
  std::optional<Watcher> watcher_;
  std::deque<Event> events_;
  PGconn* orders_ = nullptr;
  MYSQL* stock_ = nullptr;
  std::optional<PostgreSql> transaction_orders_;
  std::optional<Transaction> transaction_;
  std::deque<std::stop_callback<std::function<void()>>> loss_reports_;
  std::promise<void> exit_;  // Its destructor unblocks the stuck callbacks before the grants are released.
  std::shared_future<void> exiting_ = exit_.get_future().share();
};

void Serve() {
  Driver driver;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream in(line);
    const Words words(std::istream_iterator<std::string>(in), {});
    try {
      Say("ok " + driver.Run(words));
    } catch (const Failure& failure) {
      Say("error " + KindOf(words[0], failure.error()) + " " + failure.what());
    } catch (const Refusal& refusal) {
      Say(std::string("error ") + refusal.what());
    }
  }
}

}  // namespace
}  // namespace quorate

int main() {
  try {
    quorate::Serve();
  } catch (const std::exception& error) {
    std::cerr << error.what() << "\n";
    return 1;
  }
}
