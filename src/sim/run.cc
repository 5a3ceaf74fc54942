#include "sim/run.h"

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <memory>
#include <optional>
#include <set>
#include <sstream>
#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "base/check_hook.h"
#include "base/probe.h"
#include "base/time_units.h"
#include "sim/checkers/journal_checker.h"
#include "sim/checkers/space_monitors.h"
#include "sim/draw.h"
#include "sim/faults/churn.h"
#include "sim/faults/nemesis.h"
#include "sim/trace/recorder.h"
#include "sim/workloads/admission/admission_drill.h"
#include "sim/workloads/background.h"
#include "sim/workloads/collections.h"
#include "sim/workloads/consul/clients.h"
#include "sim/workloads/lock_clients.h"
#include "sim/workloads/partition_workers.h"
#include "sim/workloads/session_clients.h"
#include "sim/workloads/sites/lasting_fault.h"
#include "sim/workloads/sites/partial_partition.h"
#include "sim/workloads/sites/site_workload.h"
#include "sim/workloads/spaces/space_workload.h"
#include "sim/workloads/txn/clients.h"
#include "sim/workloads/workload.h"
#include "sim/workloads/zookeeper/clients.h"
#include "sim/world/cluster.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kRecoveryNs = 5 * kSecond;  // healed, and still under load
constexpr std::uint64_t kRecoveryTurnsMax = 12;
constexpr std::uint64_t kExtraTurnsMax = 24;             // with fast flushes, for a run that has done too little
constexpr std::uint64_t kServesWithinNs = 20 * kSecond;  // after healing, every member
constexpr std::uint64_t kSettleNs =
    12 * kSecond;  // after that: everything open is answered, everybody applies, no lease is left
constexpr std::uint64_t kRestNs = 3 * kSecond;  // for watches that begin anew, and what a start leaves to do
constexpr std::uint64_t kLivenessRetryNs = 200 * kMillisecond;
constexpr std::uint64_t kOperationsMin = 500;
constexpr std::uint64_t kGoodMin = 300;  // of a run whose clients were refused most of the time
// Of one whose clients stood in line behind a slow disk: others in that line were served meanwhile.
constexpr std::uint64_t kGoodInLineMin = 100;
constexpr std::uint64_t kEntriesInLineMin = 5'000;
constexpr std::uint64_t kFaultsMin = 5;

class Simulation {
 public:
  explicit Simulation(const RunOptions& options)
      : options_(options),
        random_(SeededRandom::ForPurpose(options.seed, "run")),
        cluster_options_(DrawCluster(options, random_)),
        cluster_(cluster_options_),
        workload_(DrawWorkload(options, random_), cluster_),
        background_(options.seed, options.scenario, cluster_),
        collections_(options.seed, options.scenario, cluster_),
        sessions_(options.seed, options.scenario, cluster_),
        locks_(options.seed, options.scenario, cluster_),
        workers_(options.seed, options.scenario, cluster_),
        zookeeper_(options.seed, options.scenario, cluster_),
        tenants_(options.seed, options.scenario, cluster_),
        consul_(options.seed, options.scenario, cluster_),
        transactions_(options.seed, options.scenario, cluster_),
        sites_(options.seed, options.scenario, cluster_),
        lasting_(options.seed, cluster_),
        churn_(options.seed, cluster_),
        nemesis_(DrawNemesis(options, random_), cluster_, churn_) {}

  Report Run() {
    if (!options_.trace.empty()) BeginTrace();
    cluster_.StartAll();
    sites_.Start();
    workload_.Start();
    background_.Start();
    sessions_.Start();
    locks_.Start();
    workers_.Start();
    zookeeper_.Start();
    consul_.Start();
    collections_.Start();
    tenants_.Start();
    transactions_.Start();
    churn_.Start();
    nemesis_.Start();
    const bool calm = cluster_.RunUntil(DrawChaosNs(options_, random_)) && Heal() && sites_.AwaitLeaders() &&
                      tenants_.AwaitConvergence() && transactions_.StopAndCheck() && Settle() && Rest();
    if (calm) Judge();
    if (!cluster_.monitor().violated()) RunFinalDrill();
    if (recorder_ != nullptr) EndTrace(cluster_.monitor().violations());
    return MakeReport();
  }

