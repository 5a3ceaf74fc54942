// Drives ServerListPlanner through random edits of zoo.cfg, with crashes, partitions, late answers and any start order.
// Consensus is abstract: a cluster commits while a majority of its voters runs on one side of the partition.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "node/membership/server_list_planner.h"

namespace quorate::server::zookeeper {
namespace {

using Row = ServerListPlanner::TableRow;
using Kind = ServerListPlanner::Change::Kind;

constexpr ClusterId kOldCluster(1);  // Has the data.
constexpr ClusterId kNewCluster(2);  // The cluster that empty servers would found from the new list.

struct ModelDisk {
  ClusterId cluster;  // Zero if the server is empty.
  ReplicaId member;
  bool founder = false;
  bool has_log = false;
  bool rejoining = false;  // A directory was set aside.
  std::optional<ServerListRecord> record;
  std::vector<Row> table;
  std::set<ReplicaId> met;
};

struct ModelHost {
  ServerId id = 0;
  env::HostPort address;
  ServerList file;
  bool retired = false;  // The new list has no place for this host.
  ModelDisk disk;
  // The rest is lost in a crash.
  bool running = false;
  bool must_join = false;
  bool caught_up = false;
  bool side = false;
  std::optional<ServerListPlanner> planner;
  std::vector<std::pair<env::HostPort, std::optional<ServerReport>>> answers_in_flight;
};

bool HasLogOfNewCluster(const ModelHost& host) {
  return host.disk.cluster == kNewCluster && host.disk.has_log;
}

struct ModelCounts {
  int splits = 0;
  int abandoned = 0;
  std::map<Kind, int> changes;
};

class EnsembleModel {
 public:
  EnsembleModel(std::uint64_t seed, ModelCounts* counts) : random_(seed), counts_(*counts), wildcards_(Chance(30)) {
    const std::size_t voters = 1 + 2 * Below(3);
    for (ServerId id = 1; id <= voters + Below(2); ++id) old_list_[id] = {AddressOf(id, "old"), id > voters};
    for (const auto& [id, line] : old_list_)
      tables_[kOldCluster].push_back({ReplicaId(id), MemberNameOf(id), line.peer, line.observer});
    for (const auto& [id, line] : old_list_) {
      ModelHost& host = AddHost(id, line.peer, old_list_);
      host.disk = {kOldCluster, ReplicaId(id), true, true, false, std::nullopt, tables_[kOldCluster], {}};
      for (const auto& [other, unused] : old_list_) host.disk.met.insert(ReplicaId(other));
      Start(host);  // As after an upgrade, this records the file.
    }
    ChooseEdit(voters);
  }

  void Run() {
    Steps(Below(1500), /*edits=*/true);
    Settle();
    if (std::ranges::any_of(hosts_, HasLogOfNewCluster)) ResolveSplit();
    ASSERT_EQ(Text(TableAsList()), Text(new_list_));
    for (ModelHost& host : hosts_) {
      if (host.retired) continue;
      ASSERT_EQ(host.disk.cluster, kOldCluster) << host.id;
      ASSERT_FALSE(host.planner->RefusesClients()) << host.id;
      ASSERT_TRUE(host.planner->record().Edited().empty()) << host.id;
    }
    CheckUnchangedFilesUndoNothing();
  }

 private:
  std::size_t Below(std::size_t limit) { return random_() % limit; }
  bool Chance(std::size_t percent) { return Below(100) < percent; }
  static env::HostPort AddressOf(ServerId id, const std::string& age) { return {age + std::to_string(id), 2888}; }

  ServerList FileOf(ServerId id, ServerList list) const {
    if (wildcards_) list.at(id).peer.host = kAnyHost;
    return wildcards_ && list.size() == 1 ? ServerList() : list;
  }
  ModelHost& AddHost(ServerId id, const env::HostPort& address, const ServerList& list) {
    ModelHost& host = hosts_.emplace_back();
    host.id = id;
    host.address = address;
    host.file = FileOf(id, list);
    return host;
  }

