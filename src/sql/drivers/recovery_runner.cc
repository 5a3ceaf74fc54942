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
#include "client/retry.h"
#include "env/posix/posix_clock.h"
#include "sql/drivers/space_recoveries.h"
#include "txn/sql/recovery.h"
#include "txn/sql/recovery_setup.h"
#include "txn/sql/report.h"

namespace quorate::drivers {
namespace {

using std::chrono::milliseconds;
constexpr std::int64_t kLockTtlSeconds = 15;
constexpr std::uint64_t kLockRenewIntervalMs = 4'000;
constexpr std::uint64_t kCheckIntervalMs = 60'000;  // Between configuration checks, and between repeated warnings.
constexpr std::uint64_t kReportIntervalMs = 1'000;  // Between updates of the report.
constexpr std::size_t kForgetBatchSize = 32;        // An entry has four keys, and etcd allows 128 operations per Txn.

constexpr char kForAllSpaces[] = " for all spaces";  // Ends the name under which a member recovers a space.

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
  explicit DatabaseWorker(const DatabaseConfig& config)
      : name_(config.name), database_(MakeDatabase(config)), thread_([this] { RunLoop(); }) {}
  ~DatabaseWorker() {
    {
      const std::lock_guard lock(mutex_);
      stopped_ = true;
      condition_.notify_one();
    }
    thread_.join();
  }
  void Enqueue(txn::RecoveryRequest request, std::shared_ptr<CompletionQueue> completions) {
    const std::lock_guard lock(mutex_);
    requests_.push_back({std::move(request), std::move(completions)});
    condition_.notify_one();
  }
  std::vector<txn::PreparedBranch> last_listing() {
    const std::lock_guard lock(mutex_);
    return last_listing_;
  }
  // Returns why the database cannot take part, or an empty string.
  std::string config_problem() {
    const std::lock_guard lock(mutex_);
    return config_problem_;
  }

 private:
  struct Job {
    txn::RecoveryRequest request;
    std::shared_ptr<CompletionQueue> completions;
  };

  void RunLoop() {
    for (;;) {
      Job job;
      {
        std::unique_lock lock(mutex_);
        condition_.wait(lock, [this] { return stopped_ || !requests_.empty(); });
        if (stopped_) return;
        job = std::move(requests_.front());
        requests_.pop_front();
      }
      job.completions->Push({job.request.id, Execute(job.request.body)});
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
    const std::lock_guard lock(mutex_);
    last_listing_ = prepared;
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
  std::uint64_t next_check_ms_ = 0;
  std::mutex mutex_;
  std::condition_variable condition_;
  std::deque<Job> requests_;
  std::string config_problem_;
  std::vector<txn::PreparedBranch> last_listing_;
  bool stopped_ = false;
  std::thread thread_;  // Declared last, because the thread uses the other members.
};

// RecoveryLock ensures that one recovery process is active at a time. The lock is the key txn::kReportKey, attached to
// the holder's lease. The key's value is the recovery report.
class RecoveryLock {
 public:
  RecoveryLock(client::EtcdClient& store, const std::string& name, std::string log_prefix)
      : store_(store), log_prefix_(std::move(log_prefix)), report_(txn::EncodeReport({name, {}})) {}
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
    if (!acquired) RecordOwnRecovery();
    return acquired;
  }
  // If a member and an operator's process want the same space, the operator's wins from then on. It may have other
  // databases under the same names. Either side records that, because the other may be an older build.
  void RecordOwnRecovery() {
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(txn::kReportKey));
    const auto holder = store_.Range(request);
    const auto is_member = [](const std::string& report) {
      return txn::ParseReport(report).reporter.ends_with(kForAllSpaces);
    };
    if (!holder.ok() || holder->kvs().empty() || is_member(holder->kvs(0).value()) == is_member(report_)) return;
    etcdserverpb::PutRequest put;
    put.set_key(std::string(txn::kOwnRecoveryKey));
    (void)store_.Put(put);  // After a failure, the next attempt to take the lock repeats this.
  }
  void LogIfChanged(std::string message) {
    if (message == last_message_) return;
    LogInfo(log_prefix_ + message);
    last_message_ = std::move(message);
  }

