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
#include "server/routing/lobby.h"
#include "server/routing/residents.h"
#include "server/routing/signs.h"
#include "server/routing/splice.h"
#include "spaces/forwarding/lanes.h"

namespace quorate::server::spaces {

class Relay final : private fleet::remote::FairMux::Receiver {
 public:
  struct Parts {  // all outlive it
    fleet::SpaceContext& context;
    fleet::Backends& backends;
    net::Reactor& reactor;
    SpaceRegistry& registry;
    SpaceServices& services;
    AdvertisedUrls& advertised_urls;
  };
  using Reply = std::function<void(std::string_view answer)>;

  explicit Relay(const Parts& parts) : parts_(parts) {}
  ~Relay() override;

  void Accept(const std::string& space, coord::SpacePort::Wire wire, std::unique_ptr<net::Stream> client);
  void ForwardDnsQuery(const std::string& space, std::string_view question, const net::IpAddress& from, Reply reply);  // of DNS
  void Poll();
  void ReannounceUrls() { announced_to_.clear(); }

 private:
  using Name = std::pair<ReplicaId, std::uint64_t>;  // of a pipe: even where it was opened, odd at its other end
  struct Question {
    std::uint64_t sent_ns = 0;
    Reply reply;
  };

  void OnMessage(ReplicaId node, GroupId group, const Bytes& message) override;
  void OnLost(ReplicaId node) override;
  void OnSilent(ReplicaId node) override;
  void Lead(Splice& splice, GroupId group, coord::SpacePort::Wire wire);
  std::unique_ptr<Pipe> MakePipe(Name name, GroupId group, std::string peer);
  void DeliverToStream(Name name, Pipe::Word word, std::string_view data);
  std::string AnswerDnsQuery(GroupId group, std::string_view question, std::string_view from) const;

  const Parts parts_;
  fleet::remote::FairMux mux_{parts_.context.router, fleet::Channel::kRelay, parts_.context.node.executor, *this};
  std::set<std::shared_ptr<Splice>> splices_;
  std::map<Name, std::pair<GroupId, Pipe*>> pipes_;
  std::map<std::uint64_t, Question> questions_;
  std::set<ReplicaId> announced_to_;  // this node's signs
  std::uint64_t last_id_ = 0;
};

}  // namespace quorate::server::spaces
