// See gather.h.
#include <algorithm>
#include <future>
#include <set>
#include <utility>

#include "cli/admin/doctor/gather.h"
#include "cli/common/http_get.h"

namespace quorate::cli::doctor {
namespace {

constexpr std::size_t kAddressesMax = 64;
constexpr std::size_t kQuotedMax = 200;  // of an answer that is no vitals

Reply FetchHealthReports(const std::string& url, bool named, ConnectionArguments how) {
  using Kind = Reply::Kind;
  how.endpoints = url;
  how.space.clear();
  const Result<std::vector<client::Endpoint>> endpoints = Endpoints(how);
  if (!endpoints.ok()) return {url, named, Kind::kSilence, endpoints.status().message()};
  const Result<std::string> response = HttpGet(endpoints->front(), "/vitals", how.timeout_seconds);
  if (!response.ok()) {
    const bool tls = response.status().code() == StatusCode::kUnauthenticated;
    return {url, named, tls ? Kind::kTls : Kind::kSilence, response.status().message()};
  }
  const std::string_view body = HttpBody(*response);
  if (auto reports = health::DecodeHealthReports(body)) return {url, named, Kind::kHealthReport, "", *std::move(reports)};
  const std::string words(body.substr(0, kQuotedMax));
  if (response->starts_with("HTTP/1.1 503")) return {url, named, Kind::kStarting, words};
  if (response->starts_with("HTTP/1.1 421")) return {url, named, Kind::kStranger, words};  // --host-whitelist
  if (words.find("HTTPS") != std::string::npos || words.find("TLS") != std::string::npos)
    return {url, named, Kind::kTls, words};
  return {url, named, Kind::kStranger, response->substr(0, std::min(response->find('\r'), kQuotedMax))};
}

// The client addresses of the members that have not answered for themselves.
std::set<std::string> UrlsOfUnprobedMembers(const std::vector<Reply>& replies) {
  std::set<ReplicaId> answered;
  for (const Reply& reply : replies) {
    if (!reply.reports.empty()) answered.insert(reply.reports.front().id);
  }
  std::set<std::string> urls;
  for (const Reply& reply : replies) {
    for (const health::HealthReport& member : reply.reports) {
      for (const health::MemberStatus& member : member.members) {
        if (!answered.contains(member.id) && member.client_url.starts_with("http")) urls.insert(member.client_url);
      }
    }
  }
  return urls;
}

}  // namespace

std::vector<Reply> ProbeMembers(const std::vector<std::string>& named, const std::vector<std::string>& own,
                              const ConnectionArguments& how) {
  std::set<std::string> probed_urls;
  std::vector<std::future<Reply>> open;
  std::vector<Reply> replies;
  const auto start_probe = [&](const std::string& url, bool by_user) {
    if (probed_urls.size() == kAddressesMax || !probed_urls.insert(url).second) return;
    open.push_back(std::async(std::launch::async, FetchHealthReports, url, by_user, how));
  };
  const auto collect = [&] {
    for (std::future<Reply>& reply : std::exchange(open, {})) replies.push_back(reply.get());
  };
  for (const std::string& url : named) start_probe(url, true);
  for (const std::string& url : own) start_probe(url, false);
  collect();
  for (const std::string& url : UrlsOfUnprobedMembers(replies)) start_probe(url, false);
  collect();
  return replies;
}

void ProbeDefaultClientPorts(const LocalMember& local, const ConnectionArguments& how, std::vector<Reply>* replies) {
  const Result<std::vector<client::Endpoint>> standard = Endpoints(how);
  if (!standard.ok()) return;
  std::vector<std::string> urls;
  for (const health::MemberStatus& member : local.report.members) {
    const Result<std::vector<client::Endpoint>> peer = client::ParseEndpoints(member.peer_url);
    client::Endpoint usual = standard->front();  // on this machine; a lone server has no peer address
    if (peer.ok()) usual.port = peer->front().port - 1;
    if (member.id == local.report.id) urls.push_back(usual.Url());
    if (peer.ok()) urls.push_back(client::Endpoint{peer->front().host, usual.port, usual.tls}.Url());
  }
  for (Reply& reply : ProbeMembers({}, urls, how)) {
    const bool ours = reply.reports.empty() ? reply.kind != Reply::Kind::kStranger
                                           : reply.reports.front().cluster == local.report.cluster;
    const bool known =
        std::any_of(replies->begin(), replies->end(), [&](const Reply& one) { return one.url == reply.url; });
    if (ours && !known) replies->push_back(std::move(reply));
  }
}

void KnockAtPeers(double seconds, LocalMember* local) {
  std::vector<std::future<void>> knocks;  // waited for when they go
  for (health::MemberStatus& member : local->report.members) {
    if (member.id == local->report.id) continue;
    knocks.push_back(std::async(std::launch::async, [&member, seconds] {
      const Result<std::vector<client::Endpoint>> peer = client::ParseEndpoints(member.peer_url);
      const Status listens = peer.ok() ? Knock(peer->front(), seconds) : peer.status();
      member.reached = listens.ok();
      member.problem = listens.message();
    }));
  }
}

}  // namespace quorate::cli::doctor
