#include "node/membership/founder_addresses.h"

#include <algorithm>

#include "node/config/zookeeper/settings.h"

namespace quorate::server::zookeeper {

FounderAddresses::FounderAddresses(const ServeConfig& config, ClusterId cluster, std::uint64_t mark)
    : list_(config.zookeeper->ensemble.defines_members ? ServerListOf(config.zookeeper->ensemble) : ServerList()),
      own_id_(config.zookeeper->ensemble.myid.value_or(1)),
      token_(config.token),
      cluster_(cluster),
      mark_(mark) {
  if (config.advertise_peer_explicit || list_.empty()) advertised_ = config.advertise_peer;
}

const ServerReport* FounderAddresses::ReportAt(const HostPort& peer) const {
  const auto answer = answers_.find(peer.ToString());
  return answer != answers_.end() && answer->second ? &*answer->second : nullptr;
}

const ServerReport* FounderAddresses::ReportOf(ServerId voter) const {
  return voter != own_id_ && list_.contains(voter) ? ReportAt(list_.at(voter).peer) : nullptr;
}

// Returns the addresses that the other voters' files have for a server, in the order of those voters.
std::vector<HostPort> FounderAddresses::ReportedAddresses(ServerId id) const {
  std::vector<HostPort> addresses;
  for (const auto& [voter, line] : VotersOf(list_)) {
    const ServerReport* const report = ReportOf(voter);
    if (report == nullptr || !report->record.latest.contains(id)) continue;
    const HostPort& peer = report->record.latest.at(id).peer;
    if (!IsAnyHost(peer.host) && std::ranges::count(addresses, peer) == 0) addresses.push_back(peer);
  }
  return addresses;
}

std::vector<HostPort> FounderAddresses::AddressesToAsk() const {
  std::vector<HostPort> addresses = ReportedAddresses(own_id_);
  for (const auto& [id, line] : VotersOf(list_)) {
    std::erase(addresses, line.peer);
    if (id != own_id_) addresses.push_back(line.peer);
  }
  return addresses;
}

bool FounderAddresses::FilesDiffer() const {
  return std::ranges::any_of(list_, [this](const auto& line) {
    const ServerReport* const report = ReportOf(line.first);
    return report != nullptr && !SameList(report->record.latest, list_);
  });
}

bool FounderAddresses::IsOwnAddress(const HostPort& peer) const {
  if (advertised_) return peer == *advertised_;
  if (peer == list_.at(own_id_).peer) return true;
  const ServerReport* const report = ReportAt(peer);
  return report != nullptr && report->id == own_id_ && report->cluster == cluster_ && report->mark == mark_;
}

bool FounderAddresses::HasTriedOwnAddresses() const {
  return std::ranges::all_of(ReportedAddresses(own_id_), [this](const HostPort& peer) {
    return IsOwnAddress(peer) || answers_.contains(peer.ToString());
  });
}

// The other files come first, because the own line may have an address that only this host can reach.
std::vector<HostPort> FounderAddresses::OwnAddresses() const {
  if (advertised_) return {*advertised_};
  std::vector<HostPort> addresses = ReportedAddresses(own_id_);
  const auto unproven = std::stable_partition(addresses.begin(), addresses.end(),
                                              [this](const HostPort& peer) { return IsOwnAddress(peer); });
  const HostPort& own = list_.at(own_id_).peer;
  if (IsAnyHost(own.host) && unproven == addresses.begin()) return addresses;
  addresses.erase(unproven, addresses.end());
  if (!IsAnyHost(own.host) && std::ranges::count(addresses, own) == 0) addresses.push_back(own);
  return addresses;
}

HostPort FounderAddresses::AddressOf(ServerId voter) const {
  if (const ServerReport* const report = ReportOf(voter)) {
    for (const HostPort& peer : ReportedAddresses(voter)) {
      if (MakeReplicaId(MemberNameOf(voter), peer, token_) == report->member) return peer;
    }
    return list_.at(voter).peer;
  }
  // The running voters must also agree on an absent one. The first file that lists this server decides.
  for (const auto& [id, line] : VotersOf(list_)) {
    const ServerReport* const report = ReportOf(id);
    if (id > own_id_ || report == nullptr) continue;
    const ServerList& file = report->record.latest;
    if (file.contains(voter) && file.contains(own_id_) && IsOwnAddress(file.at(own_id_).peer))
      return file.at(voter).peer;
  }
  return list_.at(voter).peer;
}

std::vector<Member> FounderAddresses::Founders() const {
  const HostPort own = OwnAddresses().front();
  std::vector<Member> members;
  for (const auto& [id, line] : VotersOf(list_)) {
    HostPort peer = AddressOf(id);
    // An unproven address may be that of a server in another ensemble. An address that two servers claim is local.
    if (!IsOwnAddress(own) || peer == own || std::ranges::count(members, peer, &Member::peer) != 0) peer = line.peer;
    if (id == own_id_) peer = own;
    members.push_back({MakeReplicaId(MemberNameOf(id), peer, token_), MemberNameOf(id), peer});
  }
  std::ranges::sort(members, {}, &Member::id);
  return members;
}

}  // namespace quorate::server::zookeeper
