// Console serves the web console's files, and its routes below /console/api/. For keys, locks and spaces the console
// uses the JSON gateway like any other client. The routes here add the status document, znodes and Consul's data.
//
// The console must not give a caller anything that the caller could not get otherwise. Root of a space can download
// the whole space and can change its guards, so root bypasses the ACLs of ZooKeeper and Consul. A space without users
// has no root. Every other caller must meet three conditions:
//  1. This node has a port for the protocol in that space, which the caller could connect to. A port does not count if
//     it demands a client certificate, or is a socket file. For a caller on another machine, it must also listen on
//     every address on which the console does.
//  2. If the space has users, the caller is one of them, or presents a Consul token. A ZooKeeper digest is not enough,
//     because ZooKeeper accepts any name and password.
//  3. The protocol's own ACLs allow the request.
// The node that receives the request checks the first two conditions. A node with a replica checks the third.
//
// net::BrowserPolicy has already checked each request's Origin and Host. Runs on the main thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/lifetime_guard.h"
#include "coord/znode/feed.h"
#include "frontend/etcd/common/wiring.h"
#include "requests/request_gate.h"
#include "server/console/data_request.h"
#include "server/consul/port.h"
#include "server/routing/space_endpoints.h"

namespace quorate::server::console {

class Console {
 public:
  struct Dependencies {  // Everything referenced here must outlive the Console.
    const ServeConfig& config;
    SpaceEndpoints& spaces;
    // These three are for the space `default`. `consul` returns null if Consul's API is not enabled.
    frontend::etcd::Wiring wiring;
    const coord::ZnodeFeed& znodes;
    std::function<consul::Port*()> consul;
    // Renders the status document, with the traffic of one space or of all.
    std::function<void(const std::optional<std::string>& space, JsonCallback done)> status;
    requests::RequestGate& gate;
  };

  explicit Console(Dependencies deps);  // Registers itself with deps.spaces.
  ~Console();

 private:
  struct Call;
  using SharedCall = std::shared_ptr<Call>;

  void Handle(ConsoleRequest request, std::function<void(net::HttpResponse)> done);
  void ResolveSpace(const SharedCall& call);
  void Identify(const SharedCall& call);
  void Authorize(const SharedCall& call);
  void Admit(const SharedCall& call);
  void Dispatch(const SharedCall& call);
  bool HasConsulToken(const Call& call) const;
  Status CheckPortIsReachable(const Call& call, coord::SpacePort::Wire protocol) const;
  void ServeData(GroupId group, const DataRequest& request, JsonCallback done);

  const Dependencies deps_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server::console
