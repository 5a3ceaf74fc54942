#include "sim/workloads/txn/clients.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/time_units.h"
#include "coord/txn/participant.h"
#include "sim/workloads/spaces/operator.h"
#include "sim/workloads/txn/bank_workload.h"
#include "sim/workloads/txn/list_append_workload.h"
#include "sim/world/space_runtime.h"
#include "txn/sql/names.h"

namespace quorate::sim::cross_space {
namespace {

constexpr std::uint64_t kClientTimeoutNs = 2 * kSecond;  // The client then moves on, but still records a late response.
constexpr std::uint64_t kAwaitTimeoutNs = 60 * kSecond;
constexpr std::uint64_t kDrainNs = 8 * kSecond;
constexpr std::uint64_t kCoordinatorPauseNs = 10 * kSecond;

}  // namespace

class Clients::Impl {
 public:
  Impl(std::uint64_t seed, const Scenario& scenario, Cluster& cluster)
      : cluster_(cluster),
        driver_(seed, scenario.classic, cluster),
        client_count_(random_.Between(scenario.transactions.low, scenario.transactions.high)),
        space_count_(std::max(BankWorkload::kSpaces, random_.Between(scenario.spaces.low, scenario.spaces.high))),
        operator_(seed, {.spaces = space_count_, .deletes = false}, cluster) {
    observer_.on_step = std::bind_front(&Impl::OnStep, this);
  }

  void Start() {
    operator_.Start();
    for (std::uint64_t client = 0; client < std::max<std::uint64_t>(client_count_, 1); ++client) RunClient();
    RunPeriodicTask();
  }

  void StopKilling() {
    kill_from_ns_ = kNever;
    operator_.Stop();
  }

  bool StopAndCheck() {
    if (!Await("effort", [this] {
          return list_workload_.has_enough_coverage() ? "" : "too few transactions have written in several spaces";
        }))
      return false;
    stopped_ = true;
    list_workload_.Stop();
    const auto nothing_left = [this] { return Await("liveness", [this] { return DescribeLeftover(); }); };
    if (!RunFor(kDrainNs) || !nothing_left()) return false;
    list_workload_.ReadAll();
    AuditUntilAnswered();
    if (!Await("liveness",
               [this] { return list_workload_.reading() || !audited_ ? "the last reads are not answered" : ""; }))
      return false;
    list_workload_.CheckAtEnd(observer_);
    if (!CheckDecisionDoesNotDeadlock() || !nothing_left()) return false;
    for (const bool classic : {false, true}) {
      if (!CheckPausedCoordinator(classic) || !nothing_left()) return false;
    }
    observer_.CheckAtEnd();
    for (Member* member : Nodes())
      member->JumpWallClock(static_cast<std::int64_t>(txn::kOutcomeRetentionMs * kMillisecond + 100 * kSecond));
    return Await("liveness",
                 [this] { return HasStoredOutcomes() ? "outcomes are kept beyond their retention time" : ""; });
  }

 private:
  std::uint64_t now() const { return cluster_.scheduler().now(); }
  std::vector<Member*> Nodes() const { return cluster_.WithStanding(sim::Standing::kMember); }
  bool RunFor(std::uint64_t ns) { return cluster_.RunUntil(now() + ns); }

  bool Await(const char* checker, const std::function<std::string()>& problem) {
    for (const std::uint64_t until = now() + kAwaitTimeoutNs; RunFor(kSecond / 4);) {
      if (problem().empty()) return true;
      if (now() >= until) cluster_.monitor().Report(checker, problem());
    }
    return false;
  }

  // Clients often start on the same half-second boundary, so that even a few transactions conflict frequently.
  void RunClient() {
    if (stopped_) return;
    const DoneCallback next = [this, called = std::make_shared<bool>()] {
      if (std::exchange(*called, true)) return;
      const std::uint64_t pause = random_.Chance(600) ? 0 : kSecond / 2 - now() % (kSecond / 2);
      cluster_.scheduler().After(pause + random_.Below(10 * kMillisecond), kSimulator, [this] { RunClient(); });
    };
    cluster_.scheduler().After(kClientTimeoutNs, kSimulator, next);
    random_.Chance(250) ? bank_.Transfer(next) : list_workload_.RunTransaction(next);
  }

