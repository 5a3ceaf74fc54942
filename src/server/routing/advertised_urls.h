// AdvertisedUrls records the URLs at which each node serves each space, for the space's member list. Clients take their
// endpoints from that list, so listing no URL is better than listing one that leads to `default`.
//
// An entry is either "URL=SPACE" for a space's own port, or a URL with * in place of the space name for --space-domain.
// A node advertises only ports that it has opened. A peer has no entries until it has sent them to this process.
// A port of another protocol than etcd's has the entry "URL=SPACE:PROTOCOL", so that it is in no member list.
// That includes --listen-consul, because a profile names the Consul ports of all nodes.
//
// Runs on the main thread.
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

  // Recomputes this node's entries from its open ports. Returns true if local() changed.
  bool UpdateLocal(const std::vector<SpaceAddress>& open);
  const std::vector<std::string>& local() { return by_node_[NodeIdOf(config_.self)]; }
  void SetForNode(NodeId node, std::vector<std::string> urls) { by_node_[node] = std::move(urls); }
  // Returns the URLs of the space's own ports on `node`, or the domain URLs if there is no such port.
  std::vector<std::string> UrlsOf(const std::string& space, NodeId node) const;
  // Returns the URLs of the Consul ports with TLS at which `node` serves the space.
  std::vector<std::string> ConsulUrlsOf(const std::string& space, NodeId node) const;
  // Returns true if `node` advertises what this node would advertise if it had opened `port`.
  bool IsOpenAt(NodeId node, const SpaceAddress& port) const;

 private:
  std::string EntryOf(SpaceAddress port) const;  // Empty if the port is not advertised.

  const ServeConfig& config_;
  std::map<NodeId, std::vector<std::string>> by_node_;
};

}  // namespace quorate::server
