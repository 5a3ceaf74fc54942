// Every way in which two databases, the ledger, a program and recovery can meet: answers that are lost, requests that
// land late, a program that dies, a recovery that works on old lists. What must hold then is in Check and Settle.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "txn/sql/ledger.h"
#include "txn/sql/names.h"
#include "txn/sql/recovery.h"
#include "txn/sql/testing/model_store.h"
#include "txn/sql/two_phase.h"

namespace quorate::txn {
namespace {

constexpr std::uint64_t kLimitMs = 1'000;
constexpr std::uint64_t kRetentionMs = 10'000;
const std::string kId = "1766327211123-a";
const std::string kFormer = "1766327211120-a";

enum class At : std::uint8_t { kNothing, kActive, kPrepared, kCommitted, kRolledBack };

struct ModelDatabase {
  At branch = At::kNothing;
  bool foreign = true;  // a branch of somebody else is prepared as well
  Prepared ours;
};

// A request on its way whose sender does not wait any more.
struct Late {
  StepRequest step_request;
};
// A question of recovery; `answer`: it has been carried out, and the answer is on its way.
struct Flight {
  RecoveryRequest request;
  std::optional<RecoveryResponse> response;
};

struct World {
  explicit World(const LedgerIdentity& who)
      : recovery(who.service, 0, {"a", "b"}, {.interval_ms = 1, .retention_ms = kRetentionMs, .page = 10}) {}

  ModelStore store;
  std::map<std::string, ModelDatabase> databases;
  std::optional<TwoPhase> program;
  std::vector<StepRequest> orders;
  std::vector<Late> late;
  Recovery recovery;
  std::vector<Flight> flights;
  std::uint64_t now_ms = 0;
  Outcome reported = Outcome::kOpen;
  int faults = 0;
  int crashes = 0;
  int polls = 0;
  bool compares_hold = true;
};

class Model {
 public:
  // `behind`: another one has gone before, whose decision begins this one.
  Model(int faults, int crashes, int polls, bool compares_hold, bool named = false, bool behind = false)
      : behind_(behind) {
    ModelStore store;
    who_ = Run(&store, Identify(0xabcdef)).identity();
    if (behind_) Run(&store, Begin(who_, {kFormer, {"a", "b"}, 0, kLimitMs, false}));
    World first(who_);
    first.store = store;
    for (const char* name : {"a", "b"}) {
      const BranchName branch{who_.service, kId, 1, name};
      first.databases[name].ours = {PostgresName(branch), "", branch};
    }
    first.faults = faults;
    first.crashes = crashes;
    first.polls = polls;
    first.compares_hold = compares_hold;
    first.program.emplace(std::vector<std::string>{"a", "b"}, named);
    Explore(std::move(first));
  }

  std::size_t states() const { return seen_.size(); }
  std::size_t settled() const { return settled_; }
  const std::string& violation() const { return violation_; }
  const std::set<std::string>& ends() const { return ends_; }

 private:
  static std::string Describe(const World& world) {
    std::string text = world.store.Describe() + std::to_string(world.now_ms) + "/" +
                       std::string(OutcomeName(world.reported)) + "/" + std::to_string(world.faults) +
                       std::to_string(world.crashes) + std::to_string(world.polls) +
                       (world.program ? world.program->Describe() : "dead");
    for (const auto& [name, database] : world.databases) {
      text += std::to_string(static_cast<int>(database.branch)) + (database.foreign ? "f" : "-");
    }
    std::multiset<std::string> unordered;
    for (const StepRequest& step_request : world.orders)
      unordered.insert("o" + std::to_string(static_cast<int>(step_request.step)) + step_request.database);
    for (const Late& late : world.late)
      unordered.insert("l" + std::to_string(static_cast<int>(late.step_request.step)) + late.step_request.database);
    for (const std::string& one : unordered) text += one;
    text += world.recovery.Describe();
    for (const Flight& flight : world.flights) text += flight.response ? "A" + DescribeResponse(*flight.response) : "q";
    return text;
  }
  static std::string DescribeResponse(const RecoveryResponse& response) {
    std::string text = std::to_string(response.index());
    if (const auto* list = std::get_if<std::vector<Prepared>>(&response)) {
      for (const Prepared& one : *list) text += one.raw;
    }
    if (const auto* entries = std::get_if<std::vector<Entry>>(&response)) {
      for (const Entry& one : *entries) text += one.id + std::string(OutcomeName(one.outcome));
    }
    if (const auto* outcome = std::get_if<Outcome>(&response)) text += OutcomeName(*outcome);
    return text;
  }

