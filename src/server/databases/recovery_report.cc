#include "server/databases/recovery_report.h"

#include <string>

#include "dtx/host.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kRecoveryTakeoverMs = 30'000;  // another member takes over well within this time

}  // namespace

RecoveryReport::Read RecoveryReport::From(coord::Machine& machine) {
  return [&machine](std::function<void(std::string_view)> done) {
    coord::RangeRequest request;
    request.key = txn::kReportKey;
    machine.ReadRange(coord::ServerIdentity(), request,
                      [done = std::move(done)](const Result<coord::RangeResponse>& read) {
                        if (read.ok()) done(read->kvs.empty() ? std::string_view() : read->kvs[0].value.view());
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
