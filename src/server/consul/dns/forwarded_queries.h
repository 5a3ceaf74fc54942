// ForwardedQueries answers the DNS queries that agents forward to the Consul port. Each query is answered with its
// agent's settings and ACL token. It runs on the main thread.
//
// The request's body is the query. Its parameters are `settings` and `newer-settings` (frontend/dns/settings.h),
// `client` (an IP address) and `tcp`. The agent limits amplification itself, because only the agent sends datagrams.
#pragma once

#include <map>
#include <string>
#include <tuple>

#include "env/random.h"
#include "frontend/consul/request.h"
#include "frontend/dns/responder.h"
#include "server/consul/dns/catalog_directory.h"

namespace quorate::server::consul {

class ForwardedQueries {
 public:
  ForwardedQueries(const coord::consul::ChangeFeed& feed, frontend::consul::AclResolver& authority,
                   std::string datacenter, const host::GroupBackend& replica, env::Random& random);

  // Returns INVALID_ARGUMENT if the request is malformed.
  Result<std::string> Answer(const frontend::consul::Request& request);

 private:
  // Agents with the same settings and token share a View, and with it the Responder's cache.
  struct View {
    View(ForwardedQueries& owner, frontend::dns::Settings agent_settings, const std::string& node);
    const frontend::dns::Settings settings;
    CatalogDirectory directory;
    frontend::dns::Responder responder;
  };

  const coord::consul::ChangeFeed& feed_;
  frontend::consul::AclResolver& authority_;
  const std::string datacenter_;
  const host::GroupBackend& replica_;
  env::Random& random_;
  std::map<std::tuple<std::string, std::string, std::string>, View> views_;  // By settings, token and node.
};

}  // namespace quorate::server::consul
