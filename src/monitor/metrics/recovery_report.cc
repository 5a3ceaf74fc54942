#include "monitor/metrics/recovery_report.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "env/posix/posix_clock.h"
#include "txn/sql/ledger.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kRecoveryTakeoverMs = 30'000;  // Another member takes over well within this time.
constexpr std::size_t kOpenKeysPerPoll = 10'000;
constexpr std::int64_t kOldestKeysRead = 100;
constexpr std::size_t kProblemBytesShown = 400;  // A space's clients can write its report.

using StoredValues = std::vector<txn::StoredValue>;

// `done` is not called if the read fails.
void ReadLedgerKeys(coord::Machine& machine, const txn::KeyRange& range, std::int64_t limit,
                    std::function<void(const StoredValues&)> done) {
  machine.ReadRange(coord::ServerIdentity(), {.key = range.first, .end = range.end, .limit = limit},
                    [done = std::move(done)](const Result<coord::RangeResponse>& read) {
                      if (!read.ok()) return;
                      StoredValues found;
                      found.reserve(read->kvs.size());
                      for (const auto& kv : read->kvs) {
                        found.push_back({kv.key.ToString(), kv.value.ToString(), kv.create_revision, kv.mod_revision});
                      }
                      done(found);
                    });
}

// Produces a substitute report while no recovery is running. It tracks one open transaction at a time. Once that
// transaction has exceeded its time limit, the report names its databases, because nothing will end its branches.
class AbandonedTxnFinder : public std::enable_shared_from_this<AbandonedTxnFinder> {
 public:
  using Done = std::function<void(std::string_view report)>;
  explicit AbandonedTxnFinder(coord::Machine& machine) : machine_(machine) {}

  // Every finished transaction leaves a deleted key until the next compaction, so one call reads only one page.
  void Poll(const Done& done) {
    const txn::KeyRange open_range = txn::OpenEntriesRange({});
    const std::string first = std::max(open_range.first, cursor_);
    const std::string stop = machine_.StopOf({.key = first, .end = open_range.end}, kOpenKeysPerPoll, UINT64_MAX);
    ReadLedgerKeys(machine_, {first, stop.empty() ? open_range.end : stop}, 1,
                   [self = shared_from_this(), stop, done](const StoredValues& open) {
                     if (!open.empty()) return self->Examine(open, done);
                     self->cursor_ = stop;
                     done({});
                   });
  }

 private:
  void Examine(const StoredValues& open, const Done& done) {
    cursor_ = open[0].key;
    if (std::exchange(tracked_key_, cursor_) != cursor_) first_seen_ms_ = env::MonotonicMs();
    const auto names = txn::ParseOpenKeys(open);
    if (names.empty()) return Skip(done);
    ReadLedgerKeys(machine_, txn::EntryRangeOf(names[0].first), 0,
                   [self = shared_from_this(), done](const StoredValues& found) {
                     const std::vector<txn::Entry> attempts = txn::ParseEntries(found);
                     attempts.empty() ? self->Skip(done) : done(self->MakeReport(attempts.back()));
                   });
  }

  void Skip(const Done& done) {
    cursor_.push_back('\0');
    done({});
  }

  std::string MakeReport(const txn::Entry& entry) const {
    if (entry.begin_ms + (env::MonotonicMs() - first_seen_ms_) <= entry.deadline_ms) return {};
    const std::string problem = "no recovery is running, and transaction " + entry.id +
                                " is past its limit; start the members with --databases";
    txn::RecoveryReport report;
    for (const std::string& name : entry.databases) report.databases.push_back({.name = name, .problem = problem});
    return txn::EncodeReport(report);
  }

  coord::Machine& machine_;
  std::string cursor_;       // The key at which the next page begins; empty for the first page.
  std::string tracked_key_;  // The key of the open transaction that was first seen at first_seen_ms_.
  std::uint64_t first_seen_ms_ = 0;
};

}  // namespace

void FindRecoveryProblem(coord::Machine& machine, const std::string& space,
                         std::function<void(std::string problem)> done) {
  const auto examine = [done, space](const StoredValues& oldest) {
    for (const txn::Entry& entry : txn::ParseEntries(oldest)) {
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
      machine, {std::string(txn::kReportKey), {}}, 1,
      [&machine, space, examine, done = std::move(done)](const StoredValues& report) {
        if (!report.empty()) {
          const std::vector<std::string> problems = txn::ParseReport(report[0].value).Problems();
          done(problems.empty() ? "" : problems.front().substr(0, kProblemBytesShown) + " (space " + space + ")");
          return;
        }
        const txn::KeyRange all = txn::AllEntriesRange({});
        const std::string stop = machine.StopOf({.key = all.first, .end = all.end}, kOpenKeysPerPoll, UINT64_MAX);
        ReadLedgerKeys(machine, {all.first, stop.empty() ? all.end : stop}, kOldestKeysRead, examine);
      });
}

RecoveryReport::ReadFunction RecoveryReport::MakeLocalReader(coord::Machine& machine) {
  return [&machine, finder = std::make_shared<AbandonedTxnFinder>(machine)](const AbandonedTxnFinder::Done& done) {
    ReadLedgerKeys(machine, {std::string(txn::kReportKey), {}}, 1, [finder, done](const StoredValues& report) {
      report.empty() ? finder->Poll(done) : done(report[0].value);
    });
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
