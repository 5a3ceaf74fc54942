#include "server/databases/recovery_report.h"

#include <string>

#include "dtx/host.h"

namespace quorate::server {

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

const txn::Report& RecoveryReport::Look() {
  read_([this, alive = std::weak_ptr<const bool>(alive_)](std::string_view value) {
    if (!alive.expired()) last_ = txn::ParseReport(value);
  });
  return last_;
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
