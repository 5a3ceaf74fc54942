#include "server/services/ledger_scanner.h"

#include <utility>

#include "base/time_units.h"
#include "monitor/metrics/recovery_report.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kScanIntervalNs = kSecond;
constexpr std::size_t kReplicasPerScan = 16;
constexpr std::size_t kProblemsReported = 10;

}  // namespace

void LedgerScanner::Tick() {
  const std::uint64_t now_ns = manager_.context().node.clock.MonotonicNs();
  if (now_ns < next_scan_ns_) return;
  next_scan_ns_ = now_ns + kScanIntervalNs;
  const auto& replicas = manager_.replicas().all();
  std::erase_if(problems_, [&](const auto& problem) { return !replicas.contains(problem.first); });
  auto next = replicas.upper_bound(last_scanned_);
  for (std::size_t count = 0; count < kReplicasPerScan && next != replicas.end(); ++count, ++next) {
    last_scanned_ = next->first;
    Scan(*next->second);
  }
  if (next == replicas.end()) last_scanned_ = {};
}

void LedgerScanner::Scan(spaces::Replica& replica) {
  const auto record = [this, group = replica.spec().group](const std::string& problem) {
    problems_.erase(group);
    if (!problem.empty()) problems_[group] = problem;
  };
  // The replica may run on a worker thread, so the result is posted back.
  const auto post = [&main = manager_.context().node.executor, record, alive = lifetime_.token()](std::string problem) {
    main.Post([record, alive, problem = std::move(problem)] {
      if (!alive.expired()) record(problem);
    });
  };
  replica.RunOnHost([post, space = replica.spec().name](host::GroupHost& host) {
    if (!host.group().status().installing) FindRecoveryProblem(host.machine(), space, post);
  });
}

std::vector<std::string> LedgerScanner::Problems() const {
  std::vector<std::string> lines;
  for (const auto& [group, problem] : problems_) {
    if (lines.size() == kProblemsReported) break;
    lines.push_back(problem);
  }
  return lines;
}

}  // namespace quorate::server
