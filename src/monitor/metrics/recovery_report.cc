#include "monitor/metrics/recovery_report.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "env/posix/posix_clock.h"
#include "txn/sql/ledger.h"
#include "txn/sql/names.h"
#include "txn/sql/recovery_setup.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kRecoveryTakeoverMs = 30'000;  // Another member takes over well within this time.
constexpr std::size_t kKeysSkippedMax = 10'000;        // Deleted keys remain until the next compaction.
constexpr std::size_t kLedgerKeysPerPoll = 1'000;
constexpr std::size_t kReportedDatabasesMax = 32;  // Clients choose the names.
constexpr std::int64_t kRecoveryKeysMax = 1'000;   // Clients can write them.
constexpr std::int64_t kOldestKeysRead = 100;
constexpr std::size_t kProblemBytesShown = 400;  // A space's clients can write its report.

using StoredValues = std::vector<txn::StoredValue>;

// `done` is not called if the read fails.
void ReadLedgerKeys(coord::Machine& machine, const txn::KeyRange& range, std::int64_t limit,
                    std::function<void(const StoredValues&)> done) {
  machine.ReadRange(coord::ServerIdentity(), {.key = range.first, .end = range.end, .limit = limit},
                    [done = std::move(done)](const Result<coord::Answer>& read) {
                      if (!read.ok()) return;
                      const auto& kvs = std::get<coord::RangeAnswer>(read->body).range.kvs;
                      StoredValues found;
                      found.reserve(kvs.size());
                      for (const auto& kv : kvs) {
                        found.push_back({kv.key.ToString(), kv.value.ToString(), kv.create_revision, kv.mod_revision});
                      }
                      done(found);
                    });
}

// Produces a substitute report while no recovery is running. It names the databases of the ledger's transactions,
// because nothing will end their branches. The store cannot see those branches, so each one counts as prepared.
class UnrecoveredTxnFinder : public std::enable_shared_from_this<UnrecoveredTxnFinder> {
 public:
  using Done = std::function<void(std::string_view report)>;
  explicit UnrecoveredTxnFinder(coord::Machine& machine) : machine_(machine) {}

  // Passes on the report of a running recovery. Otherwise it reads one more page of the ledger, which may be large.
  void Poll(const txn::RecoverySetup& setup, const Done& done) {
    if (!setup.report().empty()) {
      running_ms_ = env::MonotonicMs();
      done(setup.report());
      return;
    }

    const txn::KeyRange all = txn::AllEntriesRange({});
    const std::string first = std::max(all.first, cursor_);
    const std::string stop = machine_.StopOf({.key = first, .end = all.end}, kLedgerKeysPerPoll, UINT64_MAX);
    ReadLedgerKeys(machine_, {first, stop.empty() ? all.end : stop}, 0,
                   [self = shared_from_this(), cursor = cursor_, stop, setup, done](const StoredValues& page) {
                     if (cursor == self->cursor_) self->CountPage(page, stop, setup);  // Two polls may overlap.
                     done(self->MakeReport(setup));
                   });
  }

 private:
  using BranchCounts = std::map<std::string, std::uint64_t>;  // By database.

  void CountPage(const StoredValues& page, const std::string& stop, const txn::RecoverySetup& setup) {
    for (const txn::Entry& entry : txn::ParseEntries(page)) {
      for (const std::string& name : entry.databases) {
        const bool fits = current_pass_.contains(name) || current_pass_.size() < kReportedDatabasesMax;
        if (fits && txn::IsDatabaseName(name) && !setup.IsLeftToCallers(name)) ++current_pass_[name];
      }
    }
    cursor_ = stop;
    if (stop.empty()) last_pass_ = std::exchange(current_pass_, {});
  }

  std::string MakeReport(const txn::RecoverySetup& setup) const {
    BranchCounts counts = last_pass_;
    for (const auto& [name, count] : current_pass_) counts[name] = std::max(counts[name], count);

    const bool takeover_is_due = env::MonotonicMs() <= running_ms_ + kRecoveryTakeoverMs;
    txn::RecoveryReport report;
    for (const auto& [name, count] : counts) {
      if (setup.HasRecovery(name) && takeover_is_due) continue;
      const std::string problem =
          absl::StrCat("no recovery is running", setup.HasRecovery(name) ? "" : ", and none was ever set up",
                       ", so a program that dies can leave half a commit; start the members with --databases");
      report.databases.push_back({.name = name, .prepared = count, .problem = problem});
    }
    return txn::EncodeReport(report);
  }

  coord::Machine& machine_;
  std::uint64_t running_ms_ = env::MonotonicMs();  // When a recovery was last seen, or else when this member started.
  std::string cursor_;                             // The key at which the next page begins; empty for the first page.
  BranchCounts current_pass_;
  BranchCounts last_pass_;
};

}  // namespace