  void Explore(World first) {
    std::vector<World> stack;
    stack.push_back(std::move(first));
    while (!stack.empty() && violation_.empty()) {
      const World world = std::move(stack.back());
      stack.pop_back();
      if (!seen_.insert(Describe(world)).second) continue;
      Check(world);
      const std::size_t before = stack.size();
      Steps(world, &stack);
      if (stack.size() == before) RecoverAndCheck(world);
    }
  }

  // ---- What can happen next

  void Steps(const World& world, std::vector<World>* next) {
    const auto add = [next](World changed) { next->push_back(std::move(changed)); };
    if (world.program) {
      World ready = world;
      if (std::vector<StepRequest> orders = ready.program->Next(); !orders.empty()) {
        ready.orders.insert(ready.orders.end(), orders.begin(), orders.end());
        return add(std::move(ready));  // it only hands over what it wants: nothing can come before that
      }
    }
    for (std::size_t i = 0; i < world.orders.size(); ++i) ClientSteps(world, i, add);
    for (std::size_t i = 0; i < world.late.size(); ++i) {
      World dropped = world;
      const StepRequest step_request = dropped.late[i].step_request;
      dropped.late.erase(dropped.late.begin() + static_cast<std::ptrdiff_t>(i));
      World lands = dropped;
      EndSession(&dropped, step_request.database);
      add(std::move(dropped));
      CarryOut(&lands, step_request);
      EndSession(&lands, step_request.database);
      add(std::move(lands));
    }
    if (world.program && world.crashes > 0) {
      add(Crash(world));
      World impatient = world;
      --impatient.crashes;
      impatient.program->GiveUp();
      add(std::move(impatient));
    }
    if (world.now_ms == 0) {
      World later = world;
      later.now_ms = kLimitMs + 1;
      add(std::move(later));
    } else if (world.now_ms < kRetentionMs && world.late.empty() && !world.program) {
      World later = world;
      later.now_ms = 2 * kRetentionMs + kLimitMs;
      add(std::move(later));
    }
    RecoverySteps(world, add);
  }

  template <class Add>
  void ClientSteps(const World& world, std::size_t i, const Add& add) {
    World base = world;
    const StepRequest step_request = base.orders[i];
    base.orders.erase(base.orders.begin() + static_cast<std::ptrdiff_t>(i));
    World good = base;
    DeliverReply(&good, step_request, CarryOut(&good, step_request));
    add(std::move(good));
    if (world.faults == 0) return;
    --base.faults;
    World lost = base;  // done, and nobody hears of it
    CarryOut(&lost, step_request);
    DeliverReply(&lost, step_request, Reply{StepResult::kUnknown, std::nullopt});
    add(std::move(lost));
    base.late.push_back({step_request});  // perhaps later
    DeliverReply(&base, step_request, Reply{StepResult::kUnknown, std::nullopt});
    add(std::move(base));
  }

  World Crash(World world) {
    --world.crashes;
    for (const StepRequest& step_request : world.orders) world.late.push_back({step_request});
    world.orders.clear();
    world.program.reset();
    for (const auto& [name, database] : world.databases) EndSession(&world, name);
    return world;
  }
  // A session that has gone takes along what it had not prepared, unless its PREPARE is still on the way.
  static void EndSession(World* world, const std::string& database) {
    if (database.empty()) return;
    for (const Late& late : world->late) {
      if (late.step_request.database == database) return;
    }
    At& branch = world->databases.at(database).branch;
    if (branch == At::kActive) branch = At::kNothing;
  }

