#include "sim/workloads/txn/clients.h"

#include <algorithm>
#include <map>
#include <utility>

#include "coord/txn/participant.h"
#include "sim/workloads/spaces/operator.h"
#include "sim/workloads/txn/appenders.h"
#include "sim/workloads/txn/bank.h"
#include "sim/world/fleet_life.h"
#include "txn/sql/names.h"

namespace quorate::sim::across {
namespace {

constexpr std::uint64_t kGivesUpNs = 2 * kSecond;  // a client goes on then, and still listens
constexpr std::uint64_t kEndsWithinNs = 60 * kSecond;
constexpr std::uint64_t kLastCallNs = 8 * kSecond;
constexpr std::uint64_t kStoppedForNs = 10 * kSecond;

}  // namespace

class Clients::Running {
 public:
  Running(std::uint64_t seed, const Scenario& scenario, Cluster& cluster)
      : cluster_(cluster),
        callers_(seed, scenario.classic, cluster),
        clients_(random_.Between(scenario.transactions.low, scenario.transactions.high)),
        spaces_(std::max(Bank::kSpaces, random_.Between(scenario.spaces.low, scenario.spaces.high))),
        operator_(seed, {.spaces = spaces_, .deletes = false}, cluster) {
    witness_.on_step = std::bind_front(&Running::OnStep, this);
  }

  void Start() {
    operator_.Start();
    for (std::uint64_t client = 0; client < std::max<std::uint64_t>(clients_, 1); ++client) Turn();
    RunPeriodicTask();
  }

  void StopKilling() {
    kill_from_ns_ = kNever;
    operator_.Stop();
  }

  bool StopAndCheck() {
    if (!Await("effort", [this] {
          return appenders_.has_done_enough() ? "" : "few transactions have written in several spaces";
        }))
      return false;
    stopped_ = true;
    appenders_.Stop();
    const auto nothing_left = [this] { return Await("liveness", [this] { return Leftover(); }); };
    if (!Pass(kLastCallNs) || !nothing_left()) return false;
    appenders_.ReadAll();
    AuditUntilAnswered();
    if (!Await("liveness",
               [this] { return appenders_.reading() || !audited_ ? "the last reads are not answered" : ""; }))
      return false;
    appenders_.CheckAtEnd(witness_);
    if (!DecideWhileAnotherWaits() || !nothing_left()) return false;
    for (const bool classic : {false, true}) {
      if (!CheckPausedCoordinator(classic) || !nothing_left()) return false;
    }
    witness_.CheckAtEnd();
    for (Member* member : Nodes())
      member->JumpWallClock(static_cast<std::int64_t>(txn::kOutcomeRetentionMs * kMillisecond + 100 * kSecond));
    return Await("liveness", [this] { return KeepsOutcomes() ? "outcomes are kept beyond their time" : ""; });
  }

 private:
  std::uint64_t now() const { return cluster_.scheduler().now(); }
  std::vector<Member*> Nodes() const { return cluster_.WithStanding(sim::Standing::kMember); }
  bool Pass(std::uint64_t ns) { return cluster_.RunUntil(now() + ns); }

  bool Await(const char* checker, const std::function<std::string()>& lacks) {
    for (const std::uint64_t until = now() + kEndsWithinNs; Pass(kSecond / 4);) {
      if (lacks().empty()) return true;
      if (now() >= until) cluster_.monitor().Report(checker, lacks());
    }
    return false;
  }

  // Clients set out together, so that few transactions meet often.
  void Turn() {
    if (stopped_) return;
    const Then next = [this, called = std::make_shared<bool>()] {
      if (std::exchange(*called, true)) return;
      const std::uint64_t pause = random_.Chance(600) ? 0 : kSecond / 2 - now() % (kSecond / 2);
      cluster_.scheduler().After(pause + random_.Below(10 * kMillisecond), kSimulator, [this] { Turn(); });
    };
    cluster_.scheduler().After(kGivesUpNs, kSimulator, next);
    random_.Chance(250) ? bank_.Transfer(next) : appenders_.RunTransaction(next);
  }