 private:
  void RunFinalDrill() {
    if (options_.scenario.lasting) {
      lasting_fault_ = lasting_.Run();
    } else if (options_.scenario.partial) {
      lasting_fault_ = partition_.emplace(options_.seed, cluster_).Run();
    } else if (options_.scenario.limits) {
      admission_.emplace(options_.seed, cluster_).Run();
    } else {
      sites_.LoseSiteAndBringItBack();
    }
  }

  // A CHECK ends the process, and the page is wanted then most of all.
  void BeginTrace() {
    recorder_ = std::make_unique<Recorder>(options_.protocol);
    cluster_.scheduler().set_recorder(recorder_.get());
    traced = this;
    SetCheckFailureHook([](const std::string& words) { traced->EndTrace({{"invariant", words}}); });
  }

  void EndTrace(const std::vector<Violation>& violations) {
    SetCheckFailureHook(nullptr);
    cluster_.scheduler().set_recorder(nullptr);
    const std::uint64_t now = cluster_.scheduler().now();
    for (const Violation& violation : violations) recorder_->OnViolation(now, violation);
    const std::string title = std::string(ProtocolName(options_.protocol)) + ", seed " + std::to_string(options_.seed) +
                              (options_.scenario.classic ? ", classic commit" : "") +
                              (options_.bug.empty() ? "" : ", with the bug " + options_.bug);
    std::ofstream file(options_.trace, std::ios::binary);
    file << recorder_->Page(title, now);
    if (!file.flush()) std::fprintf(stderr, "quorate-sim: cannot write %s\n", options_.trace.c_str());
  }

  bool Heal() {
    nemesis_.Stop();
    transactions_.StopKilling();
    // A seed that was hard on its clients goes on longer: it has to show enough that went well.
    // An operator's change of the members comes to its end.
    for (std::uint64_t turn = 0; turn == 0 || (turn < kRecoveryTurnsMax && (!EnoughEffort() || churn_.busy()));
         ++turn) {
      if (!cluster_.RunUntil(cluster_.scheduler().now() + kRecoveryNs)) return false;
    }
    if (!MakeUpForMissingEffort()) return false;
    workload_.Stop();
    missing_effort_ = MissingEffort();
    background_.Stop();
    sessions_.Stop();
    locks_.Stop();
    workers_.Stop();
    zookeeper_.Stop();
    consul_.Stop();
    collections_.Stop();
    sites_.Stop();
    tenants_.Stop(churn_.leaving());
    // A newcomer may stay behind as long as clients write as fast as it reads.
    for (std::uint64_t turn = 0; turn < kRecoveryTurnsMax && churn_.busy(); ++turn) {
      if (!cluster_.RunUntil(cluster_.scheduler().now() + kRecoveryNs)) return false;
    }
    if (churn_.busy()) {
      cluster_.monitor().Report("liveness", "a change of the members does not end (last answer: " +
                                                churn_.last_answer().message() + "):" + DescribeMembers());
      return false;
    }
    churn_.Stop();
    for (Member* member : cluster_.WithStanding(Standing::kRemoved)) cluster_.Retire(*member);
    return EveryMemberServes({OperationKind::kPut, OperationKind::kGet});
  }

  // Some seeds draw so few clients, or flushes so much slower than the clients write, that the run does too little even
  // without faults. Such a run continues under the same load with fast flushes, and must then do enough.
  bool MakeUpForMissingEffort() {
    const auto missing = [this] {
      return !MissingEffort().empty() || !zookeeper_.HasEnoughCoverage() || !consul_.HasEnoughCoverage();
    };
    for (; extra_turns_ < kExtraTurnsMax && missing(); ++extra_turns_) {
      for (const auto& member : cluster_.members()) member->set_flush_max_ns(kMillisecond);
      if (!cluster_.RunUntil(cluster_.scheduler().now() + kRecoveryNs)) return false;
    }
    return true;
  }

