#include "server/switching/state_exchange.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/codec.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/time_units.h"
#include "lifecycle/lineage.h"
#include "node/config/secrets.h"
#include "node/membership/join.h"

namespace quorate::server::switching {
namespace {

// The first bytes of the messages. They differ from those of the other requests that are sent in place of a handshake.
constexpr std::uint8_t kStateRequest = 'E';
constexpr std::uint8_t kStateAnswer = 'S';
constexpr std::uint8_t kRefusalAnswer = 'R';
constexpr std::uint8_t kBusyAnswer = 'B';
constexpr std::uint8_t kDigestRequest = 'H';  // The cluster id and an offset follow.
constexpr std::uint8_t kDigestAnswer = 'D';   // A page follows. Only the last one is short.

constexpr std::size_t kDigestPageBytes = 256 << 10;
constexpr std::size_t kEncodedDigestBytesMax = 1 << 30;  // More than a database of 8 GiB can yield.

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
  if (!end || !has_data) return std::string();
  const ClusterId expected = end->from == SwitchPoint::From::kEtcd ? config.cluster : ZooKeeperSwitchId(config);
  if (asked->cluster != expected) return std::string();

  SwitchState state;
  state.cluster = config.cluster;
  state.phase = Phase::kConverted;
  state.log.owner = config.self;
  state.accepted.end = {end->term, end->index};
  state.accepted.membership.members = InfosOf(config);
  return StateAnswer(state);
}

Result<std::unique_ptr<StateExchange>> StateExchange::Open(const ServeConfig& config, const SwitchState& state) {
  ASSIGN_OR_RETURN(std::shared_ptr<env::TlsContext> tls, OpenTls("peer-", config.peer_tls));
  std::unique_ptr<StateExchange> exchange(new StateExchange(state, tls, OldServerOf(config)));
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
  if (config.listen_peer.port != 0) options.listen = ZooKeeperBindAddress(config, config.listen_peer).ToString();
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
  const std::lock_guard lock(mutex_);  // The object stays while the member runs, and digests are large.
  std::string().swap(encoded_digest_);
  contacts_.clear();
}

void StateExchange::PublishDigest(const etcd_file::HistoryDigest& digest) {
  const std::lock_guard lock(mutex_);
  encoded_digest_ = EncodeHistoryDigest(digest);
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
  const std::lock_guard lock(mutex_);
  if (Reader r(request); r.Get8() == kDigestRequest && r.Get64() == cluster_.value) {
    const std::size_t offset = std::min<std::uint64_t>(r.GetVarint(), encoded_digest_.size());
    return static_cast<char>(kDigestAnswer) + encoded_digest_.substr(offset, kDigestPageBytes);
  }
  const std::optional<StateRequest> asked = DecodeStateRequest(request);
  if (!asked || asked->cluster != cluster_) return {};
  AddPeers({{ReplicaId(), {}, asked->sender}});
  return encoded_digest_.empty() ? std::string(1, kBusyAnswer) : StateAnswer(state_);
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
      if (closed_) return;
      contacts_[peer.ToString()] = contact;
      if (contact.state) AddPeers(AddressesOf(contact.state->log.membership.members));
    }
    const bool is_electing = contact.is_in_trial || (contact.state && contact.state->phase != Phase::kWaiting);
    std::this_thread::sleep_for(is_electing ? kPollInterval : kIdlePollInterval);
  }
}

// Tries what worked last time first. etcd lets Quorate's request time out, and Quorate logs a warning for etcd's.
StateExchange::Contact StateExchange::Ask(const HostPort& peer, const Contact& previous) const {
  if (previous.runs_old_server && old_server_->RunsAt(peer, tls_)) return previous;
  Contact contact;
  const Result<std::string> answer = AskPeer(peer, tls_.get(), request_);
  if (!answer.ok()) {
    contact.runs_old_server = !previous.state && old_server_->RunsAt(peer, tls_);
  } else if (answer->starts_with(static_cast<char>(kBusyAnswer))) {
    contact.is_in_trial = true;
  } else if (answer->starts_with(static_cast<char>(kRefusalAnswer))) {
    contact.refusal = answer->substr(1);
  } else if (answer->starts_with(static_cast<char>(kStateAnswer))) {
    contact.state = DecodeSwitchState(std::string_view(*answer).substr(1));
    // A converted member has checked the id. If it comes from ZooKeeper, it answers with the id of the new cluster.
    if (contact.state && contact.state->cluster != cluster_ && contact.state->phase != Phase::kConverted)
      contact.state.reset();
  }
  if (!contact.state || contact.state->phase == Phase::kConverted) return contact;
  const bool is_known = previous.state && previous.state->log.end == contact.state->log.end;
  const auto digest = is_known ? previous.digest : FetchDigest(peer);
  if (!digest.ok()) return {};
  contact.digest = *digest;
  return contact;
}

Result<std::shared_ptr<const etcd_file::HistoryDigest>> StateExchange::FetchDigest(const HostPort& peer) const {
  std::string encoded;
  for (bool has_more = true; has_more && encoded.size() < kEncodedDigestBytesMax;) {
    Writer request;
    request.Put8(kDigestRequest);
    request.Put64(cluster_.value);
    request.PutVarint(encoded.size());
    const Result<std::string> page = AskPeer(peer, tls_.get(), std::move(request).Take());
    if (page.status().code() == StatusCode::kUnimplemented) {
      LogWarn("the keys of " + peer.ToString() + " cannot be compared, because it has just switched");
      return {nullptr};
    }
    RETURN_IF_ERROR(page.status());
    encoded.append(*page, 1);
    has_more = page->size() > kDigestPageBytes;
  }
  std::optional<etcd_file::HistoryDigest> digest = etcd_file::DecodeHistoryDigest(encoded);
  if (!digest) return Status::DataLoss("the digest does not decode");
  return std::make_shared<const etcd_file::HistoryDigest>(*std::move(digest));
}

}  // namespace quorate::server::switching
