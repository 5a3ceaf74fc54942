// Model-checks two-phase commit with two SQL databases, the ledger, a client and recovery. It explores lost replies,
// late requests, client crashes, and recovery that acts on stale lists. CheckInvariants and RecoverAndCheck state the
// properties.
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
#include "txn/sql/two_phase_commit.h"

namespace quorate::txn {
namespace {

constexpr std::uint64_t kLimitMs = 1'000;
constexpr std::uint64_t kRetentionMs = 10'000;
const std::string kId = "1766327211123-a";
const std::string kPreviousId = "1766327211120-a";

enum class BranchState : std::uint8_t { kNothing, kActive, kPrepared, kCommitted, kRolledBack };

struct ModelDatabase {
  BranchState branch = BranchState::kNothing;
  bool foreign = true;  // A branch of another application is also prepared.
  PreparedBranch ours;
};

// A request in flight whose sender no longer waits for it.
struct LateRequest {
  StepRequest step_request;
};
// A request from recovery. If `response` is set, the request has been executed and the response is in flight.
struct InFlightRequest {
  RecoveryRequest request;
  std::optional<RecoveryResponse> response;
};

struct World {
  explicit World(const LedgerIdentity& identity)
      : recovery(identity.service, 0, {"a", "b"}, {.interval_ms = 1, .retention_ms = kRetentionMs, .page_size = 10}) {}

  ModelStore store;
  std::map<std::string, ModelDatabase> databases;
  std::optional<TwoPhaseCommit> client;
  std::vector<StepRequest> step_requests;
  std::vector<LateRequest> late;
  Recovery recovery;
  std::vector<InFlightRequest> in_flight;
  std::uint64_t now_ms = 0;
  Outcome reported = Outcome::kOpen;
  int faults = 0;
  int crashes = 0;
  int polls = 0;
  bool compares_hold = true;
};

class Model {
 public:
  // If `chained` is set, the transaction is begun by the decision of a previous transaction.
  Model(int faults, int crashes, int polls, bool compares_hold, bool names_known = false, bool chained = false)
      : chained_(chained) {
    ModelStore store;
    identity_ = Run(&store, IdentifyCall(0xabcdef)).identity();
    if (chained_) Run(&store, BeginCall(identity_, {kPreviousId, {"a", "b"}, 0, kLimitMs, false}));
    World first(identity_);
    first.store = store;
    for (const char* name : {"a", "b"}) {
      const BranchName branch{identity_.service, kId, 1, name};
      first.databases[name].ours = {PostgresName(branch), "", branch};
    }
    first.faults = faults;
    first.crashes = crashes;
    first.polls = polls;
    first.compares_hold = compares_hold;
    first.client.emplace(std::vector<std::string>{"a", "b"}, names_known);
    Explore(std::move(first));
  }

  std::size_t states() const { return visited_.size(); }
  std::size_t final_states() const { return final_states_; }
  const std::string& violation() const { return violation_; }
  const std::set<std::string>& ends() const { return ends_; }

 private:
  static std::string Describe(const World& world) {
    std::string text = world.store.Describe() + std::to_string(world.now_ms) + "/" +
                       std::string(OutcomeName(world.reported)) + "/" + std::to_string(world.faults) +
                       std::to_string(world.crashes) + std::to_string(world.polls) +
                       (world.client ? world.client->Describe() : "dead");
    for (const auto& [name, database] : world.databases) {
      text += std::to_string(static_cast<int>(database.branch)) + (database.foreign ? "f" : "-");
    }
    std::multiset<std::string> unordered;
    for (const StepRequest& step_request : world.step_requests)
      unordered.insert("o" + std::to_string(static_cast<int>(step_request.step)) + step_request.database);
    for (const LateRequest& late : world.late)
      unordered.insert("l" + std::to_string(static_cast<int>(late.step_request.step)) + late.step_request.database);
    for (const std::string& item : unordered) text += item;
    text += world.recovery.Describe();
    for (const InFlightRequest& arrived : world.in_flight)
      text += arrived.response ? "A" + DescribeResponse(*arrived.response) : "q";
    return text;
  }
  static std::string DescribeResponse(const RecoveryResponse& response) {
    std::string text = std::to_string(response.index());
    if (const auto* list = std::get_if<std::vector<PreparedBranch>>(&response)) {
      for (const PreparedBranch& item : *list) text += item.raw_name;
    }
    if (const auto* entries = std::get_if<std::vector<Entry>>(&response)) {
      for (const Entry& item : *entries) text += item.id + std::string(OutcomeName(item.outcome));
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
      if (!visited_.insert(Describe(world)).second) continue;
      CheckInvariants(world);
      const std::size_t before = stack.size();
      Steps(world, &stack);
      if (stack.size() == before) RecoverAndCheck(world);
    }
  }