  template <class Add>
  void RecoverySteps(const World& world, const Add& add) {
    if (world.flights.empty()) {
      if (world.polls == 0) return;
      World polled = world;
      --polled.polls;
      CollectRecoveryRequests(&polled);
      return add(std::move(polled));
    }
    for (std::size_t i = 0; i < world.flights.size(); ++i) {
      World next = world;
      const Question& question = next.flights[i].request.what;
      const bool carried_out = next.flights[i].response.has_value();
      if (!carried_out) next.flights[i].response = Serve(&next, question);
      // A list can be old when it arrives; the answer to anything else arrives at once.
      if (carried_out || !std::holds_alternative<ListPreparedRequest>(question)) Arrive(&next, i);
      add(std::move(next));
    }
  }
  // What only reads the ledger, or notes something in it, is answered before anything else happens: what it leads to
  // is what can come too late.
  void CollectRecoveryRequests(World* world) {
    for (RecoveryRequest& request : world->recovery.Next(world->now_ms)) {
      const bool waits = std::holds_alternative<ListPreparedRequest>(request.what) || std::holds_alternative<EndBranchRequest>(request.what) ||
                         std::holds_alternative<ExpireEntryRequest>(request.what);
      if (waits) {
        world->flights.push_back({std::move(request), std::nullopt});
      } else {
        world->recovery.On(request.ticket, Serve(world, request.what), world->now_ms, world->now_ms);
        CollectRecoveryRequests(world);
      }
    }
  }
  void Arrive(World* world, std::size_t i) {
    const Flight flight = world->flights[i];
    world->flights.erase(world->flights.begin() + static_cast<std::ptrdiff_t>(i));
    world->recovery.On(flight.request.ticket, *flight.response, world->now_ms, world->now_ms);
    if (world->recovery.due_ms() > world->now_ms) CollectRecoveryRequests(world);
  }

  // ---- Who carries it out

  struct Reply {
    StepResult result = StepResult::kYes;
    std::optional<Outcome> outcome;
  };

  Reply CarryOut(World* world, const StepRequest& step_request) {
    if (step_request.step == Step::kBegin) {
      const BeginArguments arguments{kId, {"a", "b"}, 0, kLimitMs, false};
      if (behind_) {
        DecideArguments former{.id = kFormer, .now_ms = 1};
        former.next = arguments;
        const Decide decided = Run(&world->store, Decide(who_, former));
        return {decided.next_begun() ? StepResult::kYes : StepResult::kNo, std::nullopt};
      }
      const Begin begun = Run(&world->store, Begin(who_, arguments));
      return {begun.result().ok() ? StepResult::kYes : StepResult::kNo, std::nullopt};
    }
    if (step_request.step == Step::kDecide || step_request.step == Step::kAbort) {
      const bool commit = step_request.step == Step::kDecide;
      DecideArguments arguments{kId, 1, commit ? Outcome::kCommit : Outcome::kAbort, commit, commit ? "d" : "", "", 1};
      const Decide decided = Run(&world->store, Decide(who_, arguments), world->compares_hold);
      if (!decided.result().ok()) violation_ = decided.result().status().message();
      // What it compared is another after it: asked again it must not be judged again.
      if (commit) world->compares_hold = false;
      return {StepResult::kYes, decided.result().ok() ? *decided.result() : Outcome::kExpired};
    }
    At& branch = world->databases.at(step_request.database).branch;
    switch (step_request.step) {
      case Step::kWork:
        branch = At::kActive;
        return {};
      case Step::kPrepare:
        if (branch != At::kActive) return {StepResult::kNo, std::nullopt};
        branch = At::kPrepared;
        return {};
      case Step::kCommit:
        if (branch != At::kPrepared) return {StepResult::kNo, std::nullopt};
        branch = At::kCommitted;
        return {};
      default:
        if (branch == At::kActive || branch == At::kPrepared) branch = At::kRolledBack;
        return {};
    }
  }

  void DeliverReply(World* world, const StepRequest& step_request, const Reply& reply) {
    if (reply.outcome) {
      world->program->OnOutcome(step_request, *reply.outcome);
    } else {
      world->program->On(step_request, reply.result);
    }
    if (world->program->outcome() != Outcome::kOpen) world->reported = world->program->outcome();
  }

