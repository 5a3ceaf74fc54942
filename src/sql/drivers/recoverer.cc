#include "sql/drivers/recoverer.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include "base/log.h"
#include "client/ledger/ledger_client.h"
#include "dtx/host.h"
#include "txn/sql/recovery.h"
#include "txn/sql/report.h"

namespace quorate::drivers {
namespace {

using std::chrono::milliseconds;
constexpr std::int64_t kPlaceSeconds = 15;
constexpr std::uint64_t kRenewMs = 4'000;
constexpr std::uint64_t kCheckMs = 60'000;      // between looks at what keeps a database from taking part
constexpr std::uint64_t kReportIntervalMs = 1'000;        // between looks at what is to be told
constexpr std::size_t kForgottenTogether = 32;  // four keys each; etcd takes 128 operations in a transaction

struct Completion {
  std::uint64_t ticket = 0;
  txn::RecoveryResponse answer;
};

// What the databases' threads say, for the one that decides.
class Inbox {
 public:
  void Put(Completion completion) {
    const std::lock_guard lock(mutex_);
    queue_.push_back(std::move(completion));
    any_.notify_one();
  }
  std::optional<Completion> Pop(milliseconds wait) {
    std::unique_lock lock(mutex_);
    any_.wait_for(lock, wait, [this] { return !queue_.empty(); });
    if (queue_.empty()) return std::nullopt;
    Completion completion = std::move(queue_.front());
    queue_.pop_front();
    return completion;
  }

 private:
  std::mutex mutex_;
  std::condition_variable any_;
  std::deque<Completion> queue_;
};

class Worker {
 public:
  Worker(const DatabaseConfig& config, Inbox* inbox)
      : name_(config.name), database_(MakeDatabase(config)), inbox_(*inbox), thread_([this] { Work(); }) {}
  ~Worker() {
    {
      const std::lock_guard lock(mutex_);
      stopped_ = true;
      any_.notify_one();
    }
    thread_.join();
  }
  void Put(txn::RecoveryRequest request) {
    const std::lock_guard lock(mutex_);
    requests_.push_back(std::move(request));
    any_.notify_one();
  }
  // Why the database cannot take part; empty: it can.
  std::string obstacle() {
    const std::lock_guard lock(mutex_);
    return obstacle_;
  }

 private:
  void Work() {
    for (;;) {
      txn::RecoveryRequest request;
      {
        std::unique_lock lock(mutex_);
        any_.wait(lock, [this] { return stopped_ || !requests_.empty(); });
        if (stopped_) return;
        request = std::move(requests_.front());
        requests_.pop_front();
      }
      inbox_.Put({request.ticket, Do(request.what)});
    }
  }
  txn::RecoveryResponse Do(const txn::Question& what) {
    if (const auto* end = std::get_if<txn::EndBranchRequest>(&what)) {
      const Status ended = database_->End(end->branch, end->commit);
      if (!ended.ok()) return ended;
      LogInfo(name_ + ": " + (end->commit ? "committed " : "rolled back ") + end->branch.name->transaction +
              ", whose program had left it");
      return std::monostate();
    }
    Check();
    const Result<std::vector<txn::Prepared>> prepared = database_->ListPrepared();
    if (!prepared.ok()) return prepared.status();
    return *prepared;
  }
  void Check() {
    if (dtx::MonotonicMs() < next_check_ms_) return;
    const Result<std::vector<std::string>> obstacles = database_->Obstacles();
    if (!obstacles.ok()) return;  // the list fails as well, and that is told
    next_check_ms_ = dtx::MonotonicMs() + kCheckMs;
    for (const std::string& obstacle : *obstacles) LogWarn(name_ + " cannot take part: " + obstacle);
    const std::lock_guard lock(mutex_);
    obstacle_ = obstacles->empty() ? "" : obstacles->front();
  }

  const std::string name_;
  const std::unique_ptr<Database> database_;
  Inbox& inbox_;
  std::uint64_t next_check_ms_ = 0;
  std::mutex mutex_;
  std::condition_variable any_;
  std::deque<txn::RecoveryRequest> requests_;
  std::string obstacle_;
  bool stopped_ = false;
  std::thread thread_;  // last: it uses the rest
};

// The place in the store that one recoverer has at a time, and in which its report stands.
class Place {
 public:
  Place(client::EtcdClient& store, const std::string& name) : store_(store), report_(txn::EncodeReport({name, {}})) {}
  ~Place() {
    if (lease_ == 0) return;
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(lease_);
    (void)store_.LeaseRevoke(request);
  }
  // Whether it is ours, for the next seconds at least.
  bool AcquireOrRenew() {
    if (dtx::MonotonicMs() < renewed_ms_ + kRenewMs && lease_ != 0) return held_;
    renewed_ms_ = dtx::MonotonicMs();
    if (lease_ != 0) {
      const auto renewed = store_.LeaseKeepAliveOnce(lease_);
      if (!renewed.ok() || renewed->ttl() <= 0) lease_ = 0;
      if (lease_ != 0 && held_) return true;
    }
    held_ = TryAcquire();
    return held_;
  }
  // Where nothing changes nothing is written.
  void PublishReport(const txn::Report& report) {
    std::string text = EncodeReport(report);
    if (!held_ || text == report_) return;
    report_ = std::move(text);
    const auto response = store_.Txn(PutIfOurs());
    if (!response.ok() || !response->succeeded()) held_ = false;
  }

