#include "node/membership/server_list_planner.h"

#include <algorithm>
#include <utility>

namespace quorate::server::zookeeper {
namespace {

std::string DescribeServers(const std::set<ServerId>& ids) {
  std::string text;
  for (const ServerId id : ids) text.append(text.empty() ? "server." : ", server.").append(std::to_string(id));
  return text;
}

std::set<ServerId> IdsOf(const ServerList& list) {
  std::set<ServerId> ids;
  for (const auto& [id, server] : list) ids.insert(id);
  return ids;
}

// Returns the listed server that a member is named after, if any.
std::optional<ServerId> ServerNamed(const std::string& name, const ServerList& list) {
  const std::optional<ServerId> id = name.starts_with('n') ? ParseServerId(name.substr(1)) : std::nullopt;
  return id && list.contains(*id) ? id : std::nullopt;
}

ServerListRecord Resolved(ServerListRecord record, const ServerReports& reports) {
  record.latest = ResolveWildcards(std::move(record.latest), reports);
  return record;
}

// Like SameList(), but ignores the addresses of the servers for which `ignored` returns true.
template <class Predicate>
bool SameListExcept(ServerList a, const ServerList& b, Predicate ignored) {
  for (auto& [id, server] : a) {
    if (b.contains(id) && ignored(id)) server.peer = b.at(id).peer;
  }
  return SameList(a, b);
}

// Two members may spell the address of a line differently, if neither has edited that address.
bool HaveSameEdit(const ServerListRecord& a, const ServerListRecord& b) {
  const auto kept = [](const ServerListRecord& record, ServerId id) {
    return record.applied.contains(id) && record.applied.at(id).peer == record.latest.at(id).peer;
  };
  return SameListExcept(a.latest, b.latest, [&](ServerId id) { return kept(a, id) && kept(b, id); });
}

}  // namespace

ServerList ResolveWildcards(ServerList list, const ServerReports& reports) {
  for (const auto& [address, report] : reports) {
    if (!SameList(list, report.record.latest)) continue;
    for (auto& [id, server] : list) {
      if (IsAnyHost(server.peer.host)) server.peer = report.record.latest.at(id).peer;
    }
  }
  return list;
}

bool OtherClusterHasData(ClusterId own, const ServerReports& reports) {
  return std::ranges::any_of(reports, [own](const auto& entry) {
    return entry.second.has_log && (entry.second.cluster != own || entry.second.mark != 0);
  });
}

ServerListPlanner::ServerListPlanner(Identity self, ServerListRecord record)
    : self_(std::move(self)), record_(std::move(record)) {}

// ---- Inputs

void ServerListPlanner::Update(LocalState state) {
  state_ = std::move(state);
  for (const auto& [id, server] : record_.latest) {
    // The member table alone does not show that a server has joined, because it names founders that never started.
    const TableRow* const member = MemberAt(server.peer);
    if (joined_.contains(server.peer.ToString()) || (member != nullptr && member->met && member->id != self_.member))
      record_.seen.insert(id);
  }
  record_.confirmed = record_.confirmed || 2 * NeverJoined().size() <= ListedVoters();
  served_ = served_ || !RefusesClients();
  if (!state_.caught_up) return;
  used_ = used_ || state_.has_client_data || state_.members.size() > 1;
  const ServerReports reports = AllReports();
  MarkLinesInEffect(&record_, reports);
  // A report that is older than a change must not repeat that change after an operator has reverted it.
  for (auto& [address, report] : reports_) {
    if (IsOwnCluster(report)) MarkLinesInEffect(&report.record, reports);
  }
}

void ServerListPlanner::OnReport(const env::HostPort& peer, std::optional<ServerReport> report) {
  const std::string address = peer.ToString();
  asked_.insert(address);
  reports_.erase(address);
  if (!report) return;
  const bool same_cluster = IsOwnCluster(*report);
  const bool same_list = SameList(report->record.latest, record_.latest);
  if (same_cluster) joined_.insert(address);
  if (same_cluster && same_list && report->record.confirmed) record_.confirmed = true;
  rivals_.erase(address);
  const bool same_servers = SameListExcept(record_.latest, report->record.latest,
                                           [&](ServerId id) { return id == self_.id || id == report->id; });
  if (!same_cluster && same_servers && report->has_log && !self_.superseded.contains(report->cluster))
    rivals_.insert(address);
  reports_.emplace(address, *std::move(report));
}

void ServerListPlanner::OnFileRewritten(const ServerList& list) {
  const bool confirmed = record_.confirmed;
  record_ = record_.RestartedWith(list);
  record_.applied = list;
  record_.confirmed = confirmed;
}

std::vector<env::HostPort> ServerListPlanner::AddressesToAsk(bool edit_announced) {
  std::map<std::string, env::HostPort> peers;
  const auto ask_listed = [&peers](const ServerList& list) {
    for (const auto& [id, server] : list) {
      if (!IsAnyHost(server.peer.host)) peers.emplace(server.peer.ToString(), server.peer);
    }
  };
  const bool edits = !record_.Edited().empty() || (state_.leads && edit_announced);
  if (edits || !record_.confirmed || HalfAreOutsiders() || (self_.founder && !state_.has_log))
    ask_listed(ResolveWildcards(record_.latest, reports_));
  if (edits) {
    for (const TableRow& member : state_.members) {
      if (member.id != self_.member) peers.emplace(member.peer.ToString(), member.peer);
    }
    for (const auto& [address, report] : reports_) {
      if (state_.leads && IsOwnCluster(report)) ask_listed(report.record.latest);
    }
  }
  if (const auto own = record_.latest.find(self_.id); own != record_.latest.end())
    peers.erase(own->second.peer.ToString());
  std::erase_if(reports_, [&peers](const auto& entry) { return !peers.contains(entry.first); });
  std::vector<env::HostPort> addresses;
  addresses.reserve(peers.size());
  for (const auto& [address, peer] : peers) addresses.push_back(peer);
  return addresses;
}

ServerReport ServerListPlanner::OwnReport() const {
  return {self_.id, self_.cluster, self_.member, state_.has_log, state_.caught_up, record_, self_.mark, IsUnused()};
}

// Includes this member's own report, under the address of its line. If that is a wildcard, the address in the other
// files may be that of a successor, so only an answer from there shows that it leads to this member.
ServerReports ServerListPlanner::AllReports() const {
  ServerReports reports = reports_;
  for (auto& [address, report] : reports) {
    if (IsOwnCluster(report) && report.member == self_.member) report = OwnReport();
  }
  reports[record_.latest.contains(self_.id) ? record_.latest.at(self_.id).peer.ToString() : ""] = OwnReport();
  return reports;
}

const ServerReport* ServerListPlanner::ReportOf(const TableRow& member, const ServerReports& reports) const {
  for (const auto& [address, report] : reports) {
    if (IsOwnCluster(report) && report.member == member.id) return &report;
  }
  return nullptr;
}

const ServerListPlanner::TableRow* ServerListPlanner::MemberAt(const env::HostPort& peer) const {
  const auto found = std::ranges::find(state_.members, peer, &TableRow::peer);
  return found == state_.members.end() ? nullptr : &*found;
}

// ---- Serving clients

// Returns the listed voters that are not known to have stored this cluster's id.
ServerList ServerListPlanner::NeverJoined() const {
  ServerList voters = VotersOf(record_.latest);
  std::erase_if(voters,
                [this](const auto& line) { return line.first == self_.id || record_.seen.contains(line.first); });
  return voters;
}

// Returns the listed voters that may belong to another cluster now, even if they once belonged to this one.
ServerList ServerListPlanner::Outsiders() const {
  ServerList voters = VotersOf(record_.latest);
  std::erase_if(voters, [this](const auto& line) {
    const std::string address = line.second.peer.ToString();
    return line.first == self_.id ||
           (!rivals_.contains(address) && (joined_.contains(address) || MemberAt(line.second.peer) != nullptr));
  });
  return voters;
}

bool ServerListPlanner::HalfAreOutsiders() const {
  return ListedVoters() != 0 && 2 * Outsiders().size() >= ListedVoters();
}

bool ServerListPlanner::RefusesClients() const {
  if (!record_.confirmed) return true;
  return HalfAreOutsiders() && std::ranges::any_of(Outsiders(), [this](const auto& line) {
           const std::string address = line.second.peer.ToString();
           return rivals_.contains(address) || (!served_ && !asked_.contains(address));
         });
}

bool ServerListPlanner::ShouldAbandonCluster() const {
  if (!state_.has_log)
    return self_.founder && state_.members.size() > 1 && OtherClusterHasData(self_.cluster, reports_);
  return IsUnused() && RefusesClients() && std::ranges::any_of(reports_, [this](const auto& entry) {
           const ServerReport& report = entry.second;
           return rivals_.contains(entry.first) && report.caught_up && (!report.unused || report.id < self_.id);
         });
}

// Several former standalone servers must not race for the empty ones. Which data survives is the operator's choice.
bool ServerListPlanner::MustWaitForOtherClusters() const {
  if (state_.members.size() != 1) return false;
  return std::ranges::any_of(Outsiders(), [this](const auto& line) {
    const std::string address = line.second.peer.ToString();
    return !IsAnyHost(line.second.peer.host) && (rivals_.contains(address) || !asked_.contains(address));
  });
}

// ---- Applying edits

ServerListPlanner::LineMembers ServerListPlanner::MembersOf(ServerId id, const ServerListRecord& edit) const {
  const auto line = edit.latest.find(id);
  const auto old_line = edit.applied.find(id);
  LineMembers members;
  for (const TableRow& member : state_.members) {
    // A lone server may have had any name and address, so only its id identifies this member.
    const std::optional<ServerId> named = member.id == self_.member ? self_.id : ServerNamed(member.name, edit.latest);
    if (named && *named != id) continue;
    if (line != edit.latest.end() && member.peer == line->second.peer) {
      members.current = &member;
      continue;
    }
    // A member whose address now has another server's line was renumbered, and stays.
    const bool renumbered =
        std::ranges::any_of(edit.latest, [&member](const auto& other) { return other.second.peer == member.peer; });
    const bool had_line =
        member.name == MemberNameOf(id) || (old_line != edit.applied.end() && member.peer == old_line->second.peer);
    if (named || (had_line && !renumbered)) members.outdated = &member;
  }
  return members;
}

bool ServerListPlanner::IsInEffect(ServerId id, const ServerListRecord& edit) const {
  if (id == self_.id && edit.latest.empty()) return true;  // A standalone server needs no line.
  const LineMembers members = MembersOf(id, edit);
  if (members.outdated != nullptr) return false;
  if (id == self_.id && members.current != nullptr && members.current->id != self_.member) return false;  // Successor.
  return !edit.latest.contains(id) ||
         (members.current != nullptr && members.current->learner == edit.latest.at(id).observer);
}

void ServerListPlanner::MarkLinesInEffect(ServerListRecord* record, const ServerReports& reports) const {
  for (const ServerId id : record->Edited()) {
    if (!IsInEffect(id, Resolved(*record, reports))) continue;
    record->applied.erase(id);
    if (record->latest.contains(id)) record->applied[id] = record->latest.at(id);
  }
}

// A voter that joined with this very list cannot tell which lines are edits, so it is not counted at all.
ServerListPlanner::Support ServerListPlanner::SupportFor(ServerId id, const ServerListRecord& edit,
                                                         const ServerReports& reports) const {
  Support support;
  for (const TableRow& member : state_.members) {
    if (member.learner) continue;
    const ServerReport* const report = ReportOf(member, reports);
    const bool same_edit = report != nullptr && HaveSameEdit(report->record, edit);
    // After a recovery, the servers return with their old files, which may spell the missing servers differently.
    const auto not_moved = [&edit](ServerId line) {
      return !edit.applied.contains(line) || edit.applied.at(line) == edit.latest.at(line);
    };
    const bool returned =
        report != nullptr && !self_.superseded.empty() && SameListExcept(report->record.latest, edit.latest, not_moved);
    if ((same_edit || returned) && report->record.joined) continue;
    ++support.electorate;
    if (!same_edit || !report->caught_up) continue;
    // A server with a wildcard in its own line does not notice when its address is edited in the other files.
    const auto line = report->record.latest.find(id);
    const bool wildcard = line != report->record.latest.end() && IsAnyHost(line->second.peer.host) &&
                          SameList(report->record.latest, edit.latest);
    if (wildcard || report->record.Edited().contains(id)) ++support.supporters;
  }
  return support;
}

std::optional<ServerListPlanner::Change> ServerListPlanner::ChangeFor(ServerId id, const ServerListRecord& edit,
                                                                      const ServerReports& reports) const {
  using Kind = Change::Kind;
  const auto [current, outdated] = MembersOf(id, edit);
  const auto remove = [id](const TableRow& member) {
    return Change{member.linked && !member.learner ? Kind::kRemoveVoter : Kind::kRemoveInactive, id, member.id, {}};
  };
  if (!edit.latest.contains(id)) return outdated == nullptr ? std::nullopt : std::optional(remove(*outdated));
  const ListedServer& line = edit.latest.at(id);
  if (IsAnyHost(line.peer.host)) return std::nullopt;
  const auto found = reports.find(line.peer.ToString());
  const ServerReport* const report = found != reports.end() && found->second.id == id ? &found->second : nullptr;
  const bool waits_to_join = report != nullptr && !report->cluster;
  if (outdated != nullptr) {
    if (report != nullptr && IsOwnCluster(*report) && report->member == outdated->id)
      return Change{Kind::kMove, id, outdated->id, line.peer};
    return waits_to_join || current != nullptr ? std::optional(remove(*outdated)) : std::nullopt;
  }
  if (current == nullptr) {
    if (!waits_to_join && !line.observer) return std::nullopt;
    return Change{Kind::kAddLearner, id, {}, line.peer};
  }
  if (current->learner && !line.observer && !current->name.empty()) return Change{Kind::kPromote, id, current->id, {}};
  // The member table cannot demote a voter. The server is removed, and returns as an observer if its own file says so.
  const bool demotes = !current->learner && line.observer;
  if (demotes && (waits_to_join || (report != nullptr && HaveSameEdit(report->record, edit)))) return remove(*current);
  return std::nullopt;
}

std::vector<ServerListPlanner::Change> ServerListPlanner::NextChanges() const {
  if (!state_.leads || !state_.caught_up || MustWaitForOtherClusters()) return {};
  const ServerReports reports = AllReports();
  std::vector<Change> changes;
  std::set<ServerId> decided;
  for (const auto& [address, report] : reports) {
    // Two files without lines describe two standalone servers, not one ensemble.
    if (!IsOwnCluster(report) || report.record.latest.empty()) continue;
    const ServerListRecord edit = Resolved(report.record, reports);
    for (const ServerId id : report.record.Edited()) {
      if (decided.contains(id) || !SupportFor(id, edit, reports).is_majority()) continue;
      decided.insert(id);
      if (const std::optional<Change> change = ChangeFor(id, edit, reports)) changes.push_back(*change);
    }
  }
  std::ranges::stable_sort(changes, [this](const Change& a, const Change& b) {
    const auto rank = [this](const Change& change) { return std::pair(change.kind, change.member == self_.member); };
    return rank(a) < rank(b);
  });
  return changes;
}

// ---- Messages

// Returns the listed servers that run with an empty directory.
std::set<ServerId> ServerListPlanner::WaitingServers() const {
  std::set<ServerId> ids;
  for (const auto& [id, server] : record_.latest) {
    const auto report = reports_.find(server.peer.ToString());
    if (report != reports_.end() && !report->second.cluster) ids.insert(id);
  }
  return ids;
}

// Returns true if the voters that the file still lists are too few for a quorum of the member table.
bool ServerListPlanner::ListsNoMajority() const {
  std::size_t voters = 0;
  std::size_t listed = 0;
  for (const TableRow& member : state_.members) {
    if (member.learner) continue;
    ++voters;
    const auto has_address = [&member](const auto& line) { return line.second.peer == member.peer; };
    const std::optional<ServerId> named = ServerNamed(member.name, record_.latest);
    if (member.id == self_.member || member.linked || (named && !WaitingServers().contains(*named)) ||
        std::ranges::any_of(record_.latest, has_address)) {
      ++listed;
    }
  }
  return 2 * listed <= voters;
}

std::string ServerListPlanner::Problem(const std::string& data_dir) const {
  ServerList rivals = record_.latest;
  std::erase_if(rivals, [this](const auto& line) { return !rivals_.contains(line.second.peer.ToString()); });
  if (RefusesClients() && !rivals.empty()) {
    return "clients are refused, because another cluster with its own data runs on " + DescribeServers(IdsOf(rivals)) +
           ". Nothing was deleted. To keep this server's data: stop those servers, move their directories "
           "dataDir/quorate away, and start them again. To keep their data instead: stop this server, move " +
           data_dir + " away, and start it again";
  }
  if (!rivals.empty() && !record_.Edited().empty()) {
    return "the edited lines in zoo.cfg wait, because another cluster with its own data runs on " +
           DescribeServers(IdsOf(rivals)) +
           ". To add those servers: stop them, move their directories dataDir/quorate away, and start them again";
  }
  if (!state_.has_leader && ListsNoMajority()) {
    return "zoo.cfg no longer lists a majority of this cluster's voters, and removing lines does not start a new "
           "cluster. Start the other servers again. If they are lost permanently, stop this server, and run: quorate "
           "recover --data-dir " +
           data_dir;
  }
  if (!record_.confirmed) {
    return "clients are refused, because these servers in zoo.cfg have never joined, and could form a majority by "
           "themselves: " +
           DescribeServers(IdsOf(NeverJoined())) + ". Start them with the same server lines, or remove their lines";
  }
  const std::set<ServerId> edited = record_.Edited();
  if (!state_.caught_up) return {};
  if (edited.empty()) {
    std::set<ServerId> waiting = WaitingServers();
    std::erase_if(waiting, [this](ServerId id) { return MemberAt(record_.latest.at(id).peer) != nullptr; });
    if (waiting.empty()) return {};
    return "these servers wait to be added, but their lines in zoo.cfg were not edited: " + DescribeServers(waiting) +
           ". Add each with: quorate member add NAME --peer HOST:PORT --data-dir " + data_dir;
  }
  const Support support = SupportFor(*edited.begin(), record_, AllReports());
  const std::string subject = "the edited lines in zoo.cfg (" + DescribeServers(edited) + ") ";
  if (support.is_majority() && !record_.latest.empty())
    return subject + "take effect once their servers are running, with the same lines";
  return subject + "take effect once a majority of the voters has been restarted with the same edit (now " +
         std::to_string(support.supporters) + " of " + std::to_string(support.electorate) +
         "). Otherwise use quorate member";
}

}  // namespace quorate::server::zookeeper
