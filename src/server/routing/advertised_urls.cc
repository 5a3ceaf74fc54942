#include "server/routing/advertised_urls.h"

#include <algorithm>
#include <set>

#include "node/config/consul_settings.h"
#include "node/config/space_flags.h"

namespace quorate::server {
namespace {

std::string EntrySuffixOf(const std::string& space, coord::SpacePort::Wire protocol) {
  return "=" + space + ":" + std::to_string(static_cast<int>(protocol));
}

}  // namespace

std::string AdvertisedUrls::EntryOf(SpaceAddress port) const {
  std::string advertised_host;  // The host name that clients use and that the certificate covers.
  for (const std::string& url : config_.advertise_etcd) {
    const Result<HostPort> at = ParseAddress(url);
    if (advertised_host.empty() && at.ok() && !url.starts_with(env::kSocketFileScheme)) advertised_host = at->host;
  }

  std::string& host = port.address.host_port.host;
  const bool same_host_as_default = std::ranges::any_of(
      config_.listen_etcd, [&host](const auto& listener) { return listener.host_port.host == host; });
  if (same_host_as_default || host == "0.0.0.0" || host == "::") host = advertised_host;
  if (port.address.host_port.port == 0 || host.empty()) return "";

  const std::string url = port.address.ToUrl();
  if (port.protocol != coord::SpacePort::Wire::kEtcd) return url + EntrySuffixOf(port.space, port.protocol);
  return std::ranges::count(config_.advertise_etcd, url) == 0 ? url + "=" + port.space : "";
}

bool AdvertisedUrls::IsOpenAt(NodeId node, const SpaceAddress& port) const {
  const auto found = by_node_.find(node);
  return found != by_node_.end() && std::ranges::count(found->second, EntryOf(port)) != 0;
}

bool AdvertisedUrls::UpdateLocal(const std::vector<SpaceAddress>& open) {
  std::set<std::string> urls;
  for (const std::string& url : config_.advertise_etcd) {
    const Result<HostPort> at = ParseAddress(url);
    if (at.ok() && url.starts_with("https://") && !config_.space_domains.empty())
      urls.insert(ClientAddress{{"*." + config_.space_domains.front(), at->port}, true}.ToUrl());
  }
  std::vector<SpaceAddress> ports = open;
  if (config_.consul != nullptr) {
    for (const ClientAddress& address : config_.consul->listen)
      ports.push_back({std::string(coord::kDefaultSpace), coord::SpacePort::Wire::kConsul, address});
  }
  for (const SpaceAddress& port : ports) {
    if (std::string entry = EntryOf(port); !entry.empty()) urls.insert(std::move(entry));
  }

  if (std::ranges::equal(urls, local())) return false;
  SetForNode(NodeIdOf(config_.self), {urls.begin(), urls.end()});
  return true;
}

std::vector<std::string> AdvertisedUrls::UrlsOf(const std::string& space, NodeId node) const {
  const auto found = by_node_.find(node);
  if (found == by_node_.end()) return {};
  std::vector<std::string> by_port, by_name;
  for (const std::string& entry : found->second) {
    const auto [url, target_space] = SplitAddressAndSpace(entry);
    if (target_space == space) by_port.emplace_back(url);
    const std::size_t star = url.find('*');
    if (target_space.empty() && star != std::string_view::npos) by_name.emplace_back(url).replace(star, 1, space);
  }
  return by_port.empty() ? by_name : by_port;
}

std::vector<std::string> AdvertisedUrls::ConsulUrlsOf(const std::string& space, NodeId node) const {
  const auto found = by_node_.find(node);
  if (found == by_node_.end()) return {};
  const std::string suffix = EntrySuffixOf(space, coord::SpacePort::Wire::kConsul);
  std::vector<std::string> urls;
  for (const std::string& entry : found->second) {
    if (entry.starts_with("https://") && entry.ends_with(suffix))
      urls.push_back(entry.substr(0, entry.size() - suffix.size()));
  }
  return urls;
}

}  // namespace quorate::server