  client::EtcdClient& store_;
  const std::string log_prefix_;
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
  void LogProblems(const std::string& prefix, const std::map<std::string, txn::DatabaseReport>& reports) {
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
                        "use `quorate dtx resolve ID commit|abort --why REASON`");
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
      if (!logged_.contains(line)) LogWarn(prefix + line);
    }
    logged_ = std::move(problems);
  }

 private:
  std::set<std::string> logged_;
  std::uint64_t last_repeat_ms_ = 0;
};

// SetupRecorder tells clients which databases this recovery knows (txn/sql/recovery_setup.h).
class SetupRecorder {
 public:
  SetupRecorder(client::LedgerClient& ledger, std::vector<std::string> databases)
      : store_(ledger.Hooks()), databases_(std::move(databases)) {}

  // Call this regularly, because an operator may delete the ledger's keys.
  void RecordIfDue() {
    if (env::MonotonicMs() < due_ms_) return;
    const Result<txn::RecoverySetup> found = txn::RecordRecovery(txn::kRecoveredPrefix, databases_, store_);
    if (found.ok()) setup_ = *found;
    due_ms_ = env::MonotonicMs() + (found.ok() ? txn::RecoveryOptions().interval_ms : kReportIntervalMs);
  }

  // A database that this recovery lacks is no problem if its callers recover by themselves.
  std::map<std::string, txn::DatabaseReport> WithoutCallersDatabases(
      std::map<std::string, txn::DatabaseReport> reports) const {
    std::erase_if(reports, [this](const auto& report) { return setup_.IsLeftToCallers(report.first); });
    return reports;
  }

 private:
  const txn::LedgerHooks store_;
  const std::vector<std::string> databases_;
  txn::RecoverySetup setup_;
  std::uint64_t due_ms_ = 0;
};

using DatabaseWorkers = std::map<std::string, std::unique_ptr<DatabaseWorker>>;

// The ids of the ledgers of all spaces. Thread-safe.
class KnownLedgers {
 public:
  void Set(std::set<std::string> ids) {
    const std::lock_guard lock(mutex_);
    ids_ = std::move(ids);
  }
  bool IsMissing(const std::string& id) {
    const std::lock_guard lock(mutex_);
    return !ids_.empty() && !ids_.contains(id);
  }

 private:
  std::mutex mutex_;
  std::set<std::string> ids_;  // Empty until the spaces have been searched.
};

struct LedgerRun {
  std::string log_prefix;
  std::atomic<bool> holds_lock = false;
  KnownLedgers ledgers = {};
};

// Returns true if a member must leave the space alone, or cannot find that out.
bool HasOwnRecovery(client::EtcdClient& store) {
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(txn::kOwnRecoveryKey));
  const auto response = store.Range(request);
  return !response.ok() || !response->kvs().empty();
}

// A restore can lose a space's whole ledger. Such a branch looks like one of another cluster, so it is only reported.
void AddBranchesOfLostLedgers(const DatabaseWorkers& workers, KnownLedgers& ledgers, txn::RecoveryReport* report) {
  for (const auto& [database, worker] : workers) {
    for (const txn::PreparedBranch& branch : worker->last_listing()) {
      if (branch.name && ledgers.IsMissing(branch.name->service) && report->unknown.size() < txn::kUnknownBranchesMax)
        report->unknown.push_back({branch.name->transaction, branch.name->attempt, database, branch.name->service});
    }
  }
}

