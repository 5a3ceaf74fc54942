#include "sql/drivers/recovery_runner.h"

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
#include "env/posix/posix_clock.h"
#include "txn/sql/recovery.h"
#include "txn/sql/report.h"

namespace quorate::drivers {
namespace {

using std::chrono::milliseconds;
constexpr std::int64_t kLockTtlSeconds = 15;
constexpr std::uint64_t kLockRenewIntervalMs = 4'000;
constexpr std::uint64_t kCheckIntervalMs = 60'000;  // Between configuration checks, and between repeated warnings.
constexpr std::uint64_t kReportIntervalMs = 1'000;  // Between updates of the report.
constexpr std::size_t kForgetBatchSize = 32;        // An entry has four keys, and etcd allows 128 operations per Txn.

struct Completion {
  std::uint64_t ticket = 0;
  txn::RecoveryResponse answer;
};

// Passes results from the database threads to the recovery loop. Thread-safe.
class CompletionQueue {
 public:
  void Push(Completion completion) {
    const std::lock_guard lock(mutex_);
    queue_.push_back(std::move(completion));
    condition_.notify_one();
  }
  std::optional<Completion> Pop(milliseconds timeout) {
    std::unique_lock lock(mutex_);
    condition_.wait_for(lock, timeout, [this] { return !queue_.empty(); });
    if (queue_.empty()) return std::nullopt;
    Completion completion = std::move(queue_.front());
    queue_.pop_front();
    return completion;
  }

 private:
  std::mutex mutex_;
  std::condition_variable condition_;
  std::deque<Completion> queue_;
};

// Runs the requests for one database, in order, on a dedicated thread.
class DatabaseWorker {
 public:
  DatabaseWorker(const DatabaseConfig& config, CompletionQueue* completions)
      : name_(config.name),
        database_(MakeDatabase(config)),
        completions_(*completions),
        thread_([this] { RunLoop(); }) {}
  ~DatabaseWorker() {
    {
      const std::lock_guard lock(mutex_);
      stopped_ = true;
      condition_.notify_one();
    }
    thread_.join();
  }
  void Enqueue(txn::RecoveryRequest request) {
    const std::lock_guard lock(mutex_);
    requests_.push_back(std::move(request));
    condition_.notify_one();
  }
  // Returns why the database cannot take part, or an empty string.
  std::string config_problem() {
    const std::lock_guard lock(mutex_);
    return config_problem_;
  }

 private:
  void RunLoop() {
    for (;;) {
      txn::RecoveryRequest request;
      {
        std::unique_lock lock(mutex_);
        condition_.wait(lock, [this] { return stopped_ || !requests_.empty(); });
        if (stopped_) return;
        request = std::move(requests_.front());
        requests_.pop_front();
      }
      completions_.Push({request.id, Execute(request.body)});
    }
  }
  txn::RecoveryResponse Execute(const txn::RecoveryRequestBody& operation) {
    if (const auto* end = std::get_if<txn::EndBranchRequest>(&operation)) {
      const Status status = database_->EndBranch(end->branch, end->commit);
      if (!status.ok()) return status;
      LogInfo(name_ + ": " + (end->commit ? "committed " : "rolled back ") + end->branch.name->transaction +
              ", which its client had abandoned");
      return std::monostate();
    }
    CheckConfigIfDue();
    ASSIGN_OR_RETURN(const std::vector<txn::PreparedBranch> prepared, database_->ListPrepared());
    return prepared;
  }
  void CheckConfigIfDue() {
    if (env::MonotonicMs() < next_check_ms_) return;
    const Result<std::vector<std::string>> problems = database_->FindConfigProblems();
    if (!problems.ok()) return;  // ListPrepared will fail too, and report the error.
    next_check_ms_ = env::MonotonicMs() + kCheckIntervalMs;
    for (const std::string& problem : *problems) LogWarn(name_ + " cannot take part in transactions: " + problem);
    const std::lock_guard lock(mutex_);
    config_problem_ = problems->empty() ? "" : problems->front();
  }

  const std::string name_;
  const std::unique_ptr<Database> database_;
  CompletionQueue& completions_;
  std::uint64_t next_check_ms_ = 0;
  std::mutex mutex_;
  std::condition_variable condition_;
  std::deque<txn::RecoveryRequest> requests_;
  std::string config_problem_;
  bool stopped_ = false;
  std::thread thread_;  // Declared last, because the thread uses the other members.
};

// RecoveryLock ensures that one recovery process is active at a time. The lock is the key txn::kReportKey, attached to
// the holder's lease. The key's value is the recovery report.
class RecoveryLock {
 public:
  RecoveryLock(client::EtcdClient& store, const std::string& name)
      : store_(store), report_(txn::EncodeReport({name, {}})) {}
  ~RecoveryLock() {
    if (lease_ == 0) return;
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(lease_);
    (void)store_.LeaseRevoke(request);
  }
  // Returns whether this process holds the lock. Contacts the store only if a renewal or a new attempt is due.
  bool AcquireOrRenew() {
    if (env::MonotonicMs() < last_renew_ms_ + kLockRenewIntervalMs && lease_ != 0) return held_;
    last_renew_ms_ = env::MonotonicMs();
    if (lease_ != 0) {
      const auto renewed = store_.LeaseKeepAliveOnce(lease_);
      if (!renewed.ok() || renewed->ttl() <= 0) lease_ = 0;
      if (lease_ != 0 && held_) return true;
    }
    held_ = TryAcquire();
    return held_;
  }
  // Writes the report if this process holds the lock and the report has changed.
  void PublishReport(const txn::RecoveryReport& report) {
    std::string text = EncodeReport(report);
    if (!held_ || text == report_) return;
    report_ = std::move(text);
    const auto response = store_.Txn(PutIfOwner());
    if (!response.ok() || !response->succeeded()) held_ = false;
  }