  // Removes or replaces a minority of the voters, moves some with their data, changes roles, and adds servers.
  void ChooseEdit(std::size_t voters) {
    new_list_ = old_list_;
    std::size_t losses_left = voters / 2;
    for (const auto& [id, line] : old_list_) {
      const bool loses = Chance(30) && (line.observer || losses_left > 0);
      if (loses && !line.observer) --losses_left;
      const std::size_t how = Below(3);
      if (loses && how == 0) {
        hosts_[id - 1].retired = new_list_.erase(id) != 0;
      } else if (loses && how == 1) {
        hosts_[id - 1].retired = true;
        new_list_[id].peer = AddressOf(id, "new");
      } else if (loses) {
        new_list_[id].observer = !line.observer;
      } else if (Chance(15) && !(wildcards_ && voters == 1)) {  // No voter would notice that move.
        new_list_[id].peer = AddressOf(id, "moved");
      }
    }
    for (ServerId id = 10, end = id + Below(5) + (new_list_.size() == 1 ? 1 : 0); id < end; ++id)
      new_list_[id] = {AddressOf(id, "new"), Chance(20)};
    for (const auto& [id, line] : new_list_) {
      if (line.peer.host.starts_with("new")) AddHost(id, line.peer, new_list_);
      if (!line.observer) tables_[kNewCluster].push_back({ReplicaId(100 + id), MemberNameOf(id), line.peer});
    }
  }

  // ---- Processes

  static void Crash(ModelHost& host) {
    host.running = host.must_join = host.caught_up = false;
    host.planner.reset();
    host.answers_in_flight.clear();
  }
  void Start(ModelHost& host) {
    host.running = true;
    if (!host.disk.cluster || host.planner) return;
    ModelDisk& disk = host.disk;
    disk.record = disk.record ? disk.record->RestartedWith(host.file) : ServerListRecord::OfUnrecorded(host.file);
    host.planner.emplace(ServerListPlanner::Identity{host.id, disk.cluster, disk.member, disk.founder}, *disk.record);
    Update(host);
  }
  void EditAndRestart(ModelHost& host) {
    Crash(host);
    if (host.retired) return;
    host.file = FileOf(host.id, new_list_);
    host.address = new_list_.at(host.id).peer;
    Start(host);
  }
  static void SetAside(ModelHost& host) {
    Crash(host);
    host.disk = {};
    host.disk.rejoining = true;
  }

  // ---- The network and consensus

  ModelHost* Reach(const ModelHost& from, const env::HostPort& address) {
    for (ModelHost& host : hosts_) {
      if (host.running && host.address == address && host.side == from.side) return &host;
    }
    return nullptr;
  }
  std::optional<ServerReport> Ask(const ModelHost& from, const env::HostPort& address) {
    const ModelHost* const host = Reach(from, address);
    if (host == nullptr) return std::nullopt;
    if (host->planner) return host->planner->OwnReport();
    return ServerReport{host->id, {}, {}, false, false, {host->file, host->file}};
  }
  ModelHost* Linked(const ModelHost& from, ReplicaId member) {
    for (ModelHost& host : hosts_) {
      if (host.planner && host.disk.member == member && host.side == from.side) return &host;
    }
    return nullptr;
  }
  // Returns the leader that `host` can reach, which is the first voter of a majority.
  ModelHost* LeaderOf(const ModelHost& host) {
    std::vector<ModelHost*> linked;
    std::size_t voters = 0;
    for (const Row& row : tables_[host.disk.cluster]) {
      if (row.learner) continue;
      ++voters;
      if (ModelHost* const voter = Linked(host, row.id)) linked.push_back(voter);
    }
    return 2 * linked.size() > voters ? linked[leader_choice_ % linked.size()] : nullptr;
  }

  void Replicate(ModelHost& host) {
    host.caught_up = LeaderOf(host) != nullptr;
    if (!host.caught_up) return;
    std::vector<Row>& table = tables_[host.disk.cluster];
    const auto own = std::ranges::find(table, host.disk.member, &Row::id);
    if (own == table.end()) return SetAside(host);
    own->name = MemberNameOf(host.id);
    host.disk.table = table;
    host.disk.has_log = true;
    if (2 * std::ranges::count_if(hosts_, HasLogOfNewCluster) > std::ssize(tables_[kNewCluster]))
      new_cluster_committed_ = true;
  }