  // A member may have all of a long log to execute first: its time counts from when it last came closer to the end.
  bool EveryMemberServes(const std::vector<OperationKind>& kinds) {
    for (const Member* member : Members()) {
      for (const OperationKind kind : kinds) {
        unserved_.insert({member->id(), kind});
        AskUntilGood(member->id(), kind);
      }
    }
    std::uint64_t backlog = Backlog();
    std::uint64_t until = cluster_.scheduler().now() + kServesWithinNs;
    while (!unserved_.empty() && cluster_.scheduler().now() < until) {
      if (!cluster_.RunUntil(cluster_.scheduler().now() + kLivenessRetryNs)) return false;
      if (Backlog() >= backlog) continue;
      backlog = Backlog();
      until = cluster_.scheduler().now() + kServesWithinNs;
    }
    if (unserved_.empty()) return true;
    std::ostringstream out;
    out << "not served " << kServesWithinNs / kSecond << " s after everything healed and was executed:";
    for (const auto& [member, kind] : unserved_)
      out << " " << OperationName(kind) << " on member " << member.value << ";";
    out << DescribeMembers();
    cluster_.monitor().Report("liveness", out.str());
    return false;
  }

  // Entries that are decided and not executed, of all members together.
  std::uint64_t Backlog() const {
    std::uint64_t decided = 0, executed = 0;
    const std::vector<Member*> members = Members();
    for (Member* member : members) {
      if (!member->running()) continue;
      const replica::GroupStatus status = member->group().status();
      decided = std::max(decided, status.commit.value);
      executed += status.applied.value;
    }
    return members.size() * decided - executed;
  }

  std::vector<Member*> Members() const { return cluster_.WithStanding(Standing::kMember); }

  std::string DescribeMembers() {
    std::ostringstream out;
    for (const auto& member : cluster_.members()) {
      out << "\n    member " << member->id().value;
      if (!member->running()) {
        out << (member->standing() == Standing::kGone ? " is gone" : " is down");
        continue;
      }
      const replica::GroupStatus status = member->group().status();
      out << " role " << static_cast<int>(status.leadership.role) << " term " << status.leadership.ballot.number
          << " leader " << status.leadership.leader.value_or(ReplicaId()).value << " decided " << status.commit.value
          << " applied " << status.applied.value << " pending " << status.proposals_pending << " log from "
          << status.log_first.value << (status.installing ? " installing" : "");
      out << DescribePeers(*member);
    }
    out << "\n    links" << cluster_.network().DescribeLinks();
    return out.str();
  }

  static std::string DescribePeers(Member& member) {
    std::ostringstream out;
    const consensus::Membership& members = member.group().membership();
    out << "; voters";
    for (const ReplicaId id : members.voters) out << " " << id.value;
    out << " outgoing";
    for (const ReplicaId id : members.outgoing) out << " " << id.value;
    out << " learners";
    for (const ReplicaId id : members.learners) out << " " << id.value;
    for (const auto& [id, peer] : member.group().progress()) {
      out << "; " << id.value << " match " << peer.match.value << (peer.live ? " live" : "")
          << (peer.snapshot ? " snapshot" : "") << (peer.caught_up ? " caught up" : "");
    }
    return out.str();
  }

  void AskUntilGood(ReplicaId member, OperationKind kind) {
    workload_.Ask(member, kind, Numbered("alive", member.value), [this, member, kind](const Operation& asked) {
      if (asked.fate == OperationFate::kGood) {
        unserved_.erase({member, kind});
        return;
      }
      cluster_.scheduler().After(kLivenessRetryNs, kSimulator, [this, member, kind] { AskUntilGood(member, kind); });
    });
  }

  // Reads every key on every member, and waits until all have applied the same, watches too.
  bool Settle() {
    for (Member* member : Members()) member->probe().BeReady();
    collections_.ReadAll();
    for (const Member* member : Members()) {
      for (const std::string& key : workload_.keys()) {
        workload_.Ask(member->id(), OperationKind::kGet, key, [](const Operation&) {});
      }
    }
    return cluster_.RunUntil(cluster_.scheduler().now() + kSettleNs);
  }

