#include "server/etcd_switch/state_exchange.h"

#include <chrono>
#include <utility>

#include "base/codec.h"
#include "base/hex.h"
#include "base/time_units.h"
#include "node/config/secrets.h"
#include "node/directory/lineage.h"
#include "node/membership/join.h"
#include "server/etcd_switch/etcd_peer_monitor.h"

namespace quorate::server::etcd_switch {
namespace {

// The first bytes of the messages. They differ from those of the other requests that are sent in place of a handshake.
constexpr std::uint8_t kStateRequest = 'E';
constexpr std::uint8_t kStateAnswer = 'S';
constexpr std::uint8_t kRefusalAnswer = 'R';

constexpr std::size_t kPolledPeersMax = 64;
constexpr auto kPollInterval = std::chrono::milliseconds(50);
constexpr auto kIdlePollInterval = std::chrono::milliseconds(200);
constexpr std::uint64_t kIdleTimerNs = std::uint64_t{365} * 86'400 * kSecond;

struct StateRequest {
  ClusterId cluster;
  HostPort sender;  // The log of the receiver may end before the sender was added.
};

std::string EncodeStateRequest(const StateRequest& request) {
  Writer w;
  w.Put8(kStateRequest);
  w.Put64(request.cluster.value);
  w.PutBytes(request.sender.host);
  w.PutVarint(request.sender.port);
  return std::move(w).Take();
}

std::optional<StateRequest> DecodeStateRequest(std::string_view input) {
  Reader r(input);
  if (r.Get8() != kStateRequest) return std::nullopt;
  StateRequest request;
  request.cluster = ClusterId(r.Get64());
  request.sender.host = r.GetBytes();
  request.sender.port = static_cast<std::uint16_t>(r.GetVarint());
  return r.Done() ? std::optional(std::move(request)) : std::nullopt;
}

std::string StateAnswer(const SwitchState& state) {
  return static_cast<char>(kStateAnswer) + EncodeSwitchState(state);
}

}  // namespace

std::optional<std::string> AnswerAsConverted(const ServeConfig& config, bool has_data, std::string_view request) {
  const std::optional<StateRequest> asked = DecodeStateRequest(request);
  if (!asked) return std::nullopt;
  if (SupersededClusters(config.token).contains(asked->cluster)) {
    return static_cast<char>(kRefusalAnswer) +
           ("member " + config.name + " has replaced the cluster " + Hex(asked->cluster.value) + " by a recovered one");
  }
  const auto end = SwitchedAt(config.token);
  if (!end || !has_data || asked->cluster != config.cluster) return std::string();
  SwitchState state;
  state.cluster = config.cluster;
  state.phase = Phase::kConverted;
  state.log.owner = config.self;
  state.accepted.end = {end->first, end->second};
  state.accepted.membership.members = InfosOf(config);
  return StateAnswer(state);
}

Result<std::unique_ptr<StateExchange>> StateExchange::Open(const ServeConfig& config, const SwitchState& state) {
  ASSIGN_OR_RETURN(std::shared_ptr<env::TlsContext> tls, OpenTls("peer-", config.peer_tls));
  std::unique_ptr<StateExchange> exchange(new StateExchange(state, tls));
  const std::vector<Member> members = AddressesOf(state.log.membership.members);
  exchange->cluster_ = state.cluster;
  exchange->own_address_ = config.advertise_peer;
  for (const Member& member : members) {
    if (member.id == state.log.owner) exchange->own_address_ = member.peer;
  }
  exchange->request_ = EncodeStateRequest({state.cluster, exchange->own_address_});

  env::TcpTransportOptions options;
  options.cluster = state.cluster;
  options.self = state.log.owner;
  options.incarnation = Incarnation(1);
  options.protocol = consensus::ProtocolName(config.protocol);
  options.listen = config.listen_peer.ToString();
  options.also_listen = config.more_listen_peers;
  options.tls = std::move(tls);
  options.on_join = [self = exchange.get()](std::string_view request, bool) { return self->Answer(request); };
  options.only_join = true;
  ASSIGN_OR_RETURN(exchange->transport_,
                   env::TcpTransport::Open(exchange->executor_, exchange->random_, std::move(options)));
  exchange->server_ = std::thread([self = exchange.get()] {
    self->transport_->Start(self);
    self->executor_.After(kIdleTimerNs, [] {});
    self->executor_.Run();
    self->transport_.reset();
  });
  const std::lock_guard lock(exchange->mutex_);
  exchange->AddPeers(members);
  exchange->AddPeers(config.members);
  return exchange;
}

StateExchange::~StateExchange() {
  Close();
  pollers_.clear();
}

void StateExchange::Close() {
  {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    for (std::jthread& poller : pollers_) poller.request_stop();
  }
  if (!server_.joinable()) return;
  executor_.Post([this] { executor_.Stop(); });
  server_.join();
}

void StateExchange::Publish(const SwitchState& state) {
  const std::lock_guard lock(mutex_);
  state_ = state;
}

std::map<std::string, StateExchange::Contact> StateExchange::contacts() const {
  const std::lock_guard lock(mutex_);
  return contacts_;
}

std::string StateExchange::Answer(std::string_view request) {
  // A member with an empty directory must not found a cluster beside this one. It joins after the switch.
  if (const std::optional<Claim> claim = DecodeClaim(request))
    return EncodeStanding(claim->founder ? Standing::kBegun : Standing::kNone);
  const std::optional<StateRequest> asked = DecodeStateRequest(request);
  if (!asked || asked->cluster != cluster_) return {};
  const std::lock_guard lock(mutex_);
  AddPeers({{ReplicaId(), {}, asked->sender}});
  return StateAnswer(state_);
}

void StateExchange::AddPeers(const std::vector<Member>& members) {
  for (const Member& member : members) {
    if (closed_ || contacts_.size() == kPolledPeersMax) return;
    if (member.peer.port == 0 || member.peer == own_address_ || !contacts_.try_emplace(member.peer.ToString()).second)
      continue;
    pollers_.emplace_back([this, peer = member.peer](const std::stop_token& stop) { Poll(stop, peer); });
  }
}

void StateExchange::Poll(const std::stop_token& stop, const HostPort& peer) {
  for (Contact contact; !stop.stop_requested();) {
    contact = Ask(peer, contact);
    {
      const std::lock_guard lock(mutex_);
      contacts_[peer.ToString()] = contact;
      if (contact.state) AddPeers(AddressesOf(contact.state->log.membership.members));
    }
    const bool is_electing = contact.state && contact.state->phase != Phase::kWaiting;
    std::this_thread::sleep_for(is_electing ? kPollInterval : kIdlePollInterval);
  }
}

// Tries what worked last time first. etcd lets Quorate's request time out, and Quorate logs a warning for etcd's.
StateExchange::Contact StateExchange::Ask(const HostPort& peer, const Contact& previous) const {
  if (previous.runs_etcd && RunsEtcd(peer, tls_)) return previous;
  Contact contact;
  const Result<std::string> answer = AskPeer(peer, tls_.get(), request_);
  if (!answer.ok()) {
    contact.runs_etcd = !previous.state && RunsEtcd(peer, tls_);
  } else if (answer->starts_with(static_cast<char>(kRefusalAnswer))) {
    contact.refusal = answer->substr(1);
  } else if (answer->starts_with(static_cast<char>(kStateAnswer))) {
    contact.state = DecodeSwitchState(std::string_view(*answer).substr(1));
    if (contact.state && contact.state->cluster != cluster_) contact.state.reset();
  }
  return contact;
}

}  // namespace quorate::server::etcd_switch