  void Update(ModelHost& host) {
    ServerListPlanner::LocalState state{host.disk.table, host.disk.has_log, LeaderOf(host) != nullptr, host.caught_up,
                                        LeaderOf(host) == &host};
    for (Row& row : state.members) {
      row.linked = Linked(host, row.id) != nullptr;
      if (row.linked) host.disk.met.insert(row.id);
      row.met = host.disk.met.contains(row.id);
    }
    host.planner->Update(std::move(state));
    host.disk.record = host.planner->record();
  }

  // ---- What a server does

  void StepEmpty(ModelHost& host) {
    ServerReports reports;
    for (const auto& [id, line] : VotersOf(host.file)) {
      const std::optional<ServerReport> report = id == host.id ? std::nullopt : Ask(host, line.peer);
      if (report) reports[line.peer.ToString()] = *report;
    }
    host.must_join |= host.disk.rejoining || OtherClusterHasData(kNewCluster, reports);
    if (IsAnyHost(ResolveWildcards(host.file, reports).at(host.id).peer.host)) return;
    if (!host.must_join && !host.file.at(host.id).observer) {
      if (!founds_) return;
      host.disk = {kNewCluster,
                   ReplicaId(100 + host.id),
                   true,
                   false,
                   false,
                   ServerListRecord::OfFounder(host.file),
                   tables_[kNewCluster],
                   {}};
      return Start(host);
    }
    for (const auto& [address, report] : reports) {
      if (!report.caught_up) continue;
      const std::vector<Row>& table = tables_[report.cluster];
      const auto own = std::ranges::find(table, host.address, &Row::peer);
      if (own == table.end() || !own->name.empty()) continue;
      host.disk = {report.cluster, own->id, false, false, false, ServerListRecord::OfJoiner(host.file), table, {}};
      return Start(host);
    }
  }

  void StepMember(ModelHost& host) {
    for (auto& [address, report] : std::exchange(host.answers_in_flight, {}))
      host.planner->OnReport(address, std::move(report));
    if (Chance(70)) Replicate(host);
    if (!host.planner) return;
    Update(host);
    if (host.planner->ShouldAbandonCluster()) {
      ASSERT_FALSE(host.disk.has_log);
      ++counts_.abandoned;
      return SetAside(host);
    }
    const auto announces = [&host](const ModelHost& other) {
      return other.planner && other.side == host.side && !other.planner->record().Edited().empty();
    };
    for (const env::HostPort& address : host.planner->AddressesToAsk(std::ranges::any_of(hosts_, announces)))
      host.answers_in_flight.emplace_back(address, Ask(host, address));
    const std::vector<ServerListPlanner::Change> changes = host.planner->NextChanges();
    // The model applies a change at once, so a leader with an old table would find its proposal refused.
    const bool current = std::ranges::equal(host.disk.table, tables_[host.disk.cluster], [](auto& a, auto& b) {
      return a.id == b.id && a.peer == b.peer && a.learner == b.learner;
    });
    if (!changes.empty() && current) Apply(host, changes[Chance(80) ? 0 : Below(changes.size())]);
  }

  void Apply(const ModelHost& leader, const ServerListPlanner::Change& change) {
    std::vector<Row>& table = tables_[leader.disk.cluster];
    std::ptrdiff_t voters = 0, edited = 0, linked = 0;
    for (const Row& row : table) {
      if (row.learner) continue;
      ++voters;
      linked += Linked(leader, row.id) != nullptr && row.id != change.member ? 1 : 0;
      edited += std::ranges::count_if(
          hosts_, [&](const ModelHost& host) { return host.disk.member == row.id && SameList(host.file, new_list_); });
    }
    ASSERT_GT(2 * edited, voters) << "a minority changed server." << change.server;
    const auto row = std::ranges::find(table, change.member, &Row::id);
    if (change.kind == Kind::kAddLearner) {
      if (std::ranges::count(table, change.peer, &Row::peer) != 0) return;
      table.push_back({ReplicaId(next_member_++), "", change.peer, true});
    } else if (change.kind == Kind::kMove) {
      row->peer = change.peer;
    } else if (change.kind == Kind::kPromote) {
      row->learner = false;
    } else if (row->learner || 2 * linked > voters - 1) {  // The quorum guard.
      table.erase(row);
    }
    ++counts_.changes[change.kind];
  }

  // ---- The operator and the checks

