#include "server/zookeeper/ensemble_view.h"

#include <algorithm>
#include <charconv>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/znode/feed.h"
#include "coord/znode/paths.h"
#include "coord/znode/tree.h"
#include "node/config/zookeeper/java_properties.h"
#include "node/config/zookeeper/settings.h"
#include "node/membership/join.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::uint64_t kEnsembleTickNs = 100 * kMillisecond;
constexpr std::uint64_t kEnsemblePollIntervalNs = 500 * kMillisecond;
constexpr std::uint64_t kReconfigGraceNs = 3 * kSecond;

env::HostPort PeerAddressOf(const coord::MemberInfo& member) {
  const std::vector<Member> addresses = AddressesOf({member});
  return addresses.empty() ? env::HostPort() : addresses.front().peer;
}

}  // namespace

ReplicaId UnusedMemberId(ServerId id, const env::HostPort& quorum, const ServeConfig& config,
                         const coord::Machine& machine, env::Random& random) {
  std::vector<ReplicaId> used = machine.removed_members();
  for (const coord::MemberInfo& member : machine.members()) used.push_back(member.id);
  ReplicaId member = MakeReplicaId(MemberNameOf(id), quorum, config.token);
  while (std::ranges::count(used, member) != 0) member = ReplicaId(random.Next() >> 1 | 1);
  return member;
}

std::optional<ServerId> EnsembleView::Servers::IdOf(ReplicaId member) const {
  for (const auto& [id, member_id] : members) {
    if (member_id == member) return id;
  }
  return std::nullopt;
}

EnsembleView::EnsembleView(const Port::Context& context)
    : context_(context),
      settings_(context.config.zookeeper->ensemble),
      last_non_leader_ns_(context.clock.MonotonicNs()) {
  timer_ = context_.executor.After(kEnsembleTickNs, [this] { Tick(); });
}