 private:
  void FillPut(etcdserverpb::RequestOp* operation) const {
    etcdserverpb::PutRequest& put = *operation->mutable_request_put();
    put.set_key(std::string(txn::kReportKey));
    put.set_value(report_);
    put.set_lease(lease_);
  }
  etcdserverpb::TxnRequest PutIfOwner() const {
    etcdserverpb::TxnRequest request;
    etcdserverpb::Compare& lease_matches = *request.add_compare();
    lease_matches.set_key(std::string(txn::kReportKey));
    lease_matches.set_target(etcdserverpb::Compare::LEASE);
    lease_matches.set_lease(lease_);
    FillPut(request.add_success());
    return request;
  }
  bool TryAcquire() {
    if (lease_ == 0) {
      etcdserverpb::LeaseGrantRequest grant;
      grant.set_ttl(kLockTtlSeconds);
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
    FillPut(request.add_success());
    // After a lost response, the key may already be attached to our lease. It would never expire, so reclaim it.
    *request.add_failure()->mutable_request_txn() = PutIfOwner();
    const auto response = store_.Txn(request);
    if (!response.ok()) {
      LogIfChanged("cannot acquire the recovery lock: " + response.status().message());
      return false;
    }
    const bool acquired =
        response->succeeded() || (response->responses_size() == 1 && response->responses(0).response_txn().succeeded());
    LogIfChanged(acquired ? "this process is now recovering transactions"
                          : "another process is recovering transactions");
    return acquired;
  }
  void LogIfChanged(std::string message) {
    if (message == last_message_) return;
    LogInfo(message);
    last_message_ = std::move(message);
  }

  client::EtcdClient& store_;
  std::string report_;
  std::int64_t lease_ = 0;
  std::uint64_t last_renew_ms_ = 0;
  bool held_ = false;
  std::string last_message_;
};

txn::RecoveryResponse ExecuteOnLedger(client::LedgerClient& ledger, const txn::RecoveryRequestBody& operation,
                                      std::size_t page_size) {
  const auto to_answer = [](Result<std::vector<txn::Entry>> entries) {
    return entries.ok() ? txn::RecoveryResponse(*std::move(entries)) : txn::RecoveryResponse(entries.status());
  };
  if (std::holds_alternative<txn::ListOpenRequest>(operation))
    return to_answer(ledger.ReadUnfinished(static_cast<std::int64_t>(page_size)));
  if (const auto* oldest = std::get_if<txn::ListOldestRequest>(&operation))
    return to_answer(ledger.Read(txn::AllEntriesRange(oldest->after), static_cast<std::int64_t>(page_size)));
  if (const auto* by_id = std::get_if<txn::ReadEntriesRequest>(&operation))
    return to_answer(ledger.ReadAttempts(by_id->ids));
  if (const auto* expire = std::get_if<txn::ExpireEntryRequest>(&operation)) {
    const auto decided = ledger.Decide({.id = expire->id,
                                        .attempt = expire->attempt,
                                        .requested = txn::Outcome::kAbort,
                                        .reason = "its limit was over",
                                        .now_ms = env::WallMs()});
    if (!decided.ok()) return decided.status();
    if (!decided->repeated) LogInfo("aborted " + expire->id + ": its time limit has passed");
    return decided->outcome;
  }
  std::vector<txn::StoreTransaction> writes;
  if (const auto* note = std::get_if<txn::RecordEndedRequest>(&operation))
    writes.push_back(txn::RecordEnded(note->entry, env::WallMs()));
  if (const auto* close = std::get_if<txn::CloseEntryRequest>(&operation))
    writes.push_back(txn::CloseEntry(close->entry));
  if (const auto* forget = std::get_if<txn::ForgetEntriesRequest>(&operation)) {
    // If one entry has changed, its whole batch fails. A later pass reads those entries again.
    for (std::size_t i = 0; i < forget->entries.size(); ++i) {
      txn::StoreTransaction& batch = i % kForgetBatchSize == 0 ? writes.emplace_back() : writes.back();
      const txn::StoreTransaction forget_txn = txn::ForgetEntry(forget->entries[i]);
      batch.conditions.insert(batch.conditions.end(), forget_txn.conditions.begin(), forget_txn.conditions.end());
      batch.writes.insert(batch.writes.end(), forget_txn.writes.begin(), forget_txn.writes.end());
    }
  }
  for (const txn::StoreTransaction& write : writes) {
    if (const Result<bool> result = ledger.Write(write); !result.ok()) return result.status();
  }
  return std::monostate();
}

// Logs the problems that need an operator. Each is logged once, except that database errors repeat every minute.
class ProblemLogger {
 public:
  void LogProblems(const std::map<std::string, txn::DatabaseReport>& reports) {
    std::set<std::string> problems;
    for (const auto& [name, report] : reports) {
      if (!report.problem.empty()) problems.insert(name + ": " + report.problem);
      if (!report.refusal.empty())
        problems.insert(name + " refuses to commit or roll back a branch: " + report.refusal);
    }
    if (env::MonotonicMs() >= last_repeat_ms_ + kCheckIntervalMs) {
      last_repeat_ms_ = env::MonotonicMs();
      for (const std::string& line : problems) logged_.erase(line);
    }
    for (const auto& [name, report] : reports) {
      for (const txn::PreparedBranch& stray : report.unknown_branches) {
        problems.insert(name + " holds " + stray.raw_name + " of a transaction that the store does not know (" +
                        stray.name->transaction +
                        "): was the database or the store restored? Commit or roll back the branch in the database, or "
                        "use `quorate dtx resolve`");
      }
      for (const std::string& id : report.missing) {
        std::string message = name;
        message.append(" had no prepared branch of ").append(id);
        message.append(
            " when the operator's decision was carried out: its data may not match that decision (`quorate dtx show ");
        problems.insert(message.append(id).append("`)"));
      }
      if (!report.awaiting_operator.empty()) {
        problems.insert(name + ": " + std::to_string(report.awaiting_operator.size()) +
                        " branches are waiting for an operator because the store was restored: check them, then run "
                        "`quorate dtx resolve --restored`");
      }
    }
    for (const std::string& line : problems) {
      if (!logged_.contains(line)) LogWarn(line);
    }
    logged_ = std::move(problems);
  }

