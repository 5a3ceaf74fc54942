#include "server/routing/signs.h"

#include <algorithm>
#include <set>

#include "node/config/space_flags.h"

namespace quorate::server::spaces {

bool AdvertisedUrls::UpdateLocal(const std::vector<SpaceAddress>& open) {
  std::set<std::string> urls;
  std::string known_as;  // to its clients, and in its certificate
  for (const std::string& url : config_.advertise_etcd) {
    const Result<HostPort> at = ParseAddress(url);
    if (!at.ok() || url.starts_with(env::kSocketFileScheme)) continue;
    if (known_as.empty()) known_as = at->host;
    if (url.starts_with("https://") && !config_.space_domains.empty()) {
      urls.insert(ClientAddress{{"*." + config_.space_domains.front(), at->port}, true}.ToUrl());
    }
  }
  for (SpaceAddress each : open) {
    std::string& host = each.address.at.host;
    const bool as_default =
        std::ranges::any_of(config_.listen_etcd, [&host](const auto& own) { return own.at.host == host; });
    if (as_default || host == "0.0.0.0" || host == "::") host = known_as;
    if (each.wire != coord::SpacePort::Wire::kEtcd || each.address.at.port == 0 || host.empty()) continue;
    const std::string url = each.address.ToUrl();
    if (std::ranges::count(config_.advertise_etcd, url) == 0) urls.insert(url + "=" + each.space);
  }
  if (std::ranges::equal(urls, own())) return false;
  Learn(config_.self, {urls.begin(), urls.end()});
  return true;
}

std::vector<std::string> AdvertisedUrls::UrlsOf(const std::string& space, ReplicaId node) const {
  const auto found = of_nodes_.find(node);
  if (found == of_nodes_.end()) return {};
  std::vector<std::string> by_port, by_name;
  for (const std::string& sign : found->second) {
    const auto [url, to] = AddressAndSpace(sign);
    if (to == space) by_port.emplace_back(url);
    const std::size_t star = url.find('*');
    if (to.empty() && star != std::string_view::npos) by_name.emplace_back(url).replace(star, 1, space);
  }
  return by_port.empty() ? by_name : by_port;
}

}  // namespace quorate::server::spaces
