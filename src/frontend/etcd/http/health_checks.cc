#include "frontend/etcd/http/health_checks.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "frontend/etcd/http/gateway_call.h"
#include "frontend/etcd/http/query.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::string_view kDataCorruption = "data_corruption";
constexpr std::string_view kSerializableRead = "serializable_read";
constexpr std::string_view kLinearizableRead = "linearizable_read";
constexpr std::string_view kNonLearner = "non_learner";

std::vector<std::string_view> ChecksOf(std::string_view root) {
  if (root == "/livez") return {kSerializableRead};
  if (root == "/readyz") return {kDataCorruption, kSerializableRead, kLinearizableRead, kNonLearner};
  return {};
}

// Returns all checks for /livez or /readyz, and only the named check for a path below them.
std::vector<std::string_view> ChecksAt(std::string_view path) {
  const std::size_t slash = path.find('/', 1);
  std::vector<std::string_view> checks = ChecksOf(path.substr(0, slash));
  if (slash == std::string_view::npos) return checks;
  const std::string_view check_name = path.substr(slash + 1);
  std::erase_if(checks, [check_name](std::string_view check) { return check != check_name; });
  return checks;
}

}  // namespace

bool HealthChecks::IsPath(std::string_view path) {
  return !ChecksAt(path).empty();
}

bool HealthChecks::Handle(std::string_view path, std::string_view query,
                          const std::function<void(net::HttpResponse)>& done) {
  std::vector<std::string_view> checks = ChecksAt(path);
  if (checks.empty()) return false;
  if (path.find('/', 1) == std::string_view::npos) {
    std::erase_if(checks, [query](std::string_view check) { return QueryHas(query, "exclude", check); });
  }
  const bool verbose = QueryNames(query, "verbose");
  const auto report = [this, checks, verbose, done](const Status& barrier) {
    wiring_.backend.Read({}, coord::StatusQuery(), [=, this](const Result<coord::Answer>& status) {
      const auto* alarms = status.ok() ? &std::get<coord::StatusInfo>(status->body).alarms : nullptr;
      done(Report(checks, barrier, alarms == nullptr ? std::vector<coord::Alarm>() : *alarms, verbose));
    });
  };
  const coord::ClusterView view = wiring_.backend.cluster();
  const coord::ServingRules& rules = coord::RulesOf(view.serving_state);
  if (std::find(checks.begin(), checks.end(), kLinearizableRead) == checks.end()) {
    report({});
  } else if (!view.leader) {
    report(Status::Unavailable("etcdserver: no leader"));  // A barrier would outlast the probe's timeout.
  } else if (!rules.ready) {
    report(Status::Unavailable(std::string(rules.reason)));
  } else {
    wiring_.backend.ReadBarrier({}, report);  // Goes first, so that the other checks see current state.
  }
  return true;
}

net::HttpResponse HealthChecks::Report(const std::vector<std::string_view>& checks, const Status& barrier,
                                       const std::vector<coord::Alarm>& alarms, bool verbose) const {
  std::string report;
  bool failed = false;
  for (const std::string_view check : checks) {
    const Status status = check == kLinearizableRead ? barrier : Look(check, alarms);
    failed = failed || !status.ok();
    report.append(status.ok() ? "[+]" : "[-]").append(check);
    report.append(status.ok() ? " ok" : " failed: " + status.message()).append("\n");
  }
  if (failed) return PlainText(503, report + "\n");
  return PlainText(200, verbose ? report + "ok\n" : "ok\n");
}

Status HealthChecks::Look(std::string_view check, const std::vector<coord::Alarm>& alarms) const {
  if (check == kDataCorruption) {
    for (const coord::Alarm& alarm : alarms) {
      if (alarm.type == coord::AlarmType::kCorrupt) return Status::DataLoss("alarm activated: CORRUPT");
    }
  } else if (check == kNonLearner && wiring_.backend.cluster().self_is_learner) {
    return Status::FailedPrecondition("not supported for learner");
  }
  return {};  // This includes serializable_read, because reading the local state cannot fail.
}

}  // namespace quorate::frontend::etcd