  void RunPeriodicTask() {
    if (stopped_) return;
    driver_.AfterRandomDelay(3 * kSecond, [this] { RunPeriodicTask(); });
    if (random_.Chance(400)) return bank_.BackUp();
    driver_.AtAnyNode([this](Member& member) {
      const std::vector<txn::Part> spaces = driver_.Spaces();
      if (spaces.empty()) return;
      if (space_count_ > BankWorkload::kSpaces && random_.Chance(400)) {
        return member.spaces().manager().admin().Delete(Numbered("s", space_count_), random_.Chance(400),
                                                        [](const Status&) {});
      }
      // Propose ForgetOutcomes too early, as a leader with a fast clock would.
      const coord::ForgetOutcomes early{static_cast<std::uint64_t>(member.clock().WallNs()) / kMillisecond -
                                        kOutcomesKeptMs};
      member.backend(random_.Pick(spaces).group).Propose({}, {{}, early}, [](const auto&) {});
    });
  }

  // Sometimes kills or pauses a node after a protocol step. Rarer kinds of step are hit with higher probability.
  void OnStep(Action::Type verb, Member& coordinator, Member& observed_at) {
    if (coordinator_to_pause_ == &coordinator && verb == Action::Type::kPrepare)
      std::exchange(coordinator_to_pause_, nullptr)->Pause(now() + kCoordinatorPauseNs);
    if (random_.Below(std::min<std::uint64_t>(++steps_[verb] / 4 + 1, 40)) != 0 || now() < kill_from_ns_) return;
    kill_from_ns_ = now() + random_.Below(8 * kSecond);
    Member& victim = random_.Chance(600) ? coordinator : observed_at;
    if (!victim.running()) return;
    if (random_.Chance(300)) return victim.Pause(now() + random_.Below(4 * kSecond));
    cluster_.scheduler().Pause(victim.process(), kNever);  // Crash it later, as its code may be on the stack.
    cluster_.scheduler().After(0, kSimulator, [this, &victim] {
      random_.Chance(500) ? cluster_.Crash(victim, Exit::kHost, env::Survival::kTornSectors)
                          : cluster_.Crash(victim, Exit::kProcess, env::Survival::kEverything);
    });
  }

  void AuditUntilAnswered() {
    bank_.Audit([this](const Result<txn::TransactionResult>& audit) {
      audited_ = audit.ok();
      if (!audited_) driver_.AfterRandomDelay(kSecond, [this] { AuditUntilAnswered(); });
    });
  }

  std::string DescribeLeftover() const {
    for (const auto& [group, space] : cluster_.monitor().spaces().all()) {
      if (space.listed && (!space.serving() || space.row.moving()))
        return "space " + space.row.name + " does not become idle. " + observer_.DescribeLeftover();
    }
    return observer_.DescribeLeftover();
  }

  // Returns a write for each space that keeps its quorum without `member`.
  std::vector<txn::Part> WritesThatSurviveWithout(const Member& member) const {
    std::vector<txn::Part> parts = driver_.Spaces();
    std::erase_if(parts, [&](const txn::Part& part) {
      const std::vector<ReplicaId>& voters = cluster_.monitor().spaces().all().at(part.group).row.voters;
      return voters.size() < 3 && coord::ReplicaOnNode(member.id(), voters);
    });
    for (txn::Part& part : parts) part.request.success = {coord::PutRequest{"last", {}}};
    return parts;
  }

  bool CheckPausedCoordinator(bool classic) {
    Member& coordinator = *std::ranges::max(
        Nodes(), {}, [this](const Member* member) { return WritesThatSurviveWithout(*member).size(); });
    const txn::Transaction transaction{.id = {}, .parts = WritesThatSurviveWithout(coordinator), .classic = classic};
    if (transaction.parts.size() < 2) return true;
    coordinator_to_pause_ = &coordinator;
    coordinator.executor().Post(
        [&coordinator, transaction] { coordinator.spaces().transactions().Run(transaction, [](const auto&) {}); });
    if (!Await("liveness",
               [this] { return coordinator_to_pause_ == nullptr ? "" : "a healed cluster prepares nothing"; }) ||
        !RunFor(kCoordinatorPauseNs - kSecond))
      return false;
    if ((observer_.prepared_parts() != 0) != classic) {
      cluster_.monitor().Report("blocking", classic ? "classic two-phase commit finished without its coordinator"
                                                    : observer_.DescribeLeftover());
    }
    return RunFor(2 * kSecond);
  }

