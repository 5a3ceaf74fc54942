// ConnectionRelay delivers the ZooKeeper, Consul and DNS traffic of a space's ports to that space's SpaceServices, on
// this node or on a node that has a replica. Relayed traffic uses the peer links and carries the client's address and
// certificate subject, so the other node does not need to open the port. Nodes also exchange their AdvertisedUrls
// here, and forward the console's calls.
//
// Runs on the main thread. If a peer link is lost or falls silent, all connections relayed over it are closed.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "net/ip_address.h"
#include "server/routing/advertised_urls.h"
#include "server/routing/space_registry.h"
#include "server/routing/space_services.h"
#include "server/routing/spliced_connection.h"
#include "spaces/forwarding/fair_mux.h"

namespace quorate::server {

class ConnectionRelay final : private spaces::forwarding::FairMux::Receiver {
 public:
  struct Dependencies {  // Everything referenced here must outlive the relay.
    spaces::SpaceContext& context;
    spaces::SpaceBackends& backends;
    net::Reactor& reactor;
    SpaceRegistry& registry;
    SpaceServices& services;
    AdvertisedUrls& advertised_urls;
    bool require_auth = false;
  };
  using Reply = std::function<void(std::string_view answer)>;
  using CallDone = std::function<void(Result<std::string> response)>;
  using CallHandler = std::function<void(GroupId group, const std::string& request, CallDone done)>;

  explicit ConnectionRelay(const Dependencies& deps) : deps_(deps) {}
  ~ConnectionRelay() override;

  // Takes over a client connection. Closes it if the space is unknown or no node can serve it now.
  void Accept(const std::string& space, coord::SpacePort::Wire protocol, std::unique_ptr<net::Stream> client);
  // Answers a DNS datagram locally or through another node. If that fails or times out, `reply` is never called.
  void ForwardDnsQuery(const std::string& space, std::string_view query, const net::IpAddress& from, Reply reply);
  // Runs the CallHandler of the node that serves the space, which may be this node. Calls `done` once, possibly before
  // it returns. After a timeout, the call may still have had its effect.
  void Call(GroupId group, const std::string& request, CallDone done);
  void SetCallHandler(CallHandler handler) { call_handler_ = std::move(handler); }
  // Fails overdue calls, drops overdue DNS queries, and sends the local URLs to the peers that do not have them yet.
  void Poll();
  void ReannounceUrls() { announced_to_.clear(); }
  // Asks the nodes that serve this node's relayed connections to drain them. Only they know where a response ends.
  void Drain();
  bool drained() const;

 private:
  // The peer and a number. The number is even on the node that opened the stream, and one higher on the other node.
  using StreamId = std::pair<NodeId, std::uint64_t>;
  struct PendingQuery {
    std::uint64_t sent_ns = 0;
    Reply reply;
  };
  struct PendingCall {
    std::uint64_t sent_ns = 0;
    CallDone done;
  };

  void OnMessage(NodeId node, GroupId group, const Bytes& message) override;
  void OnNodeLost(NodeId node) override;
  void OnSilent(NodeId node) override;
  void RouteConnection(SplicedConnection& connection, GroupId group, coord::SpacePort::Wire protocol);
  std::unique_ptr<RelayedStream> MakeStream(StreamId stream_id, GroupId group, std::string peer);
  void DeliverToStream(StreamId stream_id, RelayedStream::MessageType type, std::string_view data);
  void DrainStreamsOf(NodeId node, GroupId group);
  void ServeCall(NodeId node, GroupId group, std::uint64_t id, const std::string& request);
  std::string AnswerDnsQuery(GroupId group, std::string_view query, std::string_view from) const;

  const Dependencies deps_;
  spaces::forwarding::FairMux mux_{deps_.context.router, spaces::Channel::kRelay, deps_.context.node.executor, *this};
  std::map<std::shared_ptr<SplicedConnection>, coord::SpacePort::Wire> connections_;
  std::map<StreamId, std::pair<GroupId, RelayedStream*>> streams_;
  std::map<std::uint64_t, PendingQuery> pending_queries_;
  std::map<std::uint64_t, PendingCall> pending_calls_;
  CallHandler call_handler_;
  std::set<NodeId> announced_to_;  // The peers that have been sent this node's current URLs.
  std::uint64_t last_id_ = 0;
  bool draining_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
