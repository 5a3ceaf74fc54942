// Implements the network probes that gather.h declares.
#include <algorithm>
#include <future>
#include <set>
#include <utility>

#include "base/quantities.h"
#include "cli/admin/doctor/gather.h"
#include "toolkit/blocking_http.h"

namespace quorate::cli::doctor {
namespace {

constexpr std::size_t kAddressesMax = 64;
constexpr std::size_t kExcerptBytesMax = 400;  // Limits the quoted part of a response that is not a health report.

ProbeResult FetchHealthReports(const std::string& url, bool user_specified, ConnectionArguments connection) {
  using Kind = ProbeResult::Kind;
  connection.endpoints = url;
  connection.space.clear();
  const Result<std::vector<client::Endpoint>> endpoints = Endpoints(connection);
  if (!endpoints.ok()) return {url, user_specified, Kind::kNoResponse, endpoints.status().message()};
  const Result<net::HttpReply> reply = SendHttp(endpoints->front(), {"GET", "/vitals", ""}, connection.timeout_seconds);
  if (!reply.ok()) {
    Kind kind = Kind::kNoResponse;
    if (reply.status().code() == StatusCode::kUnauthenticated) kind = Kind::kTlsError;
    if (reply.status().code() == StatusCode::kDataLoss) kind = Kind::kUnknownServer;
    return {url, user_specified, kind, reply.status().message()};
  }
  const std::string_view body = Trim(reply->body);
  if (auto reports = health::DecodeHealthReports(body))
    return {url, user_specified, Kind::kHealthReport, "", *std::move(reports)};
  const std::string excerpt(body.substr(0, kExcerptBytesMax));
  const std::string status_line = reply->version + " " + reply->status_text;
  if (status_line.starts_with("HTTP/1.1 503")) return {url, user_specified, Kind::kStarting, excerpt};
  if (status_line.starts_with("HTTP/1.1 421"))
    return {url, user_specified, Kind::kUnknownServer, excerpt};  // Rejected by --host-whitelist.
  if (status_line.starts_with("HTTP/1.1 403"))
    return {url, user_specified, Kind::kTlsError, excerpt};  // --require-auth demands a certificate.
  if (excerpt.find("HTTPS") != std::string::npos || excerpt.find("TLS") != std::string::npos)
    return {url, user_specified, Kind::kTlsError, excerpt};
  return {url, user_specified, Kind::kUnknownServer, status_line.substr(0, kExcerptBytesMax)};
}

// Returns the client URLs of the members that have not responded to a probe themselves.
std::set<std::string> UrlsOfUnprobedMembers(const std::vector<ProbeResult>& probes) {
  std::set<ReplicaId> answered;
  for (const ProbeResult& probe : probes) {
    if (!probe.reports.empty()) answered.insert(probe.reports.front().id);
  }
  std::set<std::string> urls;
  for (const ProbeResult& probe : probes) {
    for (const health::HealthReport& report : probe.reports) {
      for (const health::MemberStatus& member : report.members) {
        if (!answered.contains(member.id) && member.client_url.starts_with("http")) urls.insert(member.client_url);
      }
    }
  }
  return urls;
}

}  // namespace

std::vector<ProbeResult> ProbeMembers(const std::vector<std::string>& user_urls,
                                      const std::vector<std::string>& local_urls,
                                      const ConnectionArguments& connection) {
  std::set<std::string> probed_urls;
  std::vector<std::future<ProbeResult>> in_flight;
  std::vector<ProbeResult> probes;
  const auto start_probe = [&](const std::string& url, bool user_specified) {
    if (probed_urls.size() == kAddressesMax || !probed_urls.insert(url).second) return;
    in_flight.push_back(std::async(std::launch::async, FetchHealthReports, url, user_specified, connection));
  };
  const auto collect = [&] {
    for (std::future<ProbeResult>& probe : std::exchange(in_flight, {})) probes.push_back(probe.get());
  };
  for (const std::string& url : user_urls) start_probe(url, true);
  for (const std::string& url : local_urls) start_probe(url, false);
  collect();
  for (const std::string& url : UrlsOfUnprobedMembers(probes)) start_probe(url, false);
  collect();
  return probes;
}

void ProbeDefaultClientPorts(const LocalMember& local, const ConnectionArguments& connection,
                             std::vector<ProbeResult>* probes) {
  const Result<std::vector<client::Endpoint>> default_endpoints = Endpoints(connection);
  if (!default_endpoints.ok()) return;
  std::vector<std::string> urls;
  for (const health::MemberStatus& member : local.report.members) {
    const Result<std::vector<client::Endpoint>> peer = client::ParseEndpoints(member.peer_url);
    // The default endpoint is on this machine. A standalone server has no peer address and keeps the default port.
    client::Endpoint default_endpoint = default_endpoints->front();
    if (peer.ok()) default_endpoint.port = peer->front().port - 1;
    if (member.id == local.report.id) urls.push_back(default_endpoint.Url());
    if (peer.ok())
      urls.push_back(client::Endpoint{peer->front().host, default_endpoint.port, default_endpoint.tls}.Url());
  }
  for (ProbeResult& probe : ProbeMembers({}, urls, connection)) {
    const bool same_cluster = probe.reports.empty() ? probe.kind != ProbeResult::Kind::kUnknownServer
                                                    : probe.reports.front().cluster == local.report.cluster;
    const bool known = std::any_of(probes->begin(), probes->end(),
                                   [&](const ProbeResult& existing) { return existing.url == probe.url; });
    if (same_cluster && !known) probes->push_back(std::move(probe));
  }
}

void ProbePeerPorts(double timeout_seconds, LocalMember* local) {
  std::vector<std::future<void>> probes;  // The destructors of the futures wait for the probes.
  for (health::MemberStatus& member : local->report.members) {
    if (member.id == local->report.id) continue;
    probes.push_back(std::async(std::launch::async, [&member, timeout_seconds] {
      const Result<std::vector<client::Endpoint>> peer = client::ParseEndpoints(member.peer_url);
      const Status status = peer.ok() ? ProbePort(peer->front(), timeout_seconds) : peer.status();
      member.reachable = status.ok();
      member.problem = status.message();
    }));
  }
}

}  // namespace quorate::cli::doctor
