// Signs: the URLs at which each node leads to a space, for that one's member list. Clients take their endpoints from
// there, so it is better to name none than one that leads to default.
//
// Owned by Entrances. Thread rule: the home thread. A sign is "URL=SPACE", or for a domain a URL with * for the space.
// A node shows only those of ports that it has opened; one that was not heard since this one's start has none.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/config/config.h"

namespace quorate::server {

class AdvertisedUrls {
 public:
  explicit AdvertisedUrls(const ServeConfig& config) : config_(config) {}

  bool UpdateLocal(const std::vector<SpaceAddress>& open);  // whether that has changed own()
  const std::vector<std::string>& local() { return by_node_[config_.self]; }
  void SetForNode(ReplicaId node, std::vector<std::string> urls) { by_node_[node] = std::move(urls); }
  std::vector<std::string> UrlsOf(const std::string& space, ReplicaId node) const;

 private:
  const ServeConfig& config_;
  std::map<ReplicaId, std::vector<std::string>> by_node_;
};

}  // namespace quorate::server