  void RunPeriodicTask() {
    if (stopped_) return;
    callers_.Within(3 * kSecond, [this] { RunPeriodicTask(); });
    if (random_.Chance(400)) return bank_.BackUp();
    callers_.AtAnyNode([this](Member& member) {
      const std::vector<txn::Part> spaces = callers_.Spaces();
      if (spaces.empty()) return;
      if (spaces_ > Bank::kSpaces && random_.Chance(400)) {
        return member.spaces().manager().admin().Delete(Numbered("s", spaces_), random_.Chance(400),
                                                      [](const Status&) {});
      }
      // As a leader would whose clock is far ahead.
      const coord::ForgetOutcomes early{static_cast<std::uint64_t>(member.clock().WallNs()) / kMillisecond - 20'000};
      member.backend(random_.Pick(spaces).group).Propose({}, {{}, early}, [](const auto&) {});
    });
  }

  // The rarer a kind of step is, the likelier it is struck.
  void OnStep(Move::Verb verb, Member& coordinator, Member& at) {
    if (to_stop_ == &coordinator && verb == Move::Verb::kPrepare)
      std::exchange(to_stop_, nullptr)->Pause(now() + kStoppedForNs);
    if (random_.Below(std::min<std::uint64_t>(++steps_[verb] / 4 + 1, 40)) != 0 || now() < kill_from_ns_) return;
    kill_from_ns_ = now() + random_.Below(8 * kSecond);
    Member& victim = random_.Chance(600) ? coordinator : at;
    if (!victim.running()) return;
    if (random_.Chance(300)) return victim.Pause(now() + random_.Below(4 * kSecond));
    cluster_.scheduler().Pause(victim.process(), kNever);  // it may be on the stack
    cluster_.scheduler().After(0, kSimulator, [this, &victim] {
      random_.Chance(500) ? cluster_.Crash(victim, Exit::kHost, env::Survival::kTornSectors)
                          : cluster_.Crash(victim, Exit::kProcess, env::Survival::kEverything);
    });
  }

  void AuditUntilAnswered() {
    bank_.Audit([this](const Result<txn::TransactionResult>& seen) {
      audited_ = seen.ok();
      if (!audited_) callers_.Within(kSecond, [this] { AuditUntilAnswered(); });
    });
  }

  std::string Leftover() const {
    for (const auto& [group, space] : cluster_.monitor().spaces().all()) {
      if (space.listed && (!space.serves() || space.row.moving()))
        return "space " + space.row.name + " does not come to rest. " + witness_.Leftover();
    }
    return witness_.Leftover();
  }

  // Of the spaces that keep their quorum without it.
  std::vector<txn::Part> WritesBeside(const Member& member) const {
    std::vector<txn::Part> parts = callers_.Spaces();
    std::erase_if(parts, [&](const txn::Part& part) {
      const std::vector<ReplicaId>& voters = cluster_.monitor().spaces().all().at(part.group).row.voters;
      return voters.size() < 3 && coord::ReplicaOnNode(member.id(), voters);
    });
    for (txn::Part& part : parts) part.request.success = {coord::PutRequest{"last", {}}};
    return parts;
  }

  bool CheckPausedCoordinator(bool classic) {
    Member& coordinator =
        *std::ranges::max(Nodes(), {}, [this](const Member* member) { return WritesBeside(*member).size(); });
    const txn::Transaction transaction{.id = {}, .parts = WritesBeside(coordinator), .classic = classic};
    if (transaction.parts.size() < 2) return true;
    to_stop_ = &coordinator;
    coordinator.executor().Post(
        [&coordinator, transaction] { coordinator.spaces().transactions().Run(transaction, [](const auto&) {}); });
    if (!Await("liveness", [this] { return to_stop_ == nullptr ? "" : "a healed fleet prepares nothing"; }) ||
        !Pass(kStoppedForNs - kSecond))
      return false;
    if ((witness_.prepared_parts() != 0) != classic) {
      cluster_.monitor().Report("blocking",
                                classic ? "the classic way has ended without its coordinator" : witness_.Leftover());
    }
    return Pass(2 * kSecond);
  }

  // A transaction with databases holds a key in s1. Another one waits for that key, and also needs a key in `default`.
  // The first one then writes the key in `default`, as its decision does.
  bool DecideWhileAnotherWaits() {
    Member& node = *Nodes().front();
    const coord::TxnRequest write{{}, {coord::PutRequest{"both", {}}}, {}};
    const txn::Part in_space{"s1", callers_.Spaces().front().group, write};
    const txn::Part in_default{std::string(coord::kDefaultSpace), coord::kSystemGroup, write};
    const std::uint64_t wall_ms = static_cast<std::uint64_t>(node.clock().WallNs()) / kMillisecond;
    const txn::RecordName record{txn::MakeTransactionId(wall_ms, 0)};
    const auto succeeded = std::make_shared<int>();
    const AnswerCallback count = [succeeded](const Result<txn::TransactionResult>& answer) {
      *succeeded += answer.ok() && answer->succeeded;
    };
    const auto await = [&](int steps) {
      return Await("liveness", [&] { return *succeeded < steps ? "a healed cluster refuses a transaction" : ""; });
    };
    const auto write_ledger = [&](const txn::StoreTransaction& ledger_write, coord::TxnRequest program) {
      callers_.WriteLedger(ledger_write, std::move(program), [succeeded](bool written) { *succeeded += written; });
    };
    write_ledger(txn::Begin({}, {record.id, {}, wall_ms, wall_ms + txn::kRepeatableMs}).next(), {});
    if (!await(1)) return false;
    node.executor().Post([=, &node] { node.spaces().transactions().Prepare(record, {{}, {in_space}}, count); });
    if (!await(2)) return false;
    node.executor().Post([=, &node] {
      node.spaces().transactions().Run({.id = {}, .parts = {in_default, in_space}, .default_last = true}, count);
    });
    if (!Pass(kSecond / 4)) return false;
    write_ledger(txn::Decide({}, {.id = record.id, .wanted = txn::Outcome::kCommit}).next(), write);
    if (!Pass(kSecond)) return false;  // In a deadlock, the other transaction would give up after 1.6 s.
    if (*succeeded < 3) cluster_.monitor().Report("deadlock", "a decision waits for a transaction that waits for it");
    return await(4);
  }

  bool KeepsOutcomes() const {
    for (Member* member : Nodes()) {
      if (member->spaces().manager().context().first_group.machine().participant().outcomes().oldest_ms() != 0) return true;
      for (const auto& [group, replica] : member->spaces().manager().replicas().all()) {
        if (replica->HostOfAHaltedNode().machine().participant().outcomes().oldest_ms() != 0) return true;
      }
    }
    return false;
  }

  Cluster& cluster_;
  Callers callers_;
  SeededRandom& random_ = callers_.random;
  const std::uint64_t clients_, spaces_;
  Operator operator_;
  Witness witness_{cluster_};
  Appenders appenders_{callers_};
  Bank bank_{callers_};
  std::map<Move::Verb, std::uint64_t> steps_;
  std::uint64_t kill_from_ns_ = 3 * kSecond;
  Member* to_stop_ = nullptr;
  bool stopped_ = false, audited_ = false;
};

Clients::Clients(std::uint64_t seed, const Scenario& scenario, Cluster& cluster)
    : running_(scenario.transactions.high == 0 ? nullptr : std::make_unique<Running>(seed, scenario, cluster)) {}

Clients::~Clients() = default;

void Clients::Start() {
  if (running_) running_->Start();
}

void Clients::StopKilling() {
  if (running_) running_->StopKilling();
}

bool Clients::StopAndCheck() {
  return !running_ || running_->StopAndCheck();
}

}  // namespace quorate::sim::across