  RecoveryResponse Serve(World* world, const Question& question) {
    ModelStore& store = world->store;
    const auto read = [&store, world](const KeyRange& range) {
      std::vector<StoredValue> found;
      store.Read(range, &found);
      std::vector<Entry> entries = ParseEntries(found);
      // Recovery counts a limit from its first sight. This makes it expire at kLimitMs, without spending a look.
      for (Entry& entry : entries) entry.begun_ms = world->now_ms;
      return entries;
    };
    if (const auto* list = std::get_if<ListPreparedRequest>(&question)) {
      const ModelDatabase& database = world->databases.at(list->database);
      std::vector<Prepared> prepared;
      if (database.branch == At::kPrepared) prepared.push_back(database.ours);
      if (database.foreign) {
        const BranchName other{"0123456789abcdef", kId, 1, list->database};
        prepared.push_back({PostgresName(other), "", other});
        prepared.push_back({"somebody's", "", std::nullopt});
      }
      return prepared;
    }
    if (std::holds_alternative<ReadEntriesRequest>(question)) return read(EntriesOf(kId));
    if (std::holds_alternative<ListOpenRequest>(question) || std::holds_alternative<ListOldestRequest>(question))
      return read(AllEntries(""));
    if (const auto* expire = std::get_if<ExpireEntryRequest>(&question)) {
      const Decide decided =
          Run(&store, Decide(who_, {expire->id, expire->attempt, Outcome::kAbort, false, "", "its limit was over"}));
      return decided.result().ok() ? RecoveryResponse(*decided.result()) : RecoveryResponse(decided.result().status());
    }
    if (const auto* end = std::get_if<EndBranchRequest>(&question)) {
      ModelDatabase& database = world->databases.at(end->database);
      if (end->branch.raw != database.ours.raw) database.foreign = false;
      if (end->branch.raw != database.ours.raw || database.branch != At::kPrepared)
        return Status::NotFound("no such branch");
      database.branch = end->commit ? At::kCommitted : At::kRolledBack;
      return std::monostate();
    }
    if (const auto* note = std::get_if<RecordEndedRequest>(&question)) store.Run(NoteEnded(note->entry, world->now_ms));
    if (const auto* forget = std::get_if<ForgetEntriesRequest>(&question)) {
      for (const Entry& entry : forget->entries) store.Run(Forget(entry));
      for (const auto& [name, database] : world->databases) {
        if (database.branch == At::kPrepared) violation_ = "forgotten while " + name + " holds it prepared";
      }
    }
    return std::monostate();
  }

  // ---- What must hold

  // At every moment.
  void Check(const World& world) {
    bool committed = false;
    bool rolled_back = false;
    for (const auto& [name, database] : world.databases) {
      committed = committed || database.branch == At::kCommitted;
      rolled_back = rolled_back || database.branch == At::kRolledBack;
      if (!database.foreign) violation_ = "a branch of another program was ended";
    }
    const bool keys = world.store.Has(kProgramsKey);
    if (committed && (rolled_back || !keys)) violation_ = "a half: " + Describe(world);
    if (keys && rolled_back) violation_ = "keys without rows: " + Describe(world);
    if (world.reported == Outcome::kCommit && !keys) violation_ = "told commit, and nothing was decided";
    if (world.reported == Outcome::kAbort && keys) violation_ = "told abort, and it was committed: " + Describe(world);
  }

  // When all is well again and time has passed, nothing is in doubt.
  void RecoverAndCheck(World world) {
    ++settled_;
    world.faults = 0;
    if (world.program) world = Crash(std::move(world));
    for (const Late& late : std::exchange(world.late, {})) CarryOut(&world, late.step_request);
    for (const auto& [name, database] : world.databases) EndSession(&world, name);
    for (int round = 0; round < 8; ++round) {
      world.now_ms += kLimitMs + 1;
      CollectRecoveryRequests(&world);
      while (!world.flights.empty()) {
        if (!world.flights.front().response) world.flights.front().response = Serve(&world, world.flights.front().request.what);
        Arrive(&world, 0);
      }
    }
    Check(world);
    std::string end;
    for (const auto& [name, database] : world.databases) {
      if (database.branch == At::kPrepared) violation_ = "in doubt for ever: " + Describe(world);
      if (world.store.Has(kProgramsKey) && database.branch != At::kCommitted) {
        violation_ = "committed without " + name + ": " + Describe(world);
      }
      end += database.branch == At::kCommitted ? "committed " : "nothing ";
    }
    ends_.insert(end + std::string(OutcomeName(world.reported)));
  }