// Recovers the transactions of one space until `stop` becomes true.
void RecoverLedger(client::EtcdClient& store, const std::string& name, const DatabaseWorkers& workers,
                   const std::atomic<bool>& stop, LedgerRun* run) {
  const txn::RecoveryOptions options;
  const auto completions = std::make_shared<CompletionQueue>();
  std::vector<std::string> names;
  for (const auto& [database, worker] : workers) names.push_back(database);
  bool was_restored = false;
  std::uint64_t next_owner_check_ms = 0;
  RecoveryLock recovery_lock(store, name, run->log_prefix);
  ProblemLogger problem_logger;
  client::LedgerClient ledger(store);
  SetupRecorder recorder(ledger, names);
  std::optional<txn::Recovery> recovery;
  std::uint64_t last_identify_ms = 0;
  std::uint64_t last_report_ms = 0;
  const auto is_stopped = [&stop] { return stop.load(); };
  while (!stop) {
    if (name.ends_with(kForAllSpaces) && env::MonotonicMs() >= next_owner_check_ms) {
      if (HasOwnRecovery(store)) return;
      next_owner_check_ms = env::MonotonicMs() + kLockRenewIntervalMs;
    }
    recorder.RecordIfDue();
    run->holds_lock = recovery_lock.AcquireOrRenew();
    if (!run->holds_lock) {
      client::SleepUnless(is_stopped, milliseconds(500));
      continue;
    }
    if (!recovery || env::MonotonicMs() > last_identify_ms + options.interval_ms) {
      ledger.InvalidateIdentity();
      const Result<txn::LedgerIdentity> identity = ledger.Identify();
      if (!identity.ok()) {
        LogWarn(run->log_prefix + "the ledger cannot be read: " + identity.status().message());
        client::SleepUnless(is_stopped, std::chrono::seconds(1));
        continue;
      }
      if (!recovery) recovery.emplace(identity->service, identity->restore_revision, names, options);
      recovery->SetRestoreRevision(identity->restore_revision);
      was_restored = identity->restore_revision != 0;
      last_identify_ms = env::MonotonicMs();
    }
    for (txn::RecoveryRequest& request : recovery->TakeRequests(env::MonotonicMs())) {
      const auto* list = std::get_if<txn::ListPreparedRequest>(&request.body);
      const auto* end = std::get_if<txn::EndBranchRequest>(&request.body);
      if (list == nullptr && end == nullptr) {
        completions->Push({request.id, ExecuteOnLedger(ledger, request.body, options.page_size)});
      } else {
        workers.at(list != nullptr ? list->database : end->database)->Enqueue(std::move(request), completions);
      }
    }
    if (std::optional<Completion> completion = completions->Pop(milliseconds(200))) {
      recovery->OnResponse(completion->ticket, completion->answer, env::MonotonicMs(), env::WallMs());
    }
    if (env::MonotonicMs() < last_report_ms + kReportIntervalMs) continue;
    last_report_ms = env::MonotonicMs();
    const std::map<std::string, txn::DatabaseReport> reports = recorder.WithoutCallersDatabases(recovery->reports());
    problem_logger.LogProblems(run->log_prefix, reports);
    txn::RecoveryReport report = txn::MakeReport(name, reports);
    for (txn::DatabaseSummary& line : report.databases) {
      if (line.problem.empty()) line.problem = workers.at(line.name)->config_problem();
    }
    if (was_restored) AddBranchesOfLostLedgers(workers, run->ledgers, &report);
    recovery_lock.PublishReport(report);
  }
}

}  // namespace

std::unique_ptr<Database> MakeDatabase(const DatabaseConfig& config) {
  return config.kind == "mariadb" ? MakeMariaDb(config) : MakePostgres(config);
}

void RunRecovery(const client::StoreAccess& store, const std::string& name,
                 const std::vector<DatabaseConfig>& databases, bool all_spaces, const std::atomic<bool>& stop) {
  DatabaseWorkers workers;
  for (const DatabaseConfig& config : databases) workers[config.name] = std::make_unique<DatabaseWorker>(config);
  const auto recover_space = [&](const std::string& space, client::EtcdClient& client, const std::atomic<bool>& end) {
    LedgerRun space_run{.log_prefix = "--space " + space + ": "};
    RecoverLedger(client, name + kForAllSpaces, workers, end, &space_run);
  };
  LedgerRun run;
  std::jthread spaces;
  if (all_spaces)
    spaces = std::jthread([&] {
      RecoverSpaces(store, recover_space, std::bind_front(&KnownLedgers::Set, &run.ledgers), run.holds_lock, stop);
    });
  client::EtcdClient client(store.endpoints, store.options);
  RecoverLedger(client, name, workers, stop, &run);
}

}  // namespace quorate::drivers