  // ---- Transitions

  void Steps(const World& world, std::vector<World>* next) {
    const auto add = [next](World changed) { next->push_back(std::move(changed)); };
    if (world.client) {
      World ready = world;
      if (std::vector<StepRequest> step_requests = ready.client->TakeRequests(); !step_requests.empty()) {
        ready.step_requests.insert(ready.step_requests.end(), step_requests.begin(), step_requests.end());
        return add(std::move(ready));  // Taking requests has no effect, so it needs no interleaving.
      }
    }
    for (std::size_t i = 0; i < world.step_requests.size(); ++i) ClientSteps(world, i, add);
    for (std::size_t i = 0; i < world.late.size(); ++i) {
      World dropped = world;
      const StepRequest step_request = dropped.late[i].step_request;
      dropped.late.erase(dropped.late.begin() + static_cast<std::ptrdiff_t>(i));
      World delivered = dropped;
      EndSession(&dropped, step_request.database);
      add(std::move(dropped));
      ExecuteStep(&delivered, step_request);
      EndSession(&delivered, step_request.database);
      add(std::move(delivered));
    }
    if (world.client && world.crashes > 0) {
      add(Crash(world));
      World gave_up = world;
      --gave_up.crashes;
      gave_up.client->GiveUp();
      add(std::move(gave_up));
    }
    if (world.now_ms == 0) {
      World later = world;
      later.now_ms = kLimitMs + 1;
      add(std::move(later));
    } else if (world.now_ms < kRetentionMs && world.late.empty() && !world.client) {
      World later = world;
      later.now_ms = 2 * kRetentionMs + kLimitMs;
      add(std::move(later));
    }
    RecoverySteps(world, add);
  }

  template <class Add>
  void ClientSteps(const World& world, std::size_t i, const Add& add) {
    World base = world;
    const StepRequest step_request = base.step_requests[i];
    base.step_requests.erase(base.step_requests.begin() + static_cast<std::ptrdiff_t>(i));
    World good = base;
    DeliverReply(&good, step_request, ExecuteStep(&good, step_request));
    add(std::move(good));
    if (world.faults == 0) return;
    --base.faults;
    World lost = base;  // The request is executed, but the reply is lost.
    ExecuteStep(&lost, step_request);
    DeliverReply(&lost, step_request, Reply{StepResult::kUnknown, std::nullopt});
    add(std::move(lost));
    base.late.push_back({step_request});  // The request may be executed later.
    DeliverReply(&base, step_request, Reply{StepResult::kUnknown, std::nullopt});
    add(std::move(base));
  }

  World Crash(World world) {
    --world.crashes;
    for (const StepRequest& step_request : world.step_requests) world.late.push_back({step_request});
    world.step_requests.clear();
    world.client.reset();
    for (const auto& [name, database] : world.databases) EndSession(&world, name);
    return world;
  }
  // When a session ends, its unprepared branch is discarded, unless a request such as PREPARE is still in flight.
  static void EndSession(World* world, const std::string& database) {
    if (database.empty()) return;
    for (const LateRequest& late : world->late) {
      if (late.step_request.database == database) return;
    }
    BranchState& branch = world->databases.at(database).branch;
    if (branch == BranchState::kActive) branch = BranchState::kNothing;
  }

