#include "server/databases/recovery_report.h"

#include <string>

#include "dtx/host.h"
#include "txn/ledger.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kRecoveryTakeoverMs = 30'000;  // another member takes over well within this time

// `done` is not called if the read fails.
void ReadLedgerKeys(coord::Machine& machine, const txn::KeyRange& range, std::int64_t limit,
                    std::function<void(const std::vector<txn::StoredValue>&)> done) {
  machine.ReadRange(coord::ServerIdentity(), {.key = range.first, .end = range.end, .limit = limit},
                    [done = std::move(done)](const Result<coord::RangeResponse>& read) {
                      if (!read.ok()) return;
                      std::vector<txn::StoredValue> found;
                      found.reserve(read->kvs.size());
                      for (const auto& kv : read->kvs) {
                        found.push_back({kv.key.ToString(), kv.value.ToString(), kv.create_revision, kv.mod_revision});
                      }
                      done(found);
                    });
}

// Stands in for the report while no recovery runs: nobody will end the branches of an open transaction past its limit.
std::string ReportAbandoned(const std::vector<txn::Entry>& attempts) {
  if (attempts.empty()) return {};
  const txn::Entry& last = attempts.back();
  if (last.outcome != txn::Outcome::kOpen || dtx::WallMs() <= last.limit_ms) return {};
  txn::Report report;
  for (const std::string& database : last.databases) {
    report.databases.push_back(
        {.name = database, .trouble = "no recovery is running, and transaction " + last.id + " is past its limit"});
  }
  return txn::EncodeReport(report);
}

}  // namespace

RecoveryReport::Read RecoveryReport::From(coord::Machine& machine) {
  using Found = std::vector<txn::StoredValue>;
  return [&machine](const std::function<void(std::string_view)>& done) {
    ReadLedgerKeys(machine, {std::string(txn::kReportKey), {}}, 1, [&machine, done](const Found& report) {
      if (!report.empty()) return done(report[0].value);
      // Generated ids begin with their time, so the first open transaction is the oldest.
      ReadLedgerKeys(machine, txn::OpenEntries({}), 1, [&machine, done](const Found& first) {
        const auto open = txn::ParseOpen(first);
        if (open.empty()) return done({});
        ReadLedgerKeys(machine, txn::EntriesOf(open[0].first), 0,
                       [done](const Found& found) { done(ReportAbandoned(txn::ParseEntries(found))); });
      });
    });
  };
}

void RecoveryReport::ExpectRecovery(std::function<std::string()> drivers_problem) {
  drivers_problem_ = std::move(drivers_problem);
  reported_ms_ = dtx::MonotonicMs();
}

const txn::Report& RecoveryReport::Look() {
  read_([this, alive = std::weak_ptr<const bool>(alive_)](std::string_view value) {
    if (!alive.expired()) last_ = txn::ParseReport(value);
  });
  if (!last_.by.empty()) reported_ms_ = dtx::MonotonicMs();
  return last_;
}

std::string RecoveryReport::RecoveryProblem() const {
  if (!drivers_problem_) return {};
  if (std::string problem = drivers_problem_(); !problem.empty()) return problem;
  const bool absent = last_.by.empty() && dtx::MonotonicMs() > reported_ms_ + kRecoveryTakeoverMs;
  return absent ? "quorate-drivers runs, but no recovery has reported for 30 s" : "";
}

std::vector<std::string> RecoveryReport::DatabaseProblems() const {
  std::vector<std::string> problems;
  for (const txn::DatabaseLine& line : last_.databases) {
    if (!line.trouble.empty()) problems.push_back(line.name + ": " + line.trouble);
  }
  return problems;
}

double RecoveryReport::OldestSeconds() {
  const std::uint64_t oldest = last_.oldest_ms();
  const std::uint64_t now = dtx::WallMs();
  return oldest == 0 || oldest >= now ? 0 : static_cast<double>(now - oldest) / 1e3;
}

void RecoveryReport::AddMetrics(Exposition* out) {
  const txn::Report& report = Look();
  out->Gauge("quorate_transactions_recovery", "1 while somebody ends what programs have left in databases",
             report.by.empty() ? 0 : 1);
  out->Gauge("quorate_transactions_oldest_in_doubt_seconds",
             "since the oldest transaction was made of which a database still holds a branch; 0: there is none",
             OldestSeconds());
  out->Gauge("quorate_transactions_drivers_failing", "1 while --databases is set and quorate-drivers does not work",
             RecoveryProblem().empty() ? 0 : 1);
  out->Gauge("quorate_transactions_database_problems",
             "databases that recovery cannot reach, cannot end a branch in, or does not know",
             static_cast<double>(DatabaseProblems().size()));
  if (report.databases.empty()) return;
  const auto each = [&](std::string_view name, std::string_view help, const auto& value) {
    out->Head(name, help, "gauge");
    for (const txn::DatabaseLine& line : report.databases) {
      out->Sample(name, "database=\"" + line.name + "\"", static_cast<double>(value(line)));
    }
  };
  each("quorate_transactions_prepared", "branches that a database holds",
       [](const txn::DatabaseLine& line) { return line.prepared; });
  each("quorate_transactions_for_people", "of those: what only a person can end, since something was restored",
       [](const txn::DatabaseLine& line) { return line.for_people; });
  each("quorate_transactions_missing",
       "transactions that a person has decided, and of which the database held no branch: it may not agree",
       [](const txn::DatabaseLine& line) { return line.missing; });
  each("quorate_transactions_trouble", "1 while a database does not answer, or does not let go of a branch",
       [](const txn::DatabaseLine& line) { return line.trouble.empty() ? 0 : 1; });
}

}  // namespace quorate::server