  void Step(ModelHost& host) {
    if (host.running) host.planner ? StepMember(host) : StepEmpty(host);
    if (!new_cluster_committed_) return;
    for (const ModelHost& other : hosts_) {
      if (!other.planner || other.disk.cluster != kOldCluster || !SameList(other.file, new_list_)) continue;
      ASSERT_TRUE(other.planner->RefusesClients()) << "server." << other.id << " serves beside a second cluster";
    }
  }

  void Steps(std::size_t count, bool edits) {
    const std::size_t fault_percent = 1 + Below(30);
    for (; count > 0 && !testing::Test::HasFailure(); --count) {
      ModelHost& host = hosts_[Below(hosts_.size())];
      if (!Chance(fault_percent)) {
        Step(host);
        continue;
      }
      const std::size_t fault = Below(10);
      if (fault < 2) Crash(host);
      if (fault >= 2 && fault < 6 && !(host.retired && !edits)) Start(host);
      if (fault == 6 && edits) EditAndRestart(host);
      if (fault == 7) host.side = Chance(30);
      if (fault == 8) ++leader_choice_;
    }
  }

  // Ends the faults, and finishes the rollout.
  void Settle() {
    for (ModelHost& host : hosts_) {
      host.side = false;
      if (host.retired || host.file != FileOf(host.id, new_list_) || host.address != new_list_.at(host.id).peer)
        EditAndRestart(host);
    }
    for (int round = 0; round < 120 && !testing::Test::HasFailure(); ++round) {
      for (ModelHost& host : hosts_) {
        if (!host.retired) Start(host);
        Step(host);
      }
    }
  }

  // Follows the advice in the log.
  void ResolveSplit() {
    counts_.splits += new_cluster_committed_ ? 1 : 0;
    ASSERT_TRUE(std::ranges::any_of(hosts_, [](const ModelHost& host) {
      return host.planner && host.disk.cluster == kOldCluster &&
             host.planner->Problem("DIR").find("another cluster with its own data") != std::string::npos;
    }));
    for (ModelHost& host : hosts_) {
      if (host.disk.cluster != kNewCluster) continue;
      Crash(host);
      host.disk = {};
    }
    new_cluster_committed_ = false;
    Settle();
  }

  static std::string Text(const ServerList& list) {
    std::string text;
    for (const auto& [id, line] : list)
      text += std::to_string(id) + "=" + line.peer.host + (line.observer ? ":observer " : " ");
    return text;
  }

  ServerList TableAsList() {
    ServerList list;
    for (const Row& row : tables_[kOldCluster])
      list[row.name.empty() ? 0 : *ParseServerId(row.name.substr(1))] = {row.peer, row.learner};
    return list;
  }

  // The operator removes a member without editing a file. Its server then waits to be added, which must not happen.
  void CheckUnchangedFilesUndoNothing() {
    std::vector<Row>& table = tables_[kOldCluster];
    if (!table.back().learner && VotersOf(new_list_).size() == 1) return;
    table.pop_back();
    const ServerList expected = TableAsList();
    founds_ = false;
    Steps(300, /*edits=*/false);
    Settle();
    ASSERT_EQ(Text(TableAsList()), Text(expected));
  }

  std::mt19937_64 random_;
  ModelCounts& counts_;
  const bool wildcards_;  // Each file has 0.0.0.0 in its own line.
  ServerList old_list_, new_list_;
  std::vector<ModelHost> hosts_;
  std::map<ClusterId, std::vector<Row>> tables_;
  std::uint64_t next_member_ = 1000;
  std::size_t leader_choice_ = 0;
  bool founds_ = true;
  bool new_cluster_committed_ = false;
};

TEST(ServerListModelTest, RandomEditsTakeEffectAndTwoClustersNeverServeOneList) {
  const char* const wanted = std::getenv("QUORATE_MODEL_SEEDS");
  const std::uint64_t seeds = wanted == nullptr ? 200 : std::stoull(wanted);
  ModelCounts counts;
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    EnsembleModel(seed, &counts).Run();
  }
  // The runs must reach each case that the rules are about.
  EXPECT_GT(counts.splits, 0);
  EXPECT_GT(counts.abandoned, 0);
  EXPECT_EQ(counts.changes.size(), 5u);
}

}  // namespace
}  // namespace quorate::server::zookeeper
