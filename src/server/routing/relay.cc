#include "server/routing/relay.h"

#include "spaces/forwarding/wire.h"

namespace quorate::server::spaces {
namespace {

// A message is this, an id, and what is named here (spaces/forwarding/wire.h).
enum class Relayed : std::uint8_t {
  kOpen = 1,      // SpacePort::Wire, the client's address, its certificate's subject
  kOfPipe = 2,    // Pipe::Word, data
  kQuestion = 3,  // a datagram, its sender's address
  kDnsReply = 4,    // a datagram
  kAdvertisedUrls = 5,     // Signs::own
};

constexpr std::uint64_t kDnsQueryTimeoutNs = 2'000'000'000;

}  // namespace

using fleet::remote::Encode;

Relay::~Relay() {
  while (!splices_.empty()) (*splices_.begin())->Close();
  while (!pipes_.empty()) DeliverToStream(pipes_.begin()->first, Pipe::Word::kClose, {});
}

// ---- connections

void Relay::Accept(const std::string& space, coord::SpacePort::Wire wire, std::unique_ptr<net::Stream> client) {
  const auto fresh =
      std::make_shared<Splice>(parts_.reactor, std::move(client), [this](const auto& over) { splices_.erase(over); });
  splices_.insert(fresh);
  fresh->Greet([this, space, wire](const std::shared_ptr<Splice>& splice) {
    parts_.registry.Enter(space, [this, wire, splice](const SpaceRegistry::Entered& lease) {
      if (splice->open()) lease.ok() ? Lead(*splice, (*lease)->group, wire) : splice->Close();
    });
  });
}

void Relay::Lead(Splice& splice, GroupId group, coord::SpacePort::Wire wire) {
  const ReplicaId node = parts_.backends.ServedBy(group);
  const std::string subject = splice.subject();
  if (node == parts_.context.self) return parts_.services.Serve(group, wire, splice.Release(), subject);
  if (!parts_.context.router.Hears(node) || !mux_.HasCapacity(node, group)) return splice.Close();
  last_id_ += 2;
  mux_.Send(node, group, Encode(Relayed::kOpen, last_id_, wire, splice.peer(), subject));
  splice.Join(MakePipe({node, last_id_}, group, {}));
}

std::unique_ptr<Pipe> Relay::MakePipe(Name name, GroupId group, std::string peer) {
  const auto send = [this, name, group](Pipe::Word word, std::string_view data) {
    mux_.Send(name.first, group, Encode(Relayed::kOfPipe, name.second, word).append(data));
    if (word == Pipe::Word::kClose) pipes_.erase(name);
  };
  auto pipe = std::make_unique<Pipe>(parts_.context.node.executor, std::move(peer), send);
  pipes_[name] = {group, pipe.get()};
  return pipe;
}

void Relay::DeliverToStream(Name name, Pipe::Word word, std::string_view data) {
  const auto found = pipes_.find(name);
  if (found == pipes_.end()) return;
  found->second.second->OnMessage(word, data);
  if (word == Pipe::Word::kClose) pipes_.erase(found);
}

// ---- datagrams

void Relay::ForwardDnsQuery(const std::string& space, std::string_view question, const net::IpAddress& from, Reply reply) {
  parts_.registry.Enter(space, [this, datagram = std::string(question), sender = std::string(from.bytes()),
                             reply = std::move(reply)](const SpaceRegistry::Entered& lease) {
    if (!lease.ok()) return;
    const GroupId group = (*lease)->group;
    const ReplicaId node = parts_.backends.ServedBy(group);
    if (node == parts_.context.self) return reply(AnswerDnsQuery(group, datagram, sender));
    if (!mux_.HasCapacity(node, group)) return;
    questions_[last_id_ += 2] = {parts_.context.now_ns(), reply};
    mux_.Send(node, group, Encode(Relayed::kQuestion, last_id_, datagram, sender));
  });
}

std::string Relay::AnswerDnsQuery(GroupId group, std::string_view question, std::string_view from) const {
  const std::optional<net::IpAddress> sender = net::IpAddress::OfBytes(from);
  consul::Port* port = parts_.services.Consul(group);
  return port != nullptr && sender ? port->AnswerDatagram(question, *sender) : "";
}

// ---- links

void Relay::OnMessage(ReplicaId node, GroupId group, const Bytes& message) {
  fleet::remote::Wire in(message);
  auto kind = Relayed::kOpen;
  std::uint64_t id = 0;
  in(kind, id);
  const Name name(node, id ^ 1);
  std::string from, text;
  if (auto wire = coord::SpacePort::Wire::kDns; kind == Relayed::kOpen && in.Get(&wire, &from, &text)) {
    if (id % 2 == 0 && !pipes_.contains(name)) parts_.services.Serve(group, wire, MakePipe(name, group, from), text);
  } else if (auto word = Pipe::Word::kClose; kind == Relayed::kOfPipe && in.Get(&word)) {
    DeliverToStream(name, word, in.in()->rest());
  } else if (kind == Relayed::kQuestion && in.Get(&text, &from) && mux_.HasCapacity(node, group)) {
    mux_.Send(node, group, Encode(Relayed::kDnsReply, id, AnswerDnsQuery(group, text, from)));
  } else if (kind == Relayed::kDnsReply && in.Get(&text)) {
    if (const auto question = questions_.extract(id)) question.mapped().reply(text);
  } else if (std::vector<std::string> urls; kind == Relayed::kAdvertisedUrls && in.Get(&urls)) {
    parts_.advertised_urls.Learn(node, std::move(urls));
  }
}

void Relay::OnLost(ReplicaId node) {
  OnSilent(node);
  announced_to_.erase(node);
}

void Relay::OnSilent(ReplicaId node) {
  for (auto at = pipes_.lower_bound({node, 0}); at != pipes_.end() && at->first.first == node;) {
    const auto [name, pipe] = *at++;
    mux_.Send(node, pipe.first, Encode(Relayed::kOfPipe, name.second, Pipe::Word::kClose));  // for when it is back
    DeliverToStream(name, Pipe::Word::kClose, {});
  }
}

void Relay::Poll() {
  const fleet::SpaceContext& context = parts_.context;
  while (!questions_.empty() && questions_.begin()->second.sent_ns + kDnsQueryTimeoutNs < context.now_ns()) {
    questions_.erase(questions_.begin());
  }
  if (context.table().all().empty()) return;  // an older build may be among them
  for (const auto& [node_tag, peer] : context.router.peers()) {
    if (!peer.link || !announced_to_.insert(peer.node).second) continue;
    mux_.Send(peer.node, coord::kSystemGroup, Encode(Relayed::kAdvertisedUrls, fleet::remote::kNoId, parts_.advertised_urls.own()));
  }
}

}  // namespace quorate::server::spaces