  template <class Add>
  void RecoverySteps(const World& world, const Add& add) {
    if (world.in_flight.empty()) {
      if (world.polls == 0) return;
      World polled = world;
      --polled.polls;
      CollectRecoveryRequests(&polled);
      return add(std::move(polled));
    }
    for (std::size_t i = 0; i < world.in_flight.size(); ++i) {
      World next = world;
      const RecoveryRequestBody& body = next.in_flight[i].request.body;
      const bool executed = next.in_flight[i].response.has_value();
      if (!executed) next.in_flight[i].response = Serve(&next, body);
      // A list may be stale when it arrives. All other responses arrive immediately.
      if (executed || !std::holds_alternative<ListPreparedRequest>(body)) DeliverResponse(&next, i);
      add(std::move(next));
    }
  }
  // Requests that only read or annotate the ledger are answered immediately. Only the actions that follow from them can
  // be delayed.
  void CollectRecoveryRequests(World* world) {
    for (RecoveryRequest& request : world->recovery.TakeRequests(world->now_ms)) {
      const bool waits = std::holds_alternative<ListPreparedRequest>(request.body) ||
                         std::holds_alternative<EndBranchRequest>(request.body) ||
                         std::holds_alternative<ExpireEntryRequest>(request.body);
      if (waits) {
        world->in_flight.push_back({std::move(request), std::nullopt});
      } else {
        world->recovery.OnResponse(request.id, Serve(world, request.body), world->now_ms, world->now_ms);
        CollectRecoveryRequests(world);
      }
    }
  }
  void DeliverResponse(World* world, std::size_t i) {
    const InFlightRequest arrived = world->in_flight[i];
    world->in_flight.erase(world->in_flight.begin() + static_cast<std::ptrdiff_t>(i));
    world->recovery.OnResponse(arrived.request.id, *arrived.response, world->now_ms, world->now_ms);
    if (world->recovery.due_ms() > world->now_ms) CollectRecoveryRequests(world);
  }

  // ---- Executing requests

  struct Reply {
    StepResult result = StepResult::kOk;
    std::optional<Outcome> outcome;
  };

  Reply ExecuteStep(World* world, const StepRequest& step_request) {
    if (step_request.step == Step::kBegin) {
      const BeginArguments arguments{kId, {"a", "b"}, 0, kLimitMs, false};
      if (chained_) {
        DecideArguments previous{.id = kPreviousId, .now_ms = 1};
        previous.begin_next = arguments;
        const DecideCall decided = Run(&world->store, DecideCall(identity_, previous));
        return {decided.began_next() ? StepResult::kOk : StepResult::kRefused, std::nullopt};
      }
      const BeginCall begun = Run(&world->store, BeginCall(identity_, arguments));
      return {begun.result().ok() ? StepResult::kOk : StepResult::kRefused, std::nullopt};
    }
    if (step_request.step == Step::kDecide || step_request.step == Step::kAbort) {
      const bool commit = step_request.step == Step::kDecide;
      DecideArguments arguments{kId, 1, commit ? Outcome::kCommit : Outcome::kAbort, commit, commit ? "d" : "", "", 1};
      const DecideCall decided = Run(&world->store, DecideCall(identity_, arguments), world->compares_hold);
      if (!decided.result().ok()) violation_ = decided.result().status().message();
      // The commit changes the compared keys, so a retry must not evaluate the compares again.
      if (commit) world->compares_hold = false;
      return {StepResult::kOk, decided.result().ok() ? *decided.result() : Outcome::kExpired};
    }
    BranchState& branch = world->databases.at(step_request.database).branch;
    switch (step_request.step) {
      case Step::kWork:
        branch = BranchState::kActive;
        return {};
      case Step::kPrepare:
        if (branch != BranchState::kActive) return {StepResult::kRefused, std::nullopt};
        branch = BranchState::kPrepared;
        return {};
      case Step::kCommit:
        if (branch != BranchState::kPrepared) return {StepResult::kRefused, std::nullopt};
        branch = BranchState::kCommitted;
        return {};
      default:
        if (branch == BranchState::kActive || branch == BranchState::kPrepared) branch = BranchState::kRolledBack;
        return {};
    }
  }

  void DeliverReply(World* world, const StepRequest& step_request, const Reply& reply) {
    if (reply.outcome) {
      world->client->OnOutcome(step_request, *reply.outcome);
    } else {
      world->client->OnResult(step_request, reply.result);
    }
    if (world->client->outcome() != Outcome::kOpen) world->reported = world->client->outcome();
  }

