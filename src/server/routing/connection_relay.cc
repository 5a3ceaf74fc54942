#include "server/routing/connection_relay.h"

#include <algorithm>

#include "base/time_units.h"
#include "coord/auth/certificate_scope.h"
#include "spaces/forwarding/wire_codec.h"

namespace quorate::server {
namespace {

// A message consists of its type, an id, and the fields listed here, encoded by spaces/forwarding/wire_codec.h.
enum class RelayMessage : std::uint8_t {
  kOpen = 1,            // SpacePort::Wire, the client's address, its certificate's subject (Consul: common name)
  kStream = 2,          // RelayedStream::MessageType, data
  kDnsQuery = 3,        // a datagram, its sender's address
  kDnsReply = 4,        // a datagram
  kAdvertisedUrls = 5,  // AdvertisedUrls::local()
  kCall = 6,            // a request
  kCallReply = 7,       // Status, the response
  kDrain = 8,           // no fields
};

constexpr std::uint64_t kDnsQueryTimeoutNs = 2 * kSecond;
constexpr std::uint64_t kCallTimeoutNs = 12 * kSecond;

}  // namespace

using spaces::forwarding::Encode;

ConnectionRelay::~ConnectionRelay() {
  while (!connections_.empty()) connections_.begin()->first->Close();
  while (!streams_.empty()) DeliverToStream(streams_.begin()->first, RelayedStream::MessageType::kClose, {});
}

// ---- connections

void ConnectionRelay::Accept(const std::string& space, coord::SpacePort::Wire protocol,
                             std::unique_ptr<net::Stream> client) {
  const auto accepted = std::make_shared<SplicedConnection>(deps_.reactor, std::move(client),
                                                            [this](const auto& closed) { connections_.erase(closed); });
  connections_.emplace(accepted, protocol);
  accepted->AwaitHandshake([this, space, protocol](const std::shared_ptr<SplicedConnection>& connection) {
    if (deps_.require_auth && protocol == coord::SpacePort::Wire::kZooKeeper &&
        !coord::CertificateBelongsTo(connection->common_name(), space))
      return connection->Close();
    deps_.registry.Resolve(space, [this, space, protocol, connection](const SpaceRegistry::ResolveResult& handle) {
      if (!connection->open()) return;
      // With --require-auth, Consul's port needs a token instead. DNS has no certificates.
      const bool needs_certificate = handle.ok() && !deps_.require_auth && protocol != coord::SpacePort::Wire::kDns &&
                                     (*handle)->protection->load().admission == coord::SpaceAdmission::kOwnCa;
      if (!handle.ok() || (needs_certificate && !coord::CertificateBelongsTo(connection->common_name(), space))) {
        connection->Close();
      } else {
        RouteConnection(*connection, (*handle)->group, protocol);
      }
    });
  });
}

void ConnectionRelay::RouteConnection(SplicedConnection& connection, GroupId group, coord::SpacePort::Wire protocol) {
  const NodeId node = deps_.backends.ServedBy(group);
  const std::string subject =
      protocol == coord::SpacePort::Wire::kConsul ? connection.common_name() : connection.subject();
  if (node == deps_.context.self) return deps_.services.Serve(group, protocol, connection.Release(), subject);
  if (!deps_.context.router.IsReachable(node) || !mux_.HasCapacity(node, group)) return connection.Close();
  last_id_ += 2;
  mux_.Send(node, group, Encode(RelayMessage::kOpen, last_id_, protocol, connection.peer(), subject));
  connection.SpliceTo(MakeStream({node, last_id_}, group, {}));
  if (draining_) mux_.Send(node, group, Encode(RelayMessage::kDrain, spaces::forwarding::kNoId));
}

std::unique_ptr<RelayedStream> ConnectionRelay::MakeStream(StreamId stream_id, GroupId group, std::string peer) {
  const auto send = [this, stream_id, group](RelayedStream::MessageType type, std::string_view data) {
    mux_.Send(stream_id.first, group, Encode(RelayMessage::kStream, stream_id.second, type).append(data));
    if (type == RelayedStream::MessageType::kClose) streams_.erase(stream_id);
  };
  auto stream = std::make_unique<RelayedStream>(deps_.context.node.executor, std::move(peer), send);
  streams_[stream_id] = {group, stream.get()};
  return stream;
}

void ConnectionRelay::DeliverToStream(StreamId stream_id, RelayedStream::MessageType type, std::string_view data) {
  const auto found = streams_.find(stream_id);
  if (found == streams_.end()) return;
  found->second.second->OnMessage(type, data);
  if (type == RelayedStream::MessageType::kClose) streams_.erase(found);
}

void ConnectionRelay::Drain() {
  draining_ = true;
  std::set<std::pair<NodeId, GroupId>> servers;
  for (const auto& [stream_id, stream] : streams_) {
    if (stream_id.second % 2 == 0) servers.emplace(stream_id.first, stream.first);
  }
  for (const auto& [node, group] : servers)
    mux_.Send(node, group, Encode(RelayMessage::kDrain, spaces::forwarding::kNoId));
}

bool ConnectionRelay::drained() const {
  return std::ranges::all_of(connections_, [](const auto& entry) {
    return entry.second == coord::SpacePort::Wire::kDns || entry.first->output_delivered();
  });
}

void ConnectionRelay::DrainStreamsOf(NodeId node, GroupId group) {
  std::set<std::string> clients;
  for (auto at = streams_.lower_bound({node, 0}); at != streams_.end() && at->first.first == node; ++at) {
    if (at->first.second % 2 != 0 && at->second.first == group) clients.insert(at->second.second->peer());
  }
  deps_.services.DrainClients(group, clients);
}

// ---- datagrams

void ConnectionRelay::ForwardDnsQuery(const std::string& space, std::string_view query, const net::IpAddress& from,
                                      Reply reply) {
  deps_.registry.Resolve(space, [this, datagram = std::string(query), sender = std::string(from.bytes()),
                                 reply = std::move(reply)](const SpaceRegistry::ResolveResult& handle) {
    if (!handle.ok()) return;
    const GroupId group = (*handle)->group;
    const NodeId node = deps_.backends.ServedBy(group);
    if (node == deps_.context.self) return reply(AnswerDnsQuery(group, datagram, sender));
    if (!mux_.HasCapacity(node, group)) return;
    pending_queries_[last_id_ += 2] = {deps_.context.now_ns(), reply};
    mux_.Send(node, group, Encode(RelayMessage::kDnsQuery, last_id_, datagram, sender));
  });
}

std::string ConnectionRelay::AnswerDnsQuery(GroupId group, std::string_view query, std::string_view from) const {
  const std::optional<net::IpAddress> sender = net::IpAddress::FromBytes(from);
  consul::Port* port = deps_.services.GetOrStartConsul(group);
  return port != nullptr && sender ? port->AnswerDatagram(query, *sender) : "";
}

// ---- calls

void ConnectionRelay::Call(GroupId group, const std::string& request, CallDone done) {
  const NodeId node = deps_.backends.ServedBy(group);
  if (node == deps_.context.self) return call_handler_(group, request, std::move(done));
  if (!deps_.context.router.IsReachable(node) || !mux_.HasCapacity(node, group))
    return done(Status::Unavailable("quorate: no replica of the space can be reached"));
  pending_calls_[last_id_ += 2] = {deps_.context.now_ns(), std::move(done)};
  mux_.Send(node, group, Encode(RelayMessage::kCall, last_id_, request));
}

void ConnectionRelay::ServeCall(NodeId node, GroupId group, std::uint64_t id, const std::string& request) {
  if (!call_handler_ || !mux_.HasCapacity(node, group)) return;
  call_handler_(group, request, lifetime_.Guard([this, node, group, id](const Result<std::string>& response) {
    const Status status = response.ok() ? Status::Ok() : response.status();
    mux_.Send(node, group, Encode(RelayMessage::kCallReply, id, status, response.ok() ? *response : std::string()));
  }));
}

// ---- links

void ConnectionRelay::OnMessage(NodeId node, GroupId group, const Bytes& message) {
  spaces::forwarding::WireCodec in(message);
  auto kind = RelayMessage::kOpen;
  std::uint64_t id = 0;
  in(kind, id);
  const StreamId stream_id(node, id ^ 1);
  std::string from, payload;
  if (auto protocol = coord::SpacePort::Wire::kDns; kind == RelayMessage::kOpen && in.Get(&protocol, &from, &payload)) {
    if (id % 2 != 0 || streams_.contains(stream_id)) return;
    std::unique_ptr<RelayedStream> stream = MakeStream(stream_id, group, from);
    if (protocol == coord::SpacePort::Wire::kConsul) stream->set_certificate_name(payload);
    deps_.services.Serve(group, protocol, std::move(stream), payload);
  } else if (auto type = RelayedStream::MessageType::kClose; kind == RelayMessage::kStream && in.Get(&type)) {
    DeliverToStream(stream_id, type, in.in()->rest());
  } else if (kind == RelayMessage::kDrain) {
    DrainStreamsOf(node, group);
  } else if (kind == RelayMessage::kDnsQuery && in.Get(&payload, &from) && mux_.HasCapacity(node, group)) {
    mux_.Send(node, group, Encode(RelayMessage::kDnsReply, id, AnswerDnsQuery(group, payload, from)));
  } else if (kind == RelayMessage::kDnsReply && in.Get(&payload)) {
    if (const auto query = pending_queries_.extract(id)) query.mapped().reply(payload);
  } else if (kind == RelayMessage::kCall && in.Get(&payload)) {
    ServeCall(node, group, id, payload);
  } else if (Status status; kind == RelayMessage::kCallReply && in.Get(&status, &payload)) {
    if (const auto call = pending_calls_.extract(id))
      status.ok() ? call.mapped().done(std::move(payload)) : call.mapped().done(status);
  } else if (std::vector<std::string> urls; kind == RelayMessage::kAdvertisedUrls && in.Get(&urls)) {
    deps_.advertised_urls.SetForNode(node, std::move(urls));
  }
}

void ConnectionRelay::OnNodeLost(NodeId node) {
  OnSilent(node);
  announced_to_.erase(node);
}

void ConnectionRelay::OnSilent(NodeId node) {
  for (auto at = streams_.lower_bound({node, 0}); at != streams_.end() && at->first.first == node;) {
    const auto [stream_id, stream] = *at++;
    mux_.Send(node, stream.first,
              // Sent in case it returns.
              Encode(RelayMessage::kStream, stream_id.second, RelayedStream::MessageType::kClose));
    DeliverToStream(stream_id, RelayedStream::MessageType::kClose, {});
  }
}

void ConnectionRelay::Poll() {
  const spaces::SpaceContext& context = deps_.context;
  while (!pending_queries_.empty() &&
         pending_queries_.begin()->second.sent_ns + kDnsQueryTimeoutNs < context.now_ns()) {
    pending_queries_.erase(pending_queries_.begin());
  }
  while (!pending_calls_.empty() && pending_calls_.begin()->second.sent_ns + kCallTimeoutNs < context.now_ns()) {
    pending_calls_.extract(pending_calls_.begin())
        .mapped()
        .done(Status::Unavailable("quorate: the space's replica did not respond"));
  }
  // Only the member lists of spaces and the profiles of a secure cluster need the URLs.
  if (context.table().all().empty() && !deps_.require_auth) return;
  for (const auto& [node_tag, peer] : context.router.peers()) {
    if (!peer.link || !announced_to_.insert(peer.node).second) continue;
    mux_.Send(peer.node, coord::kSystemGroup,
              Encode(RelayMessage::kAdvertisedUrls, spaces::forwarding::kNoId, deps_.advertised_urls.local()));
  }
}

}  // namespace quorate::server
