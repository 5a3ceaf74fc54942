// ServerListPlanner makes all decisions that follow from the server.N lines of a zoo.cfg: whether this member may serve
// clients, whether it should leave a cluster that never started, and which membership changes the edited lines call
// for. docs/dev/design/011-server-lines.md states the rules, and why they never let two clusters serve one list.
//
// The class has no clock, thread or file, so a model test can drive it. server/zookeeper/server_list_watcher.h supplies
// its inputs and carries out its decisions. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/membership/server_report.h"

namespace quorate::server::zookeeper {

// Replaces each wildcard host in `list` with the host that a report with the same list has for that server.
ServerList ResolveWildcards(ServerList list, const ServerReports& reports);
// Returns true if a server without data must join another cluster, rather than found `own` or stay in it.
bool OtherClusterHasData(ClusterId own, const ServerReports& reports);

class ServerListPlanner {
 public:
  struct Identity {
    ServerId id = 0;
    ClusterId cluster;
    ReplicaId member;
    bool founder = false;
    std::set<ClusterId> superseded = {};  // By `quorate recover`.
    std::uint64_t mark = 0;               // Clusters with the same id and different marks are different clusters.
  };
  struct TableRow {
    ReplicaId id;
    std::string name;  // Empty until a member that was added has started.
    env::HostPort peer;
    bool learner = false;
    bool met = false;  // This member has had a link to it, in any incarnation.
    bool linked = false;
  };
  struct LocalState {
    std::vector<TableRow> members;
    bool has_log = false;
    bool has_leader = false;
    bool caught_up = false;
    bool leads = false;
    bool has_client_data = true;
  };
  struct Change {
    // In the order of preference, which keeps as many running voters as possible at each step.
    enum class Kind : std::uint8_t { kMove, kRemoveInactive, kPromote, kAddLearner, kRemoveVoter };
    Kind kind = Kind::kMove;
    ServerId server = 0;
    ReplicaId member;    // Zero for kAddLearner.
    env::HostPort peer;  // For kMove and kAddLearner.
  };

  ServerListPlanner(Identity self, ServerListRecord record);

  // Call this whenever the state may have changed, and before using the results below. The caller must store record()
  // if it has changed.
  void Update(LocalState state);
  // Takes the outcome of asking `peer`, which is nullopt if it gave no report.
  void OnReport(const env::HostPort& peer, std::optional<ServerReport> report);
  // Returns the addresses to ask for reports, which is none in a steady state. Forgets the reports of other addresses.
  // `edit_announced` says that another server has recently asked with ReportRequest::has_edit.
  std::vector<env::HostPort> AddressesToAsk(bool edit_announced);

  // Records that the file was rewritten to match the member table, so that the next start sees no edit in it.
  void OnFileRewritten(const ServerList& list);

  const ServerListRecord& record() const { return record_; }
  ServerReport OwnReport() const;

  bool RefusesClients() const;
  // Returns true if this member has nothing to lose, and must set its directory aside to join another cluster. It is a
  // founder with an empty log, or a former standalone server that no client has used.
  bool ShouldAbandonCluster() const;
  // On the leader, returns the changes that a majority has asked for and that are possible now, best first. Each is
  // valid by itself, so the caller may skip one that the quorum guards refuse.
  std::vector<Change> NextChanges() const;
  // Explains to the operator why clients are refused or an edit waits. Returns an empty string if nothing is wrong.
  std::string Problem(const std::string& data_dir) const;

 private:
  struct Support {
    std::size_t supporters = 0;
    std::size_t electorate = 0;
    bool is_majority() const { return 2 * supporters > electorate; }
  };
  // The members that an edited line concerns. Either may be null.
  struct LineMembers {
    const TableRow* current = nullptr;   // The member at the line's address.
    const TableRow* outdated = nullptr;  // The server's member at any other address.
  };

  bool IsOwnCluster(const ServerReport& report) const {
    return report.cluster == self_.cluster && report.mark == self_.mark;
  }
  bool IsUnused() const { return state_.caught_up && !used_; }
  bool MustWaitForOtherClusters() const;
  std::set<ServerId> WaitingServers() const;
  ServerReports AllReports() const;
  const ServerReport* ReportOf(const TableRow& member, const ServerReports& reports) const;
  const TableRow* MemberAt(const env::HostPort& peer) const;
  LineMembers MembersOf(ServerId id, const ServerListRecord& edit) const;
  bool IsInEffect(ServerId id, const ServerListRecord& edit) const;
  void MarkLinesInEffect(ServerListRecord* record, const ServerReports& reports) const;
  Support SupportFor(ServerId id, const ServerListRecord& edit, const ServerReports& reports) const;
  std::optional<Change> ChangeFor(ServerId id, const ServerListRecord& edit, const ServerReports& reports) const;

  ServerList NeverJoined() const;
  ServerList Outsiders() const;
  std::size_t ListedVoters() const { return VotersOf(record_.latest).size(); }
  bool HalfAreOutsiders() const;
  bool ListsNoMajority() const;

  const Identity self_;
  ServerListRecord record_;
  LocalState state_;
  ServerReports reports_;
  bool used_ = false;    // Never reset, so that two servers cannot both yield to the other.
  bool served_ = false;  // This incarnation has admitted clients.
  // These three hold addresses, and outlive the reports, because a server that stops answering keeps its cluster.
  std::set<std::string> asked_;
  std::set<std::string> joined_;  // Servers of this cluster.
  std::set<std::string> rivals_;  // Servers of another cluster that has data and the same list.
};

}  // namespace quorate::server::zookeeper