EnsembleView::Servers EnsembleView::CurrentServers(const ServerLines& preferred) const {
  ServerLines known = preferred;
  known.merge(ReadPublished().lines);
  known.insert(settings_.servers.begin(), settings_.servers.end());
  std::vector<coord::MemberInfo> members = context_.host.backend().members();
  std::stable_sort(members.begin(), members.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  Servers servers;
  const auto assign = [&](const coord::MemberInfo& member, ServerId id, ServerLine line) {
    if (servers.IdOf(member.id) || servers.members.contains(id)) return;
    env::HostPort peer = PeerAddressOf(member);
    if (peer.port > settings_.peer_port_offset) peer.port -= static_cast<std::uint16_t>(settings_.peer_port_offset);
    if (line.client.host == line.quorum.host && !IsAnyHost(line.client.host)) line.client.host = peer.host;
    if (line.election_port == peer.port) line.election_port = 0;  // Java clients reject a line with equal ports.
    servers.lines[id] = {peer, line.election_port, member.learner, line.client};
    servers.members[id] = member.id;
  };
  // Match each member to a line by its address, or else by its name. Any other member gets the lowest free id, once it
  // has started.
  for (const ServerLines& lines : {preferred, ReadPublished().lines, settings_.servers}) {
    for (const coord::MemberInfo& member : members) {
      for (const auto& [id, line] : lines) {
        if (settings_.PeerAddress(line) == PeerAddressOf(member)) assign(member, id, line);
      }
    }
  }
  std::erase_if(members, [](const coord::MemberInfo& member) { return member.name.empty(); });
  for (const coord::MemberInfo& member : members) {
    const std::optional<ServerId> id = ParseServerId(member.name.substr(1));
    if (id && MemberNameOf(*id) == member.name) assign(member, *id, known[*id]);
  }
  for (const coord::MemberInfo& member : members) {
    for (ServerId id = 1; !servers.IdOf(member.id); ++id) assign(member, id, {});
  }
  return servers;
}

EnsembleView::PublishedConfig EnsembleView::ReadPublished(coord::Machine& machine) {
  const std::optional<coord::Znode> node = machine.znodes().tree().Find(coord::kConfigZnode);
  if (!node) return {};
  Properties properties;
  ParseJavaProperties(node->data, "", &properties);
  PublishedConfig published{std::string(node->data.substr(0, node->data.rfind("version="))),
                            TakeServerLines(properties), 0, node->mzxid};
  const std::string version = properties.Take("version").value_or("");
  std::from_chars(version.data(), version.data() + version.size(), published.version, 16);
  return published;
}

ServerId EnsembleView::OwnId() const {
  if (settings_.myid) return *settings_.myid;
  return IsStandalone() ? 0 : CurrentServers().IdOf(context_.config.self).value_or(0);
}

bool EnsembleView::IsStandalone() const {
  return settings_.standalone_enabled && context_.host.backend().members().size() == 1;
}

std::uint64_t EnsembleView::LeaderUptimeNs() const {
  return context_.clock.MonotonicNs() - last_non_leader_ns_;
}

void EnsembleView::Propose(coord::CommandBody body, std::optional<coord::Origin> origin,
                           std::function<void(const Result<coord::CommandOutcome>&)> done) {
  coord::RequestContext context;
  context.who = coord::ServerIdentity();
  coord::Command command{{}, std::move(body)};
  command.envelope.origin = std::move(origin);
  context_.host.backend().Propose(
      context, std::move(command),
      lifetime_.Guard([done = std::move(done)](const Result<coord::CommandOutcome>& outcome) {
        outcome.ok() && !outcome->status.ok() ? done(outcome->status) : done(outcome);
      }));
}

void EnsembleView::Tick() {
  timer_ = context_.executor.After(kEnsembleTickNs, [this] { Tick(); });
  const std::uint64_t now_ns = context_.clock.MonotonicNs();
  if (context_.backend.cluster().leader != context_.config.self) last_non_leader_ns_ = now_ns;
  coord::Machine& machine = context_.host.machine();
  if (now_ns < next_poll_ns_ || !context_.host.catch_up_state().caught_up()) return;
  if (machine.znodes().tree().importing()) {
    rewrite_after_ns_ = 0;  // Replace the old ensemble's addresses right after the import.
    return;
  }
  std::optional<coord::CommandBody> update = NextUpdate();
  next_poll_ns_ = update ? UINT64_MAX : now_ns + kEnsemblePollIntervalNs;
  if (!update) return;

  const auto schedule_poll = [this](bool succeeded) {
    next_poll_ns_ = succeeded ? 0 : context_.clock.MonotonicNs() + kEnsemblePollIntervalNs;
  };
  if (std::holds_alternative<coord::AddMember>(*update)) {
    context_.host.backend().ChangeMembers(
        *std::move(update), lifetime_.Guard([schedule_poll](const Status& status) { schedule_poll(status.ok()); }));
  } else {
    Propose(*std::move(update), std::nullopt,
            [schedule_poll](const Result<coord::CommandOutcome>& outcome) { schedule_poll(outcome.ok()); });
  }
}

std::optional<coord::CommandBody> EnsembleView::NextUpdate() {
  const std::uint64_t now_ns = context_.clock.MonotonicNs();
  const bool is_leader = context_.backend.cluster().leader == context_.config.self;
  PublishedConfig published = ReadPublished();
  const Servers servers = CurrentServers();
  ServerLines desired = IsStandalone() ? ServerLines() : servers.lines;
  if (FormatServerLines(desired) != published.text && is_leader && now_ns >= rewrite_after_ns_) {
    FixOwnClientAddress(servers, &desired);
    return coord::SetZnodeConfig{FormatServerLines(desired), published.mzxid};
  }
  if (std::optional<coord::AddMember> add = is_leader ? FindMissingObserver(servers) : std::nullopt)
    return *std::move(add);
  if (FormatServerLines(desired) == published.text) rewrite_after_ns_ = now_ns + kReconfigGraceNs;
  if (!FixOwnClientAddress(servers, &published.lines)) return std::nullopt;
  return coord::SetZnodeConfig{FormatServerLines(published.lines), published.mzxid};
}

// Returns the command that adds an observer from zoo.cfg that is not a member yet. The member id is derived from the
// server line, so a stale file cannot bring back an observer that was removed.
std::optional<coord::AddMember> EnsembleView::FindMissingObserver(const Servers& servers) const {
  if (settings_.defines_members) return std::nullopt;  // ServerListWatcher adds them.
  const std::vector<coord::MemberInfo> members = context_.host.machine().members();
  const std::vector<ReplicaId> removed = context_.host.machine().removed_members();
  for (const auto& [id, line] : settings_.servers) {
    if (!line.observer || servers.lines.contains(id)) continue;
    const env::HostPort peer = settings_.PeerAddress(line);
    const ReplicaId member = MakeReplicaId(MemberNameOf(id), line.quorum, context_.config.token);
    const auto conflicts = [&](const coord::MemberInfo& other) {
      return other.id == member || PeerAddressOf(other) == peer;
    };
    if (std::find(removed.begin(), removed.end(), member) != removed.end()) continue;
    if (std::any_of(members.begin(), members.end(), conflicts)) continue;
    return coord::AddMember{member, {PeerUrl(context_.config, peer)}, true};
  }
  return std::nullopt;
}

// Corrects this member's client address in `lines` if the member does not listen there. Completes the line if a leader
// added the member without knowing its line. Returns true if it changed the line.
bool EnsembleView::FixOwnClientAddress(const Servers& servers, ServerLines* lines) const {
  const std::optional<ServerId> id = servers.IdOf(context_.config.self);
  if (!id || !lines->contains(*id)) return false;
  ServerLine& line = lines->at(*id);
  const auto own = settings_.servers.find(*id);
  const bool completes = line.election_port == 0 && own != settings_.servers.end() && own->second.election_port != 0 &&
                         own->second.election_port != line.quorum.port;
  if (completes) {
    line.election_port = own->second.election_port;
    line.client = own->second.client;
  }
  env::HostPort& published = line.client;
  const std::vector<env::HostPort>& listen = context_.config.zookeeper->listen;
  const auto serves = [&published](const env::HostPort& address) {
    return address.port == published.port &&
           (address.host == published.host || IsAnyHost(address.host) || IsAnyHost(published.host));
  };
  if (published.port == 0 || std::any_of(listen.begin(), listen.end(), serves)) return completes;
  published = listen.empty() ? env::HostPort() : listen.front();
  return true;
}

}  // namespace quorate::server::zookeeper
