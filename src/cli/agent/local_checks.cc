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
  if (const auto told = told_.extract(key)) servers_.Cancel(told.mapped().in_flight);
  memory_.checks.erase(key);
}

void LocalChecks::ForgetOfService(const std::string& id) {
  std::vector<std::string> keys;
  for (const auto& [key, kept] : memory_.checks) {
    if (!id.empty() && Lower(kept.check.service_id) == Lower(id)) keys.push_back(key);
  }
  for (const std::string& key : keys) Forget(key);
}

void LocalChecks::Reschedule() {
  server::consul::Schedule::Checks checks;
  for (const auto& [key, kept] : memory_.checks) checks[key] = &kept.check;
  schedule_.Run(checks);
}

void LocalChecks::ReportAll() {
  for (const auto& kept : memory_.checks) Report(kept.first);
}

void LocalChecks::Report(const std::string& key) {
  const server::consul::Verdict* verdict = schedule_.VerdictOf(key);
  Told& told = told_[key];
  if (verdict == nullptr || told.in_flight != 0) return;
  if (*verdict == told.verdict && net::Reactor::NowNs() - told.at_ns < kReportAgainNs) return;
  const Memory::Kept& kept = memory_.checks.at(key);
  told.verdict = {};  // a report that fails may have arrived
  told.in_flight =
      servers_.Ask(ReportOf(servers_, kept.check.id, *verdict, kept.token),
                   [this, key, sent = *verdict](const auto& reply) { OnReported(key, sent, BodyOf(reply).status()); });
}

void LocalChecks::OnReported(const std::string& key, const server::consul::Verdict& verdict, Status status) {
  Told& told = told_.at(key);
  told.in_flight = 0;
  if (status.ok()) {
    told = {verdict, net::Reactor::NowNs(), 0, ""};
  } else if (SaysNoSuchCheck(status.message())) {
    status = Deregister("check", key);
  } else if (status.code() == StatusCode::kUnavailable ||
             std::exchange(told.refusal, status.message()) == status.message()) {
    return;  // that no server answers is the heartbeat's to say
  }
  if (!status.ok()) LogWarn("check " + Printable(key) + ": " + status.message());
}

}  // namespace quorate::cli::consul
