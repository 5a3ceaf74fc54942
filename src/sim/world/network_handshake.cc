// The part of Network that stands in for the peer port: the handshake, log positions, and the questions of nodes that
// have no place in the cluster. All decisions are those of the members' own env::PeerGate and server::NodeMembership.
#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"
#include "sim/world/network.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kAnswerTimeoutNs = 3 * kSecond;
constexpr std::uint64_t kPositionIntervalNs = 500 * kMillisecond;

}  // namespace

bool Network::Lists(ReplicaId member, ReplicaId peer) const {
  const auto book = books_.find(member);
  return book == books_.end() || book->second.contains(peer);
}

bool Network::Dials(ReplicaId from, ReplicaId to) const {
  const auto book = books_.find(from);
  if (book == books_.end()) return true;
  const auto known = book->second.find(to);
  return known != book->second.end() && known->second == addresses_.at(to);
}

std::optional<env::PeerRejection> Network::Call(ReplicaId listener, env::PeerHello hello) {
  env::PeerGate& gate = *hosts_.at(listener).peer_port.gate;
  const ReplicaId member = hello.sender;
  hello.receiver = listener;
  const std::optional<env::PeerRejection> reason = gate.Check(hello, {}, Lists(listener, member));
  if (reason || !Lists(listener, member) || !gate.NeedsProbe(hello)) return reason;

  const bool answers = Listening(member) && Dials(listener, member) && !cut(listener, member) && !cut(member, listener);
  return gate.CheckProbe(hello, answers ? std::optional(hosts_.at(member).peer_port.gate->Hello({})) : std::nullopt);
}

bool Network::ShakeHands(ReplicaId caller, ReplicaId listener) {
  env::PeerGate* const gate = hosts_.at(caller).peer_port.gate;
  if (gate == nullptr) return true;

  ReplicaId refused = caller;
  std::optional<env::PeerRejection> reason = Call(listener, gate->Hello(listener));
  if (!reason) {
    refused = listener;
    reason = gate->Check(hosts_.at(listener).peer_port.gate->Hello(caller), listener, /*is_listed=*/true);
  }
  if (!reason) return true;
  scheduler_.After(options_.delay_min_ns, hosts_.at(refused).process,
                   [this, refused, reason] { hosts_.at(refused).peer_port.on_refused(*reason); });
  return false;
}

void Network::CompleteHandshake(ReplicaId at, ReplicaId peer) {
  env::PeerGate* const gate = hosts_.at(at).peer_port.gate;
  if (gate == nullptr) return;
  const PeerPort& theirs = hosts_.at(peer).peer_port;
  CHECK(gate->OnLinked(theirs.gate->Hello(at)).ok());
  gate->OnRecords(theirs.gate->incarnations().all());
  theirs.on_accepted();
}

std::uint64_t Network::PositionOf(ReplicaId member) const {
  const PeerPort& port = hosts_.at(member).peer_port;
  return port.gate == nullptr ? 0 : port.position();
}

void Network::TellPosition(ReplicaId to, ReplicaId from, std::uint64_t position) {
  if (env::PeerGate* const gate = hosts_.at(to).peer_port.gate) gate->incarnations().OnPosition(from, position);
}

// As TcpTransport does, also to the peers that are sent nothing else.
void Network::TellPositionsRegularly() {
  for (const auto& [from, sender] : hosts_) {
    for (const auto& [to, receiver] : hosts_) {
      if (from != to && Hears(to, from)) TellPosition(to, from, PositionOf(from));
    }
  }
  scheduler_.After(kPositionIntervalNs, kSimulator, [this] { TellPositionsRegularly(); });
}

std::vector<env::HostPort> Network::AddressesBeside(ReplicaId member) const {
  std::vector<env::HostPort> others;
  for (const auto& [id, address] : addresses_) {
    if (address != addresses_.at(member) && !hosts_.at(id).gone && std::ranges::count(others, address) == 0)
      others.push_back(address);
  }
  return others;
}

void Network::Ask(ReplicaId from, ProcessId process, const env::HostPort& address, const std::string& request,
                  Answer done) {
  const auto pending = std::make_shared<Answer>(std::move(done));
  const auto answer_after = [this, process, pending](std::uint64_t delay_ns, const Result<std::string>& answer) {
    scheduler_.After(delay_ns, process, [pending, answer] {
      if (*pending) std::exchange(*pending, nullptr)(answer);
    });
  };
  const auto asked = std::ranges::find_if(
      addresses_, [&](const auto& entry) { return entry.second == address && Listening(entry.first); });
  if (asked == addresses_.end()) {
    answer_after(options_.delay_max_ns, Status::Unavailable("nobody listens"));
    return;
  }

  answer_after(kAnswerTimeoutNs, Status::Unavailable("no answer"));
  const ReplicaId to = asked->first;
  if (cut(from, to) || cut(to, from)) return;
  scheduler_.After(FrameDelay(PairOf(from, to)), hosts_.at(to).process, [this, from, to, request, answer_after] {
    answer_after(FrameDelay(PairOf(from, to)), hosts_.at(to).peer_port.on_request(request));
  });
}

}  // namespace quorate::sim