 private:
  std::set<std::string> logged_;
  std::uint64_t last_repeat_ms_ = 0;
};

}  // namespace

std::unique_ptr<Database> MakeDatabase(const DatabaseConfig& config) {
  return config.kind == "mariadb" ? MakeMariaDb(config) : MakePostgres(config);
}

void RunRecovery(client::EtcdClient& store, const std::string& name, const std::vector<DatabaseConfig>& databases,
                 const std::atomic<bool>& stop) {
  const txn::RecoveryOptions options;
  CompletionQueue completions;
  std::map<std::string, std::unique_ptr<DatabaseWorker>> workers;
  std::vector<std::string> names;
  for (const DatabaseConfig& config : databases) {
    workers[config.name] = std::make_unique<DatabaseWorker>(config, &completions);
    names.push_back(config.name);
  }
  RecoveryLock recovery_lock(store, name);
  ProblemLogger problem_logger;
  client::LedgerClient ledger(store);
  std::optional<txn::Recovery> recovery;
  std::uint64_t last_identify_ms = 0;
  std::uint64_t last_report_ms = 0;
  while (!stop) {
    if (!recovery_lock.AcquireOrRenew()) {
      std::this_thread::sleep_for(milliseconds(500));
      continue;
    }
    if (!recovery || env::MonotonicMs() > last_identify_ms + options.interval_ms) {
      ledger.InvalidateIdentity();
      const Result<txn::LedgerIdentity> identity = ledger.Identify();
      if (!identity.ok()) {
        LogWarn("the ledger cannot be read: " + identity.status().message());
        std::this_thread::sleep_for(std::chrono::seconds(1));
        continue;
      }
      if (!recovery) recovery.emplace(identity->service, identity->restore_revision, names, options);
      recovery->SetRestoreRevision(identity->restore_revision);
      last_identify_ms = env::MonotonicMs();
    }
    for (txn::RecoveryRequest& request : recovery->TakeRequests(env::MonotonicMs())) {
      const auto* list = std::get_if<txn::ListPreparedRequest>(&request.body);
      const auto* end = std::get_if<txn::EndBranchRequest>(&request.body);
      if (list == nullptr && end == nullptr) {
        completions.Push({request.id, ExecuteOnLedger(ledger, request.body, options.page_size)});
      } else {
        workers.at(list != nullptr ? list->database : end->database)->Enqueue(std::move(request));
      }
    }
    if (std::optional<Completion> completion = completions.Pop(milliseconds(200))) {
      recovery->OnResponse(completion->ticket, completion->answer, env::MonotonicMs(), env::WallMs());
    }
    if (env::MonotonicMs() < last_report_ms + kReportIntervalMs) continue;
    last_report_ms = env::MonotonicMs();
    problem_logger.LogProblems(recovery->reports());
    txn::RecoveryReport report = txn::MakeReport(name, recovery->reports());
    for (txn::DatabaseSummary& line : report.databases) {
      if (line.problem.empty()) line.problem = workers.at(line.name)->config_problem();
    }
    recovery_lock.PublishReport(report);
  }
}

}  // namespace quorate::drivers
