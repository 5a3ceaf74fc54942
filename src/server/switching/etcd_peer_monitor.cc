#include "server/switching/etcd_peer_monitor.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "env/posix/asio_executor.h"
#include "monitor/health/health_report.h"
#include "net/client/http_client.h"

namespace quorate::server::switching {
namespace {

constexpr std::uint64_t kProbeIntervalNs = kSecond;
constexpr std::size_t kVersionBytesMax = 4096;

}  // namespace

bool RunsEtcd(const HostPort& peer, const std::shared_ptr<env::TlsContext>& tls) {
  env::AsioExecutor executor;
  net::Reactor reactor(executor.context());
  net::HttpClient http(reactor, executor, peer, tls);
  std::optional<bool> is_etcd;
  const auto call = http.Send({"GET", "/version", ""}, {kSecond, kSecond, kVersionBytesMax},
                              [&is_etcd](const Result<net::HttpReply>& reply) {
                                is_etcd = reply.ok() && reply->body.find("\"etcdserver\"") != std::string::npos;
                              });
  while (!is_etcd) executor.RunUntil([&is_etcd] { return is_etcd.has_value(); }, kSecond);
  return *is_etcd;
}

void EtcdPeerMonitor::Tick(std::uint64_t now_ns, const std::vector<Member>& unmet) {
  if (probe_.valid()) {
    if (probe_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return;
    Report(probe_.get());
    next_probe_ns_ = now_ns + kProbeIntervalNs;
  }
  if (unmet.empty()) return Report({});
  // Members that took part in the election are given the first interval to start.
  if (next_probe_ns_ == 0) next_probe_ns_ = now_ns + kProbeIntervalNs;
  if (now_ns < next_probe_ns_) return;
  probe_ = std::async(std::launch::async, [members = unmet, tls = tls_]() mutable {
    std::erase_if(members, [&tls](const Member& member) { return !RunsEtcd(member.peer, tls); });
    return std::move(members);
  });
}

void EtcdPeerMonitor::Report(const std::vector<Member>& running_etcd) {
  for (const Member& member : running_etcd_) transport_.SetKnownProblem(member.id, "");
  for (const Member& member : running_etcd) {
    transport_.SetKnownProblem(member.id, std::string(health::kRunsEtcdProblem));
    if (std::ranges::find(running_etcd_, member) != running_etcd_.end()) continue;
    LogWarn("member " + member.name + " (" + member.peer.ToString() +
            ") still runs etcd and receives no writes: switch it to Quorate");
  }
  running_etcd_ = running_etcd;
}

}  // namespace quorate::server::switching