  // A quiet cluster: nobody writes, and nobody is elected. Members that start again now must serve reads all the same:
  // the next write must not be what heals. Then nobody waits for anything, so nothing may be held for anybody.
  bool Rest() {
    for (Member* member : Members()) {
      if (member->leads() || !random_.Chance(500)) continue;
      cluster_.Crash(*member, Exit::kProcess, env::Survival::kEverything);
      if (!cluster_.RunUntil(cluster_.scheduler().now() + random_.Below(kSecond))) return false;
    }
    if (!EveryMemberServes({OperationKind::kGet})) return false;
    if (!cluster_.RunUntil(cluster_.scheduler().now() + kRestNs)) return false;
    for (Member* member : Members()) {
      CheckAccounts(*member, member->group().accounts());
      CheckAccounts(*member, member->machine().accounts());
      CheckAccounts(*member, zookeeper_.AccountsOf(member->id()));
      CheckAccounts(*member, consul_.AccountsOf(member->id()));
    }
    return !cluster_.monitor().violated();
  }

  void CheckAccounts(const Member& member, const Accounts& accounts) {
    for (const auto& [name, held] : accounts) {
      if (held == 0) continue;
      cluster_.monitor().Report("accounts", "nobody waits, and member " + std::to_string(member.id().value) +
                                                " still counts " + std::to_string(held) + " " + name);
    }
  }

  void Judge() {
    tenants_.CheckAtEnd();
    Monitor& monitor = cluster_.monitor();
    History history = workload_.history();
    if (options_.canary) Falsify(history);
    std::vector<journal::Journal*> journals;
    for (Member* member : Members()) {
      coord::Machine& machine = member->machine();
      if (machine.applied().value < monitor.entries()) {
        monitor.Report("liveness", "member " + std::to_string(member->id().value) + " has applied " +
                                       std::to_string(machine.applied().value) + " of " +
                                       std::to_string(monitor.entries()) + " entries in a healed cluster at rest");
      }
      member->probe().CheckUpToDate();
      monitor.CompareState(member->id(), machine);
      monitor.Report(CheckDurability(history, member->id(), machine));
      journals.push_back(&member->journal());
    }
    collections_.Judge();
    zookeeper_.CheckAtEnd();
    consul_.CheckAtEnd();
    monitor.CheckLeasesEnded();
    monitor.Report(CheckRevisions(history));
    monitor.Report(CheckLinearizability(history));
    monitor.Report(CheckJournals(journals, coord::kSystemGroup, monitor.model_checker()));
    for (const auto& [group, space] : monitor.spaces().all())
      space.monitor->Report(CheckJournals(journals, group, space.monitor->model_checker()));
    if (!missing_effort_.empty()) monitor.Report("effort", missing_effort_);
  }

  // One read in the middle answers with what an earlier one saw.
  static void Falsify(History& history) {
    for (std::size_t i = history.size() / 2; i < history.size(); ++i) {
      Operation& operation = history[i];
      if (operation.kind != OperationKind::kGet || operation.fate != OperationFate::kGood || !operation.seen) continue;
      operation.seen->value = "never written";
      return;
    }
  }

  std::uint64_t GoodOperations() const {
    std::uint64_t good = 0;
    for (const Operation& operation : workload_.history()) good += operation.fate == OperationFate::kGood ? 1 : 0;
    return good;
  }
  bool EnoughEffort() const { return IsEnough(GoodOperations(), workload_.history().size()); }
  bool IsEnough(std::uint64_t good, std::uint64_t asked) const {
    return 5 * good >= 2 * asked && asked >= kOperationsMin &&
           (nemesis_.faults() >= kFaultsMin || !options_.skipped.empty());
  }

  // Returns a description of the shortfall, or an empty string if the run has done enough to prove anything. A run in
  // which most operations were refused still counts if enough of them succeeded.
  std::string MissingEffort() {
    const std::uint64_t good = GoodOperations(), asked = workload_.history().size();
    if (IsEnough(good, asked) || (good >= kGoodMin && IsEnough(asked, asked))) return "";
    if (good >= kGoodInLineMin && cluster_.monitor().entries() >= kEntriesInLineMin) return "";
    return std::to_string(good) + " of " + std::to_string(asked) + " operations good, " +
           std::to_string(nemesis_.faults()) + " faults";
  }

