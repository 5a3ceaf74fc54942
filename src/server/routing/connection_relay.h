// Relay: brings connections and datagrams to the resident of their space, here or on a node that has a copy. They
// travel over the members' links, so the client's address and certificate go along, and that node needs no such port.
// Nodes also tell each other here at which URLs they lead to spaces.
//
// Owned by Entrances. Thread rule: the home thread. A lost or silent link ends what is relayed over it.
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
  struct Dependencies {  // all outlive it
    spaces::SpaceContext& context;
    spaces::SpaceBackends& backends;
    net::Reactor& reactor;
    SpaceRegistry& registry;
    SpaceServices& services;
    AdvertisedUrls& advertised_urls;
  };
  using Reply = std::function<void(std::string_view answer)>;

  explicit ConnectionRelay(const Dependencies& deps) : deps_(deps) {}
  ~ConnectionRelay() override;

  void Accept(const std::string& space, coord::SpacePort::Wire protocol, std::unique_ptr<net::Stream> client);
  void ForwardDnsQuery(const std::string& space, std::string_view query, const net::IpAddress& from,
                       Reply reply);  // of DNS
  void Poll();
  void ReannounceUrls() { announced_to_.clear(); }

 private:
  using StreamId = std::pair<ReplicaId, std::uint64_t>;  // of a pipe: even where it was opened, odd at its other end
  struct PendingQuery {
    std::uint64_t sent_ns = 0;
    Reply reply;
  };

  void OnMessage(ReplicaId node, GroupId group, const Bytes& message) override;
  void OnNodeLost(ReplicaId node) override;
  void OnSilent(ReplicaId node) override;
  void RouteConnection(SplicedConnection& connection, GroupId group, coord::SpacePort::Wire protocol);
  std::unique_ptr<RelayedStream> MakeStream(StreamId stream_id, GroupId group, std::string peer);
  void DeliverToStream(StreamId stream_id, RelayedStream::MessageType type, std::string_view data);
  std::string AnswerDnsQuery(GroupId group, std::string_view query, std::string_view from) const;

  const Dependencies deps_;
  spaces::forwarding::FairMux mux_{deps_.context.router, spaces::Channel::kRelay, deps_.context.node.executor, *this};
  std::set<std::shared_ptr<SplicedConnection>> connections_;
  std::map<StreamId, std::pair<GroupId, RelayedStream*>> streams_;
  std::map<std::uint64_t, PendingQuery> pending_queries_;
  std::set<ReplicaId> announced_to_;  // this node's signs
  std::uint64_t last_id_ = 0;
};

}  // namespace quorate::server
