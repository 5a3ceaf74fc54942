#include "cli/agent/local_checks.h"

#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "cli/common/json.h"
#include "cli/common/output.h"
#include "frontend/consul/text_util.h"
#include "server/consul/checks/target.h"

namespace quorate::cli::consul {
namespace {

using coord::consul::Lower;

constexpr std::size_t kLocalProbesMax = 256;
constexpr std::uint64_t kReportIntervalNs = 60 * kSecond;

}  // namespace

bool IsUnknownCheckError(const std::string& message) {
  return message.find("does not have associated TTL") != std::string::npos;
}

ServerRequest MakeCheckUpdate(const ServerPool& servers, const std::string& check,
                              const server::consul::CheckResult& verdict, const std::string& token) {
  const std::string body = JsonObject().Add("Status", verdict.status).Add("Output", verdict.output).Line();
  return servers.MakePut("agent/check/update/" + frontend::consul::EscapeUrl(check), body, token);
}

LocalChecks::LocalChecks(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks,
                         ServerPool& servers, AgentState& state)
    : servers_(servers),
      state_(state),
      schedule_(reactor, executor, std::move(networks), kLocalProbesMax,
                [this](const std::string& key) { Report(key); }) {
  Reschedule();
}

Status LocalChecks::Register(const AgentDefinition& definition, bool replaces_checks) {
  if (replaces_checks && definition.kind == "service") RemoveServiceChecks(definition.id);
  for (const coord::consul::Check& check : definition.checks) {
    RemoveCheck(Lower(check.id));
    if (server::consul::HasTarget(check.definition)) state_.checks[Lower(check.id)] = {check, definition.token};
  }
  Reschedule();
  return state_.Save();
}

Status LocalChecks::Deregister(const std::string& kind, const std::string& id) {
  kind == "service" ? RemoveServiceChecks(id) : RemoveCheck(Lower(id));
  Reschedule();
  return state_.Save();
}

void LocalChecks::RemoveCheck(const std::string& key) {
  if (const auto report = reports_.extract(key)) servers_.Cancel(report.mapped().in_flight);
  state_.checks.erase(key);
}

void LocalChecks::RemoveServiceChecks(const std::string& id) {
  std::vector<std::string> keys;
  for (const auto& [key, stored] : state_.checks) {
    if (!id.empty() && Lower(stored.check.service_id) == Lower(id)) keys.push_back(key);
  }
  for (const std::string& key : keys) RemoveCheck(key);
}

void LocalChecks::Reschedule() {
  server::consul::ProbeScheduler::Checks checks;
  for (const auto& [key, stored] : state_.checks) checks[key] = &stored.check;
  schedule_.SetChecks(checks);
}

void LocalChecks::ReportAll() {
  for (const auto& stored : state_.checks) Report(stored.first);
}

void LocalChecks::Report(const std::string& key) {
  const server::consul::CheckResult* verdict = schedule_.LastResult(key);
  ReportState& report = reports_[key];
  if (verdict == nullptr || report.in_flight != 0) return;
  if (*verdict == report.verdict && net::Reactor::NowNs() - report.reported_ns < kReportIntervalNs) return;
  const AgentState::StoredCheck& stored = state_.checks.at(key);
  report.verdict = {};  // Even a failed report may change the servers' result.
  report.in_flight =
      servers_.Send(MakeCheckUpdate(servers_, stored.check.id, *verdict, stored.token),
                    [this, key, sent = *verdict](const auto& reply) { OnReported(key, sent, BodyOf(reply).status()); });
}

void LocalChecks::OnReported(const std::string& key, const server::consul::CheckResult& verdict, Status status) {
  ReportState& report = reports_.at(key);
  report.in_flight = 0;
  if (status.ok()) {
    report = {verdict, net::Reactor::NowNs(), 0, ""};
  } else if (IsUnknownCheckError(status.message())) {
    status = Deregister("check", key);
  } else if (status.code() == StatusCode::kUnavailable ||
             std::exchange(report.last_logged_error, status.message()) == status.message()) {
    return;  // NodeHeartbeat logs unreachable servers.
  }
  if (!status.ok()) LogWarn("check " + Printable(key) + ": " + status.message());
}

}  // namespace quorate::cli::consul