void FindRecoveryProblem(coord::Machine& machine, const std::string& space,
                         std::function<void(std::string problem)> done) {
  const auto examine = [done, space](const txn::RecoverySetup& setup, const StoredValues& oldest) {
    for (txn::Entry& entry : txn::ParseEntries(oldest)) {
      std::erase_if(entry.databases, [&setup](const std::string& name) { return setup.IsLeftToCallers(name); });
      if (entry.databases.empty()) continue;
      done(absl::StrCat(entry.databases.front(), ": the space ", space,
                        " has transactions with it, but no recovery; start the members with --databases, "
                        "or run quorate dtx recover --space ",
                        space, " --databases FILE. For a copy of a space, see docs/guide/transactions.md instead"));
      return;
    }
    done({});
  };
  ReadLedgerKeys(
      machine, txn::RecoverySetup::Range(), kRecoveryKeysMax,
      [&machine, space, examine, done = std::move(done)](const StoredValues& recovery_keys) {
        const txn::RecoverySetup setup(recovery_keys);
        if (!setup.report().empty()) {
          const std::vector<std::string> problems = txn::ParseReport(setup.report()).Problems();
          done(problems.empty() ? "" : problems.front().substr(0, kProblemBytesShown) + " (space " + space + ")");
          return;
        }
        const txn::KeyRange all = txn::AllEntriesRange({});
        const std::string stop = machine.StopOf({.key = all.first, .end = all.end}, kKeysSkippedMax, UINT64_MAX);
        ReadLedgerKeys(machine, {all.first, stop.empty() ? all.end : stop}, kOldestKeysRead,
                       std::bind_front(examine, setup));
      });
}

RecoveryReport::ReadFunction RecoveryReport::MakeLocalReader(coord::Machine& machine) {
  return [&machine, finder = std::make_shared<UnrecoveredTxnFinder>(machine)](const UnrecoveredTxnFinder::Done& done) {
    ReadLedgerKeys(
        machine, txn::RecoverySetup::Range(), kRecoveryKeysMax,
        [finder, done](const StoredValues& recovery_keys) { finder->Poll(txn::RecoverySetup(recovery_keys), done); });
  };
}

void RecoveryReport::ExpectRecovery(std::function<std::string()> drivers_problem) {
  drivers_problem_ = std::move(drivers_problem);
  reported_ms_ = env::MonotonicMs();
}

const txn::RecoveryReport& RecoveryReport::Refresh() {
  read_(lifetime_.Guard([this](std::string_view value) { last_report_ = txn::ParseReport(value); }));
  if (!last_report_.reporter.empty()) reported_ms_ = env::MonotonicMs();
  return last_report_;
}

std::string RecoveryReport::RecoveryProblem() const {
  if (!drivers_problem_) return {};
  if (std::string problem = drivers_problem_(); !problem.empty()) return problem;
  const bool absent = last_report_.reporter.empty() && env::MonotonicMs() > reported_ms_ + kRecoveryTakeoverMs;
  return absent ? "quorate-drivers runs, but no recovery has reported for 30 s" : "";
}

std::vector<std::string> RecoveryReport::DatabaseProblems() const {
  std::vector<std::string> problems = space_problems_ ? space_problems_() : std::vector<std::string>();
  std::ranges::move(last_report_.Problems(), std::back_inserter(problems));
  return problems;
}

double RecoveryReport::OldestPreparedAgeSeconds() {
  const std::uint64_t oldest = last_report_.oldest_ms();
  const std::uint64_t now = env::WallMs();
  return oldest == 0 || oldest >= now ? 0 : static_cast<double>(now - oldest) / 1e3;
}

void RecoveryReport::AddMetrics(Exposition* out) {
  const txn::RecoveryReport& report = Refresh();
  out->Gauge("quorate_transactions_recovery", "1 while a recovery process is running to resolve abandoned transactions",
             report.reporter.empty() ? 0 : 1);
  out->Gauge("quorate_transactions_oldest_in_doubt_seconds",
             "age of the oldest transaction that still has a prepared branch in a database; 0 if there is none",
             OldestPreparedAgeSeconds());
  out->Gauge("quorate_transactions_drivers_failing", "1 while --databases is set and quorate-drivers does not work",
             RecoveryProblem().empty() ? 0 : 1);
  out->Gauge(
      "quorate_transactions_database_problems",
      "databases that recovery cannot reach, cannot resolve a branch in, or does not know, or that wait for recovery",
      static_cast<double>(DatabaseProblems().size()));
  std::uint64_t unrecovered = 0;
  for (const txn::DatabaseSummary& line : report.databases) unrecovered += report.reporter.empty() ? line.prepared : 0;
  out->Gauge("quorate_transactions_unrecovered_branches",
             "branches in the ledger of `default` that may still be prepared, because no recovery is running",
             static_cast<double>(unrecovered));
  if (report.reporter.empty() || report.databases.empty()) return;
  const auto add_per_database = [&](std::string_view name, std::string_view help, const auto& value) {
    out->Head(name, help, "gauge");
    for (const txn::DatabaseSummary& line : report.databases) {
      out->Sample(name, "database=\"" + line.name + "\"", static_cast<double>(value(line)));
    }
  };
  add_per_database("quorate_transactions_prepared", "prepared branches in the database",
                   [](const txn::DatabaseSummary& line) { return line.prepared; });
  add_per_database("quorate_transactions_for_people",
                   "prepared branches that an operator must resolve, because the store or the database was restored",
                   [](const txn::DatabaseSummary& line) { return line.needs_operator; });
  add_per_database("quorate_transactions_missing",
                   "transactions that an operator decided and that had no branch in the database; its data may not "
                   "match the decision",
                   [](const txn::DatabaseSummary& line) { return line.missing; });
  add_per_database("quorate_transactions_trouble", "1 while a database does not answer, or refuses to resolve a branch",
                   [](const txn::DatabaseSummary& line) { return line.problem.empty() ? 0 : 1; });
}

}  // namespace quorate::server