  const bool behind_;
  LedgerIdentity who_;
  std::unordered_set<std::string> seen_;
  std::set<std::string> ends_;
  std::size_t settled_ = 0;
  std::string violation_;
};

TEST(TwoPhaseModel, WithoutFaultsItCommitsEverywhere) {
  const Model model(0, 0, 0, true);
  EXPECT_EQ(model.violation(), "");
  EXPECT_THAT(model.ends(), testing::Contains("committed committed commit"));
}

TEST(TwoPhaseModel, ComparesThatDoNotHoldAbortEverywhere) {
  const Model model(1, 0, 1, false);
  EXPECT_EQ(model.violation(), "");
  EXPECT_THAT(model.ends(), testing::Each(testing::StartsWith("nothing nothing ")));
}

TEST(TwoPhaseModel, LostAnswersAndLateRequestsLeaveNoHalves) {
  const Model model(2, 0, 1, true);
  EXPECT_EQ(model.violation(), "") << model.states();
  std::printf("%zu states, %zu ends\n", model.states(), model.settled());
  EXPECT_GT(model.settled(), 0);
}

TEST(TwoPhaseModel, DatabasesThatWorkBeforeTheLedgerHasAnsweredLeaveNoHalves) {
  const Model lost(2, 0, 1, true, true);
  EXPECT_EQ(lost.violation(), "") << lost.states();
  EXPECT_THAT(lost.ends(), testing::Contains("committed committed commit"));
  const Model dies(1, 1, 1, true, true);
  EXPECT_EQ(dies.violation(), "") << dies.states();
}

TEST(TwoPhaseModel, OneThatTheFormerDecisionHasBegunLeavesNoHalves) {
  const Model lost(2, 0, 1, true, false, true);
  EXPECT_EQ(lost.violation(), "") << lost.states();
  EXPECT_THAT(lost.ends(), testing::Contains("committed committed commit"));
  const Model dies(1, 1, 1, true, false, true);
  EXPECT_EQ(dies.violation(), "") << dies.states();
  EXPECT_THAT(dies.ends(), testing::IsSupersetOf({"committed committed open", "nothing nothing open"}));
}

TEST(TwoPhase, WhatTheLedgerRefusesToWriteIsAborted) {
  TwoPhase program({"a"});
  for (const Step step : {Step::kBegin, Step::kWork, Step::kPrepare}) {
    const std::vector<StepRequest> orders = program.Next();
    ASSERT_EQ(orders, (std::vector<StepRequest>{{step, step == Step::kBegin ? "" : "a"}}));
    program.On(orders.front(), StepResult::kYes);
  }
  program.On(program.Next().front(), StepResult::kNo);  // kDecide
  const std::vector<StepRequest> abort = program.Next();
  ASSERT_EQ(abort, (std::vector<StepRequest>{{Step::kAbort, ""}}));
  program.OnOutcome(abort.front(), Outcome::kAbort);
  EXPECT_EQ(program.Next(), (std::vector<StepRequest>{{Step::kRollBack, "a"}}));
}

TEST(TwoPhaseModel, AProgramThatDiesAtAnyMomentLeavesNothingInDoubt) {
  const Model model(1, 1, 2, true);
  EXPECT_EQ(model.violation(), "") << model.states();
  std::printf("%zu states, %zu ends\n", model.states(), model.settled());
  EXPECT_THAT(model.ends(), testing::IsSupersetOf({"committed committed open", "nothing nothing open"}));
}

}  // namespace
}  // namespace quorate::txn
