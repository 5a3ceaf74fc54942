#include "cli/etcd_compat/etcd/etcd_urls.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/quantities.h"

namespace quorate::cli {
namespace {

Result<EtcdUrl> ParseEtcdUrl(std::string_view text) {
  EtcdUrl url;
  url.text = text;
  const std::size_t end = text.find("://");
  const std::string_view scheme = end == std::string_view::npos ? "" : text.substr(0, end);
  const std::string_view rest = end == std::string_view::npos ? "" : text.substr(end + 3);
  url.tls = scheme == "https" || scheme == "unixs";
  if (scheme == "unix" || scheme == "unixs") {
    ASSIGN_OR_RETURN(url.address, env::ParseSocketFile(std::string(env::kSocketFileScheme).append(rest)));
    return url;
  }
  if (scheme != "http" && scheme != "https") {
    return Status::InvalidArgument("URL scheme must be http, https, unix, or unixs: " + url.text);
  }
  if (rest.find('/') != std::string_view::npos) {
    return Status::InvalidArgument("URL must not contain a path: " + url.text);
  }
  const Result<env::HostPort> address = env::ParseHostPort(rest);
  if (!address.ok()) return Status::InvalidArgument("URL address does not have the form \"host:port\": " + url.text);
  url.address = *address;
  return url;
}

bool IsIpAddress(const std::string& host) {
  std::array<unsigned char, sizeof(in6_addr)> address{};
  const std::string without_zone = host.substr(0, host.find('%'));
  return inet_pton(AF_INET, without_zone.c_str(), address.data()) == 1 ||
         inet_pton(AF_INET6, without_zone.c_str(), address.data()) == 1;
}

}  // namespace

// The default route has a zero destination and mask in the kernel's routing table.
Result<std::vector<EtcdUrl>> ParseEtcdUrls(std::string_view list) {
  std::vector<EtcdUrl> urls;
  if (Trim(list).empty()) return urls;
  while (true) {
    const std::size_t comma = list.find(',');
    ASSIGN_OR_RETURN(EtcdUrl url, ParseEtcdUrl(Trim(list.substr(0, comma))));
    if (std::find(urls.begin(), urls.end(), url) == urls.end()) urls.push_back(std::move(url));
    if (comma == std::string_view::npos) break;
    list.remove_prefix(comma + 1);
  }
  std::sort(urls.begin(), urls.end(), [](const EtcdUrl& a, const EtcdUrl& b) { return a.text < b.text; });
  return urls;
}

Status CheckBindUrls(const std::vector<EtcdUrl>& urls) {
  for (const EtcdUrl& url : urls) {
    if (!url.is_socket() && url.address.host != "localhost" && !IsIpAddress(url.address.host)) {
      return Status::InvalidArgument("expected IP in URL for binding (" + url.text + ")");
    }
  }
  return Status::Ok();
}

std::string JoinUrls(const std::vector<EtcdUrl>& urls) {
  std::string list;
  for (const EtcdUrl& url : urls) list += (list.empty() ? "" : ",") + url.text;
  return list;
}

}  // namespace quorate::cli