  RecoveryResponse Serve(World* world, const RecoveryRequestBody& body) {
    ModelStore& store = world->store;
    const auto read = [&store, world](const KeyRange& range) {
      std::vector<StoredValue> found;
      store.Read(range, &found);
      std::vector<Entry> entries = ParseEntries(found);
      // Recovery times a limit from when it first sees the entry. This makes it expire at kLimitMs without an extra
      // poll.
      for (Entry& entry : entries) entry.begin_ms = world->now_ms;
      return entries;
    };
    if (const auto* list = std::get_if<ListPreparedRequest>(&body)) {
      const ModelDatabase& database = world->databases.at(list->database);
      std::vector<PreparedBranch> prepared;
      if (database.branch == BranchState::kPrepared) prepared.push_back(database.ours);
      if (database.foreign) {
        const BranchName other{"0123456789abcdef", kId, 1, list->database};
        prepared.push_back({PostgresName(other), "", other});
        prepared.push_back({"somebody's", "", std::nullopt});
      }
      return prepared;
    }
    if (std::holds_alternative<ReadEntriesRequest>(body)) return read(EntryRangeOf(kId));
    if (std::holds_alternative<ListOpenRequest>(body) || std::holds_alternative<ListOldestRequest>(body))
      return read(AllEntriesRange(""));
    if (const auto* expire = std::get_if<ExpireEntryRequest>(&body)) {
      const DecideCall decided =
          Run(&store,
              DecideCall(identity_, {expire->id, expire->attempt, Outcome::kAbort, false, "", "its limit was over"}));
      return decided.result().ok() ? RecoveryResponse(*decided.result()) : RecoveryResponse(decided.result().status());
    }
    if (const auto* end = std::get_if<EndBranchRequest>(&body)) {
      ModelDatabase& database = world->databases.at(end->database);
      if (end->branch.raw_name != database.ours.raw_name) database.foreign = false;
      if (end->branch.raw_name != database.ours.raw_name || database.branch != BranchState::kPrepared)
        return Status::NotFound("no such branch");
      database.branch = end->commit ? BranchState::kCommitted : BranchState::kRolledBack;
      return std::monostate();
    }
    if (const auto* note = std::get_if<RecordEndedRequest>(&body)) store.Run(RecordEnded(note->entry, world->now_ms));
    if (const auto* forget = std::get_if<ForgetEntriesRequest>(&body)) {
      for (const Entry& entry : forget->entries) store.Run(ForgetEntry(entry));
      for (const auto& [name, database] : world->databases) {
        if (database.branch == BranchState::kPrepared) violation_ = "forgotten while " + name + " holds it prepared";
      }
    }
    return std::monostate();
  }

  // ---- Properties

  // These must hold in every state.
  void CheckInvariants(const World& world) {
    bool committed = false;
    bool rolled_back = false;
    for (const auto& [name, database] : world.databases) {
      committed = committed || database.branch == BranchState::kCommitted;
      rolled_back = rolled_back || database.branch == BranchState::kRolledBack;
      if (!database.foreign) violation_ = "a branch of another program was ended";
    }
    const bool keys = world.store.Has(kClientKey);
    if (committed && (rolled_back || !keys)) violation_ = "a half: " + Describe(world);
    if (keys && rolled_back) violation_ = "keys without rows: " + Describe(world);
    if (world.reported == Outcome::kCommit && !keys) violation_ = "told commit, and nothing was decided";
    if (world.reported == Outcome::kAbort && keys) violation_ = "told abort, and it was committed: " + Describe(world);
  }