 private:
  void Put(etcdserverpb::RequestOp* operation) const {
    etcdserverpb::PutRequest& put = *operation->mutable_request_put();
    put.set_key(std::string(txn::kReportKey));
    put.set_value(report_);
    put.set_lease(lease_);
  }
  etcdserverpb::TxnRequest PutIfOurs() const {
    etcdserverpb::TxnRequest request;
    etcdserverpb::Compare& ours = *request.add_compare();
    ours.set_key(std::string(txn::kReportKey));
    ours.set_target(etcdserverpb::Compare::LEASE);
    ours.set_lease(lease_);
    Put(request.add_success());
    return request;
  }
  bool TryAcquire() {
    if (lease_ == 0) {
      etcdserverpb::LeaseGrantRequest grant;
      grant.set_ttl(kPlaceSeconds);
      const auto granted = store_.LeaseGrant(grant);
      if (!granted.ok()) {
        LogIfChanged("the store does not answer: " + granted.status().message());
        return false;
      }
      lease_ = granted->id();
    }
    etcdserverpb::TxnRequest request;
    etcdserverpb::Compare& absent = *request.add_compare();
    absent.set_key(std::string(txn::kReportKey));
    absent.set_target(etcdserverpb::Compare::VERSION);
    Put(request.add_success());
    // After a lost answer it may be ours already, and nobody else gets it while we renew its lease.
    *request.add_failure()->mutable_request_txn() = PutIfOurs();
    const auto response = store_.Txn(request);
    if (!response.ok()) {
      LogIfChanged("the store refuses: " + response.status().message());
      return false;
    }
    const bool ours =
        response->succeeded() || (response->responses_size() == 1 && response->responses(0).response_txn().succeeded());
    LogIfChanged(ours ? "looking after transactions" : "another one looks after transactions");
    return ours;
  }
  void LogIfChanged(std::string what) {
    if (what == last_message_) return;
    LogInfo(what);
    last_message_ = std::move(what);
  }

  client::EtcdClient& store_;
  std::string report_;
  std::int64_t lease_ = 0;
  std::uint64_t renewed_ms_ = 0;
  bool held_ = false;
  std::string last_message_;
};

txn::RecoveryResponse ExecuteOnLedger(client::LedgerClient& ledger, const txn::Question& what, std::size_t page) {
  const auto to_answer = [](Result<std::vector<txn::Entry>> entries) {
    return entries.ok() ? txn::RecoveryResponse(*std::move(entries)) : txn::RecoveryResponse(entries.status());
  };
  if (std::holds_alternative<txn::ListOpenRequest>(what)) return to_answer(ledger.ReadUnfinished(static_cast<std::int64_t>(page)));
  if (const auto* oldest = std::get_if<txn::ListOldestRequest>(&what))
    return to_answer(ledger.Read(txn::AllEntries(oldest->after), static_cast<std::int64_t>(page)));
  if (const auto* known = std::get_if<txn::ReadEntriesRequest>(&what)) return to_answer(ledger.ReadAttempts(known->ids));
  if (const auto* expire = std::get_if<txn::ExpireEntryRequest>(&what)) {
    const auto decided = ledger.Decide({.id = expire->id,
                                        .attempt = expire->attempt,
                                        .wanted = txn::Outcome::kAbort,
                                        .why = "its limit was over",
                                        .now_ms = dtx::WallMs()});
    if (!decided.ok()) return decided.status();
    if (!decided->repeated) LogInfo("aborted " + expire->id + ": its limit was over");
    return decided->outcome;
  }
  std::vector<txn::StoreTransaction> writes;
  if (const auto* note = std::get_if<txn::RecordEndedRequest>(&what))
    writes.push_back(txn::NoteEnded(note->entry, dtx::WallMs()));
  if (const auto* close = std::get_if<txn::CloseEntryRequest>(&what)) writes.push_back(txn::Close(close->entry));
  if (const auto* forget = std::get_if<txn::ForgetEntriesRequest>(&what)) {
    // Where one of them has changed, the others are read again later.
    for (std::size_t i = 0; i < forget->entries.size(); ++i) {
      txn::StoreTransaction& all = i % kForgottenTogether == 0 ? writes.emplace_back() : writes.back();
      const txn::StoreTransaction one = txn::Forget(forget->entries[i]);
      all.guards.insert(all.guards.end(), one.guards.begin(), one.guards.end());
      all.writes.insert(all.writes.end(), one.writes.begin(), one.writes.end());
    }
  }
  for (const txn::StoreTransaction& write : writes) {
    if (const Result<bool> ran = ledger.Write(write); !ran.ok()) return ran.status();
  }
  return std::monostate();
}

// Says what a person has to see: once, and every minute what a database does not do.
class Reporter {
 public:
  void LogProblems(const std::map<std::string, txn::DatabaseReport>& reports) {
    std::set<std::string> now;
    for (const auto& [name, report] : reports) {
      if (!report.problem.empty()) now.insert(name + ": " + report.problem);
      if (!report.refusal.empty()) now.insert(name + " does not let go of a branch: " + report.refusal);
    }
    if (dtx::MonotonicMs() >= repeated_ms_ + kCheckMs) {
      repeated_ms_ = dtx::MonotonicMs();
      for (const std::string& line : now) logged_.erase(line);
    }
    for (const auto& [name, report] : reports) {
      for (const txn::Prepared& stray : report.strays) {
        now.insert(name + " holds " + stray.raw + " of a transaction that the store does not know (" +
                   stray.name->transaction +
                   "): was one of the two restored? End it there, or with `quorate dtx resolve`");
      }
      for (const std::string& id : report.missing) {
        std::string words = name;
        words.append(" held nothing of ").append(id);
        words.append(" when that was ended as a person had decided: it may not agree (`quorate dtx show ");
        now.insert(words.append(id).append("`)"));
      }
      if (!report.awaiting_operator.empty()) {
        now.insert(name + ": " + std::to_string(report.awaiting_operator.size()) +
                   " branches wait since the store was restored: look, then `quorate dtx resolve --restored`");
      }
    }
    for (const std::string& line : now) {
      if (!logged_.contains(line)) LogWarn(line);
    }
    logged_ = std::move(now);
  }

