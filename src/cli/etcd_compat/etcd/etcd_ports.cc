#include "cli/etcd_compat/etcd/etcd_ports.h"

#include <algorithm>
#include <string>
#include <utility>

#include "net/ip_address.h"
#include "toolkit/default_route.h"

namespace quorate::cli {
namespace {

Status ReadUrls(const EtcdSettings& settings, std::string_view flag, std::vector<EtcdUrl>* urls) {
  Result<std::vector<EtcdUrl>> parsed = ParseEtcdUrls(settings.Get(flag));
  if (!parsed.ok()) return Status::InvalidArgument("--" + std::string(flag) + ": " + parsed.status().message());
  *urls = *std::move(parsed);
  return Status::Ok();
}

Status ReadBindUrls(const EtcdSettings& settings, std::string_view flag, std::vector<EtcdUrl>* urls) {
  RETURN_IF_ERROR(ReadUrls(settings, flag, urls));
  return CheckBindUrls(*urls);
}

// etcd's default of localhost is useless to other machines. So if `flag` is unset and the member listens on 0.0.0.0,
// this advertises DefaultHost instead.
Status ReadAdvertisedUrls(const EtcdSettings& settings, std::string_view flag, const std::vector<EtcdUrl>& listen,
                          std::vector<EtcdUrl>* urls) {
  RETURN_IF_ERROR(ReadUrls(settings, flag, urls));
  if (settings.Has(flag) || listen.empty() || listen.front().address.host != "0.0.0.0") return Status::Ok();
  const std::string host = DefaultHost();
  if (host.empty()) return Status::Ok();
  Result<std::vector<EtcdUrl>> found =
      ParseEtcdUrls("http://" + env::HostPort{host, listen.front().address.port}.ToString());
  if (found.ok()) *urls = *std::move(found);
  return Status::Ok();
}

}  // namespace

Result<EtcdPorts> ReadEtcdPorts(const EtcdSettings& settings) {
  EtcdPorts ports;
  std::vector<EtcdUrl> http;
  RETURN_IF_ERROR(ReadBindUrls(settings, "listen-peer-urls", &ports.peer));
  RETURN_IF_ERROR(ReadBindUrls(settings, "listen-client-urls", &ports.client));
  RETURN_IF_ERROR(ReadBindUrls(settings, "listen-client-http-urls", &http));
  RETURN_IF_ERROR(ReadBindUrls(settings, "listen-metrics-urls", &ports.metrics));
  for (const EtcdUrl& url : http) {
    if (std::find(ports.client.begin(), ports.client.end(), url) != ports.client.end()) {
      return Status::InvalidArgument(
          "cannot bind both --client-listen-urls and --client-listen-http-urls on the same url " + url.text);
    }
  }
  if (std::any_of(ports.peer.begin(), ports.peer.end(), [](const EtcdUrl& url) { return url.is_socket(); })) {
    return Status::InvalidArgument(
        "--listen-peer-urls: members connect to each other over TCP, and cannot use Unix sockets");
  }
  if (!settings.from_file && settings.Has("listen-client-urls") && !settings.Has("advertise-client-urls")) {
    return Status::InvalidArgument("--advertise-client-urls is required when --listen-client-urls is set explicitly");
  }
  RETURN_IF_ERROR(ReadAdvertisedUrls(settings, "advertise-client-urls", ports.client, &ports.advertised_client));
  RETURN_IF_ERROR(ReadAdvertisedUrls(settings, "initial-advertise-peer-urls", ports.peer, &ports.advertised_peer));
  if (ports.peer.empty()) return Status::InvalidArgument("--listen-peer-urls needs at least one URL");
  if (ports.advertised_peer.empty())
    return Status::InvalidArgument("--initial-advertise-peer-urls needs at least one URL");
  ports.client.insert(ports.client.end(), http.begin(), http.end());
  return ports;
}

std::vector<EtcdUrl> PeerUrlsByReach(const EtcdPorts& ports) {
  std::vector<EtcdUrl> urls = ports.peer;
  std::ranges::stable_sort(urls, {}, [](const EtcdUrl& url) {
    const std::string& host = url.address.host;
    if (url.is_wildcard()) return host == "::" ? 0 : 1;
    return net::IsLoopback(host) ? 3 : 2;
  });
  return urls;
}

}  // namespace quorate::cli