  // A transaction with a ledger record locks a key in s1. A second transaction waits for that key, and also needs a key
  // in `default`. The first transaction's decision then writes that key in `default`, and must not block.
  bool CheckDecisionDoesNotDeadlock() {
    Member& node = *Nodes().front();
    const coord::TxnRequest write{{}, {coord::PutRequest{"both", {}}}, {}};
    const txn::Part in_space{"s1", driver_.Spaces().front().group, write};
    const txn::Part in_default{std::string(coord::kDefaultSpace), coord::kSystemGroup, write};
    const std::uint64_t wall_ms = static_cast<std::uint64_t>(node.clock().WallNs()) / kMillisecond;
    const txn::LedgerEntryId record{txn::MakeTransactionId(wall_ms, 0)};
    const auto succeeded = std::make_shared<int>();
    const AnswerCallback count = [succeeded](const Result<txn::TransactionResult>& answer) {
      *succeeded += answer.ok() && answer->succeeded;
    };
    const auto await = [&](int steps) {
      return Await("liveness", [&] { return *succeeded < steps ? "a healed cluster refuses a transaction" : ""; });
    };
    const auto write_ledger = [&](const txn::StoreTransaction& ledger_write, coord::TxnRequest user_request) {
      driver_.WriteLedger(ledger_write, std::move(user_request), [succeeded](bool written) { *succeeded += written; });
    };
    write_ledger(txn::BeginCall({}, {record.id, {}, wall_ms, wall_ms + txn::kRetryWindowMs}).next_request(), {});
    if (!await(1)) return false;
    node.executor().Post([=, &node] { node.spaces().transactions().Prepare(record, {{}, {in_space}}, count); });
    if (!await(2)) return false;
    node.executor().Post([=, &node] {
      node.spaces().transactions().Run({.id = {}, .parts = {in_default, in_space}}, count);
    });
    if (!RunFor(kSecond / 4)) return false;
    write_ledger(txn::DecideCall({}, {.id = record.id, .requested = txn::Outcome::kCommit}).next_request(), write);
    if (!RunFor(kSecond)) return false;  // In a deadlock, the other transaction would give up after 1.6 s.
    if (*succeeded < 3) cluster_.monitor().Report("deadlock", "a decision waits for a transaction that waits for it");
    return await(4);
  }

  bool HasStoredOutcomes() const {
    for (Member* member : Nodes()) {
      if (member->spaces().manager().context().system_group.machine().participant().outcomes().oldest_ms() != 0)
        return true;
      for (const auto& [group, replica] : member->spaces().manager().replicas().all()) {
        if (replica->HostUnchecked().machine().participant().outcomes().oldest_ms() != 0) return true;
      }
    }
    return false;
  }

  Cluster& cluster_;
  TransactionDriver driver_;
  SeededRandom& random_ = driver_.random;
  const std::uint64_t client_count_, space_count_;
  Operator operator_;
  TransactionObserver observer_{cluster_};
  ListAppendWorkload list_workload_{driver_};
  BankWorkload bank_{driver_};
  std::map<Action::Type, std::uint64_t> steps_;
  std::uint64_t kill_from_ns_ = 3 * kSecond;
  Member* coordinator_to_pause_ = nullptr;
  bool stopped_ = false, audited_ = false;
};

Clients::Clients(std::uint64_t seed, const Scenario& scenario, Cluster& cluster)
    : impl_(scenario.transactions.high == 0 ? nullptr : std::make_unique<Impl>(seed, scenario, cluster)) {}

Clients::~Clients() = default;

void Clients::Start() {
  if (impl_) impl_->Start();
}

void Clients::StopKilling() {
  if (impl_) impl_->StopKilling();
}

bool Clients::StopAndCheck() {
  return !impl_ || impl_->StopAndCheck();
}

}  // namespace quorate::sim::cross_space
