#include "cli/agent/local_checks.h"

#include <utility>

#include "base/log.h"
#include "cli/common/json.h"
#include "cli/common/output.h"
#include "frontend/consul/texts.h"
#include "server/consul/checks/target.h"

namespace quorate::cli::consul {
namespace {

using coord::consul::Lower;

constexpr std::size_t kLocalProbesMax = 256;
constexpr std::uint64_t kReportAgainNs = 60 * kNsPerSecond;

}  // namespace

bool SaysNoSuchCheck(const std::string& words) {
  return words.find("does not have associated TTL") != std::string::npos;
}

Question ReportOf(const Servers& servers, const std::string& check, const server::consul::Verdict& verdict,
                  const std::string& token) {
  const std::string body = JsonObject().Add("Status", verdict.status).Add("Output", verdict.output).Line();
  return servers.Put("agent/check/update/" + frontend::consul::EscapeUrl(check), body, token);
}

LocalChecks::LocalChecks(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks,
                         Servers& servers, Memory& memory)
    : servers_(servers),
      memory_(memory),
      schedule_(reactor, executor, std::move(networks), kLocalProbesMax,
                [this](const std::string& key) { Report(key); }) {
  Reschedule();
}

Status LocalChecks::Register(const Defined& defined, bool replaces_checks) {
  if (replaces_checks && defined.kind == "service") ForgetOfService(defined.id);
  for (const coord::consul::Check& check : defined.checks) {
    Forget(Lower(check.id));
    if (server::consul::HasTarget(check.definition)) memory_.checks[Lower(check.id)] = {check, defined.token};
  }
  Reschedule();
  return memory_.Save();
}

Status LocalChecks::Deregister(const std::string& kind, const std::string& id) {
  kind == "service" ? ForgetOfService(id) : Forget(Lower(id));
  Reschedule();
  return memory_.Save();
}

void LocalChecks::Forget(const std::string& key) {
  if (const auto report = reports_.extract(key)) servers_.Cancel(report.mapped().in_flight);
  memory_.checks.erase(key);
}

void LocalChecks::ForgetOfService(const std::string& id) {
  std::vector<std::string> keys;
  for (const auto& [key, stored] : memory_.checks) {
    if (!id.empty() && Lower(stored.check.service_id) == Lower(id)) keys.push_back(key);
  }
  for (const std::string& key : keys) Forget(key);
}

void LocalChecks::Reschedule() {
  server::consul::Schedule::Checks checks;
  for (const auto& [key, stored] : memory_.checks) checks[key] = &stored.check;
  schedule_.Run(checks);
}

void LocalChecks::ReportAll() {
  for (const auto& stored : memory_.checks) Report(stored.first);
}

void LocalChecks::Report(const std::string& key) {
  const server::consul::Verdict* verdict = schedule_.VerdictOf(key);
  ReportState& report = reports_[key];
  if (verdict == nullptr || report.in_flight != 0) return;
  if (*verdict == report.verdict && net::Reactor::NowNs() - report.at_ns < kReportAgainNs) return;
  const Memory::StoredCheck& stored = memory_.checks.at(key);
  report.verdict = {};  // a report that fails may have arrived
  report.in_flight =
      servers_.Send(ReportOf(servers_, stored.check.id, *verdict, stored.token),
                   [this, key, sent = *verdict](const auto& reply) { OnReported(key, sent, BodyOf(reply).status()); });
}

void LocalChecks::OnReported(const std::string& key, const server::consul::Verdict& verdict, Status status) {
  ReportState& report = reports_.at(key);
  report.in_flight = 0;
  if (status.ok()) {
    report = {verdict, net::Reactor::NowNs(), 0, ""};
  } else if (SaysNoSuchCheck(status.message())) {
    status = Deregister("check", key);
  } else if (status.code() == StatusCode::kUnavailable ||
             std::exchange(report.refusal, status.message()) == status.message()) {
    return;  // that no server answers is the heartbeat's to say
  }
  if (!status.ok()) LogWarn("check " + Printable(key) + ": " + status.message());
}

}  // namespace quorate::cli::consul