 private:
  std::set<std::string> logged_;
  std::uint64_t repeated_ms_ = 0;
};

}  // namespace

std::unique_ptr<Database> MakeDatabase(const DatabaseConfig& config) {
  return config.kind == "mariadb" ? MakeMariaDb(config) : MakePostgres(config);
}

void Recover(client::EtcdClient& store, const std::string& name, const std::vector<DatabaseConfig>& databases,
             const std::atomic<bool>& stop) {
  const txn::RecoveryOptions options;
  Inbox inbox;
  std::map<std::string, std::unique_ptr<Worker>> workers;
  std::vector<std::string> names;
  for (const DatabaseConfig& config : databases) {
    workers[config.name] = std::make_unique<Worker>(config, &inbox);
    names.push_back(config.name);
  }
  Place place(store, name);
  Reporter reporter;
  client::LedgerClient ledger(store);
  std::optional<txn::Recovery> recovery;
  std::uint64_t identified_ms = 0;
  std::uint64_t last_report_ms = 0;
  while (!stop) {
    if (!place.AcquireOrRenew()) {
      std::this_thread::sleep_for(milliseconds(500));
      continue;
    }
    if (!recovery || dtx::MonotonicMs() > identified_ms + options.interval_ms) {
      ledger.ForgetIdentity();
      const Result<txn::LedgerIdentity> identity = ledger.Identify();
      if (!identity.ok()) {
        LogWarn("the ledger cannot be read: " + identity.status().message());
        std::this_thread::sleep_for(std::chrono::seconds(1));
        continue;
      }
      if (!recovery) recovery.emplace(identity->service, identity->restored, names, options);
      recovery->SetRestored(identity->restored);
      identified_ms = dtx::MonotonicMs();
    }
    for (txn::RecoveryRequest& request : recovery->Next(dtx::MonotonicMs())) {
      const auto* list = std::get_if<txn::ListPreparedRequest>(&request.what);
      const auto* end = std::get_if<txn::EndBranchRequest>(&request.what);
      if (list == nullptr && end == nullptr) {
        inbox.Put({request.ticket, ExecuteOnLedger(ledger, request.what, options.page)});
      } else {
        workers.at(list != nullptr ? list->database : end->database)->Put(std::move(request));
      }
    }
    if (std::optional<Completion> completion = inbox.Pop(milliseconds(200))) {
      recovery->On(completion->ticket, completion->answer, dtx::MonotonicMs(), dtx::WallMs());
    }
    if (dtx::MonotonicMs() < last_report_ms + kReportIntervalMs) continue;
    last_report_ms = dtx::MonotonicMs();
    reporter.LogProblems(recovery->reports());
    txn::Report report = txn::MakeReport(name, recovery->reports());
    for (txn::DatabaseLine& line : report.databases) {
      if (line.problem.empty()) line.problem = workers.at(line.name)->obstacle();
    }
    place.PublishReport(report);
  }
}

}  // namespace quorate::drivers