  // Once faults have stopped and time has passed, no branch may remain in doubt.
  void RecoverAndCheck(World world) {
    ++final_states_;
    world.faults = 0;
    if (world.client) world = Crash(std::move(world));
    for (const LateRequest& late : std::exchange(world.late, {})) ExecuteStep(&world, late.step_request);
    for (const auto& [name, database] : world.databases) EndSession(&world, name);
    for (int round = 0; round < 8; ++round) {
      world.now_ms += kLimitMs + 1;
      CollectRecoveryRequests(&world);
      while (!world.in_flight.empty()) {
        if (!world.in_flight.front().response)
          world.in_flight.front().response = Serve(&world, world.in_flight.front().request.body);
        DeliverResponse(&world, 0);
      }
    }
    CheckInvariants(world);
    std::string end;
    for (const auto& [name, database] : world.databases) {
      if (database.branch == BranchState::kPrepared) violation_ = "in doubt for ever: " + Describe(world);
      if (world.store.Has(kClientKey) && database.branch != BranchState::kCommitted) {
        violation_ = "committed without " + name + ": " + Describe(world);
      }
      end += database.branch == BranchState::kCommitted ? "committed " : "nothing ";
    }
    ends_.insert(end + std::string(OutcomeName(world.reported)));
  }

  const bool chained_;
  LedgerIdentity identity_;
  std::unordered_set<std::string> visited_;
  std::set<std::string> ends_;
  std::size_t final_states_ = 0;
  std::string violation_;
};

TEST(TwoPhaseModel, CommitsEverywhereWithoutFaults) {
  const Model model(0, 0, 0, true);
  EXPECT_EQ(model.violation(), "");
  EXPECT_THAT(model.ends(), testing::Contains("committed committed commit"));
}

TEST(TwoPhaseModel, FailedCompareAbortsEverywhere) {
  const Model model(1, 0, 1, false);
  EXPECT_EQ(model.violation(), "");
  EXPECT_THAT(model.ends(), testing::Each(testing::StartsWith("nothing nothing ")));
}

TEST(TwoPhaseModel, StaysAtomicWithLostRepliesAndLateRequests) {
  const Model model(2, 0, 1, true);
  EXPECT_EQ(model.violation(), "") << model.states();
  std::printf("%zu states, %zu ends\n", model.states(), model.final_states());
  EXPECT_GT(model.final_states(), 0);
}

TEST(TwoPhaseModel, StaysAtomicIfDatabasesStartBeforeLedgerReplies) {
  const Model lost(2, 0, 1, true, true);
  EXPECT_EQ(lost.violation(), "") << lost.states();
  EXPECT_THAT(lost.ends(), testing::Contains("committed committed commit"));
  const Model dies(1, 1, 1, true, true);
  EXPECT_EQ(dies.violation(), "") << dies.states();
}

TEST(TwoPhaseModel, StaysAtomicIfBegunByPreviousDecision) {
  const Model lost(2, 0, 1, true, false, true);
  EXPECT_EQ(lost.violation(), "") << lost.states();
  EXPECT_THAT(lost.ends(), testing::Contains("committed committed commit"));
  const Model dies(1, 1, 1, true, false, true);
  EXPECT_EQ(dies.violation(), "") << dies.states();
  EXPECT_THAT(dies.ends(), testing::IsSupersetOf({"committed committed open", "nothing nothing open"}));
}

TEST(TwoPhase, RefusedDecisionLeadsToAbort) {
  TwoPhaseCommit client({"a"});
  for (const Step step : {Step::kBegin, Step::kWork, Step::kPrepare}) {
    const std::vector<StepRequest> step_requests = client.TakeRequests();
    ASSERT_EQ(step_requests, (std::vector<StepRequest>{{step, step == Step::kBegin ? "" : "a"}}));
    client.OnResult(step_requests.front(), StepResult::kOk);
  }
  client.OnResult(client.TakeRequests().front(), StepResult::kRefused);  // kDecide
  const std::vector<StepRequest> abort = client.TakeRequests();
  ASSERT_EQ(abort, (std::vector<StepRequest>{{Step::kAbort, ""}}));
  client.OnOutcome(abort.front(), Outcome::kAbort);
  EXPECT_EQ(client.TakeRequests(), (std::vector<StepRequest>{{Step::kRollBack, "a"}}));
}

TEST(TwoPhaseModel, ClientCrashAtAnyPointLeavesNoBranchInDoubt) {
  const Model model(1, 1, 2, true);
  EXPECT_EQ(model.violation(), "") << model.states();
  std::printf("%zu states, %zu ends\n", model.states(), model.final_states());
  EXPECT_THAT(model.ends(), testing::IsSupersetOf({"committed committed open", "nothing nothing open"}));
}

}  // namespace
}  // namespace quorate::txn