  Report MakeReport() {
    Report report;
    report.seed = options_.seed;
    report.scenario = options_.scenario.name;
    report.members = cluster_options_.members;
    report.unordered = cluster_options_.network.unordered;
    for (const Operation& operation : workload_.history()) {
      report.good += operation.fate == OperationFate::kGood ? 1 : 0;
      report.failed += operation.fate == OperationFate::kFailed ? 1 : 0;
      report.unknown += operation.fate == OperationFate::kUnknown ? 1 : 0;
    }
    report.elections = cluster_.monitor().elections();
    report.crashes = cluster_.crashes();
    report.changes = churn_.changes();
    report.snapshots = cluster_.monitor().snapshots_loaded();
    report.faults = nemesis_.faults();
    report.faults_by_kind = nemesis_.faults_by_kind();
    if (!lasting_fault_.empty()) ++report.faults_by_kind[lasting_fault_];
    report.probes = ProbesReached();
    report.entries = cluster_.monitor().entries();
    report.frames = cluster_.network().frames_delivered();
    report.tasks = cluster_.scheduler().tasks_run();
    report.simulated_ms = cluster_.scheduler().now() / kMillisecond;
    report.extra_turns = extra_turns_;
    report.hash = cluster_.trace().value();
    report.violations = cluster_.monitor().violations();
    // An open range has a zero byte, and a report is printed up to one.
    for (Violation& violation : report.violations) {
      std::replace(violation.message.begin(), violation.message.end(), '\0', '~');
    }
    return report;
  }

  const RunOptions options_;
  SeededRandom random_;
  const ClusterOptions cluster_options_;
  Cluster cluster_;
  Workload workload_;
  Background background_;
  Collections collections_;
  SessionClients sessions_;
  LockClients locks_;
  PartitionWorkers workers_;
  zookeeper::Clients zookeeper_;
  SpaceWorkload tenants_;
  consul::Clients consul_;
  cross_space::Clients transactions_;
  SiteWorkload sites_;
  LastingFault lasting_;
  std::string lasting_fault_;  // Its name, if the run ended with one.
  std::optional<PartialPartition> partition_;
  std::optional<AdmissionDrill> admission_;
  Churn churn_;
  Nemesis nemesis_;
  std::uint64_t extra_turns_ = 0;
  std::string missing_effort_;                              // when the clients stopped; empty if they had done enough
  std::set<std::pair<ReplicaId, OperationKind>> unserved_;  // of the liveness phase
  std::unique_ptr<Recorder> recorder_;                      // null: nobody asked for a page
  static inline Simulation* traced = nullptr;               // whose page a CHECK has to write
};

}  // namespace

Report RunSeed(const RunOptions& options) {
#ifdef QUORATE_BUGS
  SelectBug(options.bug);
#endif
  CHECK(options.skipped.empty() || !options.plan.empty()) << "strikes to skip, and no plan: see WithPlan";
  return Simulation(options).Run();
}

std::string Summary(const Report& report) {
  std::ostringstream out;
  out << "seed " << report.seed << " (" << report.scenario << "): " << (report.ok() ? "good" : "VIOLATED") << ", "
      << report.members << " members" << (report.unordered ? " (unordered network)" : "") << ", operations "
      << report.good << " good " << report.failed << " failed " << report.unknown << " unknown, " << report.elections
      << " elections, " << report.crashes << " crashes, " << report.changes << " member changes, " << report.snapshots
      << " snapshots, " << report.faults << " faults (";
  bool first = true;
  for (const auto& [kind, count] : report.faults_by_kind) {
    out << (first ? "" : " ") << kind << " " << count;
    first = false;
  }
  out << "), " << report.entries << " entries, " << report.frames << " frames, " << report.simulated_ms / 1000
      << " simulated seconds, hash " << std::hex << report.hash;
  return out.str();
}

}  // namespace quorate::sim
