// Tests how partitions move between workers, what their tokens admit, and what a change costs.
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "base/testing/cost.h"
#include "coord/lock/fencing.h"
#include "coord/lock/locks_testing.h"

namespace quorate::coord {
namespace {

class PartitionsTest : public LockFixture {
 protected:
  using Owners = std::map<std::uint32_t, std::pair<TicketId, Revision>>;  // By partition.

  PartitionsTest() : LockFixture({.partitions = 20'000}) { Apply(RaiseFeatureLevel{kPartitionsLevel, {}}); }

  static AcquireLock MakeJoin(std::int64_t session, std::uint32_t partitions, std::string lock = "p") {
    return {.lock = std::move(lock),
            .owner = "o",
            .session = session,
            .mode = LockMode::kPartitioned,
            .places = partitions};
  }
  Ticket Join(std::int64_t session, std::uint32_t partitions, std::string lock = "p") {
    const TicketState state = TryAcquire(MakeJoin(session, partitions, std::move(lock)));
    EXPECT_EQ(state.end_status.message(), "");
    return state.ticket;
  }
  Assignment AssignmentOf(const Ticket& worker) {
    Assignment assignment;
    m_->locks().Await(ServerIdentity(), {worker.lock, worker.id, true, 0, AssignmentCursor{}},
                      [&assignment](const Result<TicketState>& state) { assignment = state->ticket.assignment; });
    return assignment;
  }
  // Gives back what the worker is asked to stop.
  void Obey(const Ticket& worker) {
    const Assignment assignment = AssignmentOf(worker);
    if (assignment.stop_from == 0) return;
    ReleasePartitions release{RefOf(worker), {}};
    for (const Partition& partition : assignment.partitions) {
      if (partition.token >= assignment.stop_from) release.tokens.push_back(partition.token);
    }
    EXPECT_EQ(std::get<LocksChanged>(Apply(release).body).count, release.tokens.size());
  }
  Owners CurrentOwners(const std::vector<Ticket>& workers) {
    Owners owners;
    for (const Ticket& worker : workers) {
      for (const Partition& partition : AssignmentOf(worker).partitions)
        EXPECT_TRUE(owners.try_emplace(partition.number, worker.id, partition.token).second);
    }
    return owners;
  }
  static Envelope WithTokens(const std::vector<Revision>& tokens) {
    Envelope envelope;
    for (const Revision token : tokens) envelope.fences.push_back({0, "", token});
    return envelope;
  }
};

TEST_F(PartitionsTest, SharesAreEvenAndOnlyTheNecessaryPartitionsMove) {
  std::mt19937 random(7);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must be repeatable.
  for (const std::uint32_t count : {1U, 2U, 7U, 64U}) {
    std::vector<Ticket> workers{Join(1, count)};
    for (int step = 0; step < 60; ++step) {
      SCOPED_TRACE(std::to_string(count) + " partitions, step " + std::to_string(step));
      const Owners before = CurrentOwners(workers);
      const bool joins = workers.size() == 1 || random() % 12 >= workers.size();
      TicketId changed = 0;
      if (joins) {
        changed = workers.emplace_back(Join(1, count)).id;
        EXPECT_EQ(CurrentOwners(workers), before) << "a partition has moved before its worker stopped it";
      } else {
        const auto leaver = workers.begin() + static_cast<std::ptrdiff_t>(random() % workers.size());
        changed = leaver->id;
        Release(*leaver);
        workers.erase(leaver);
      }
      if (step % 10 == 0) m_.Reopen();
      for (const Ticket& worker : workers) Obey(worker);

      const Owners after = CurrentOwners(workers);
      ASSERT_EQ(after.size(), count);
      for (const auto& [number, owner] : after) {
        const auto& [former_worker, former_token] = before.at(number);
        const bool must_move = joins ? owner.first == changed : former_worker == changed;
        EXPECT_TRUE(must_move ? owner.second > former_token : owner == before.at(number)) << number;
      }
      for (const Ticket& worker : workers) {
        const std::size_t share = AssignmentOf(worker).partitions.size();
        EXPECT_TRUE(share == count / workers.size() || (share == count / workers.size() + 1 && worker.id != changed));
      }
    }
    for (const Ticket& worker : workers) Release(worker);
  }
}

TEST_F(PartitionsTest, EveryEndOfAWorkerMovesItsPartitionsAndInvalidatesItsTokens) {
  const Ticket survivor = Join(9, 4);
  for (std::int64_t session = 1; session <= 4; ++session) {
    const Ticket worker = Join(session, 4);
    Obey(survivor);
    const Revision token = AssignmentOf(worker).partitions.at(0).token;
    const std::vector<CommandBody> ends{ReleaseLock{RefOf(worker)}, BreakLock{"p", worker.id, "", "why"},
                                        LeaseRevokeRequest{session}, ExpireRequest{{session}}};
    if (session == 4) m_.time_ns += 11 * kSecond;

    EXPECT_TRUE(m_->locks().CheckToken(ServerIdentity(), {"p", token})->may_write);
    Apply(ends.at(static_cast<std::size_t>(session) - 1));
    EXPECT_FALSE(m_->locks().CheckToken(ServerIdentity(), {"p", token})->holds) << session;
    EXPECT_EQ(AssignmentOf(survivor).partitions.size(), 4u) << session;
  }
}

TEST_F(PartitionsTest, LeavingWorkerKeepsOnlyThePartitionsThatItStillRuns) {
  const Ticket leaver = Join(1, 4);
  const Ticket other = Join(2, 4);
  Obey(leaver);
  const std::vector<Partition> known = AssignmentOf(leaver).partitions;
  Release(other);  // The leaver gets these two partitions, but never hears of them.

  const ReleasePartitions leave{RefOf(leaver), {known[1].token}, /*leaving=*/true, /*after_token=*/known[1].token};
  EXPECT_EQ(std::get<LocksChanged>(Apply(leave).body).count, 3u);
  m_.Reopen();
  EXPECT_EQ(std::get<LocksChanged>(Apply(leave).body).count, 0u);

  const Ticket successor = Join(2, 4);
  EXPECT_EQ(AssignmentOf(leaver).partitions, std::vector{known[0]});
  EXPECT_EQ(AssignmentOf(leaver).stop_from, known[0].token);
  EXPECT_EQ(AssignmentOf(successor).partitions.size(), 3u);
  Release(leaver);
  m_.Reopen();
  EXPECT_EQ(AssignmentOf(successor).partitions.size(), 4u);
}

TEST_F(PartitionsTest, ReleaseIgnoresRepeatedAndForeignTokens) {
  const Ticket first = Join(1, 2);
  const Ticket second = Join(2, 2);
  const Revision stopped = AssignmentOf(first).stop_from;
  Obey(first);
  const Owners owners = CurrentOwners({first, second});

  const Revision foreign = AssignmentOf(second).partitions.at(0).token;
  const CommandOutcome outcome = Apply(ReleasePartitions{RefOf(first), {stopped, foreign, first.token, 0, -1}});
  EXPECT_EQ(std::get<LocksChanged>(outcome.body).count, 0u);
  EXPECT_EQ(Refusal(ReleasePartitions{{"p", first.session, second.id}, {foreign}}), Reason::kTicketOfAnother);
  EXPECT_EQ(CurrentOwners({first, second}), owners);
}

TEST_F(PartitionsTest, WaitingWorkerHearsOnlyOfItsOwnChanges) {
  const Ticket first = Join(1, 3);
  const std::vector<Partition> all = AssignmentOf(first).partitions;
  std::optional<Assignment> news;
  const auto await = [&](Revision stop_from) {
    news.reset();
    m_->locks().Await(ServerIdentity(), {"p", first.id, false, 0, AssignmentCursor{all.back().token, stop_from}},
                      [&news](const Result<TicketState>& state) { news = state->ticket.assignment; });
  };

  await(0);
  EXPECT_FALSE(news.has_value());
  const Ticket second = Join(2, 3);
  EXPECT_EQ(news.value().stop_from, all[2].token);
  EXPECT_TRUE(news.value().partitions.empty());

  await(all[2].token);
  Obey(first);
  EXPECT_FALSE(news.has_value());
  Release(second);
  ASSERT_EQ(news.value().partitions.size(), 1u);
  EXPECT_EQ(news.value().partitions[0].number, 2u);
}

TEST_F(PartitionsTest, OtherCountsAndModesAreRefusedWhileAWorkerRemains) {
  const Ticket worker = Join(1, 4);
  Acquire("plain", 2);
  const std::vector<std::pair<AcquireLock, std::string>> cases{
      {MakeJoin(2, 5), "in use with 4 partitions, not 5"},
      {MakeJoin(2, 0, "new"), "1 to 16384 partitions"},
      {MakeJoin(2, kPartitionsMax + 1, "new"), "1 to 16384 partitions"},
      {MakeJoin(2, 4, "plain"), "in use without partitions"},
      {MakeAcquire("p", 2), "in use with partitions"},
      {MakeAcquire("p", 2, LockMode::kShared), "in use with partitions"},
      {MakeAcquire("p", 2, LockMode::kSemaphore), "in use with partitions"}};
  for (const auto& [request, message] : cases) {
    const Status status = TryAcquire(request).end_status;
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
    EXPECT_THAT(status.message(), testing::HasSubstr(message));
  }

  Release(worker);
  EXPECT_EQ(AssignmentOf(Join(2, 5)).partitions.size(), 5u);
}

TEST_F(PartitionsTest, AllLocksTogetherHaveALimit) {
  m_.check_hash = false;
  const Ticket large = Join(1, kPartitionsMax, "large");
  m_.Reopen();
  EXPECT_EQ(Refusal(MakeJoin(2, 4'000)), Reason::kLockLimit);
  Release(large);
  Join(2, 4'000);
}

TEST_F(LockFixture, PartitionsAndIncrementsAreRefusedBelowTheirLevel) {
  const AcquireLock join{.lock = "p", .owner = "o", .session = 1, .mode = LockMode::kPartitioned, .places = 2};
  for (const CommandBody& body :
       std::vector<CommandBody>{join, ReleasePartitions{{"p", 1, 1}, {}}, IncrementRequest{"k", 1}}) {
    EXPECT_EQ(Refusal(body), Reason::kNotCapable);
    EXPECT_GT(LevelOf(body), kFeatureLevelFloor);
  }
}

TEST_F(PartitionsTest, GuardAdmitsATokenOnlyBelowItsPartition) {
  const Ticket worker = Join(1, 12);
  const std::vector<Partition> partitions = AssignmentOf(worker).partitions;
  const Revision one = partitions[1].token;
  const Revision two = partitions[2].token;
  Apply(AddGuard{"p", "g/"});
  Apply(AddGuard{"p", "bare"});
  const auto put = [](std::string key) { return MachineHarness::MakePut(std::move(key), "1"); };
  const Compare shows_one{
      Compare::Result::kEqual, Compare::Target::kMod, std::string(kFenceKeyPrefix) + "p", "", one, ""};

  struct Case {
    CommandBody write;
    std::vector<Revision> tokens;
    bool admitted;
  };
  const std::vector<Case> cases{{put("g/1/k"), {one}, true},
                                {put("g/1/"), {one}, true},
                                {put("bare/1/k"), {one}, true},
                                {put("unguarded"), {one}, true},
                                {IncrementRequest{"g/1/n", 1}, {one}, true},
                                {DeleteRangeRequest{"g/1/", "g/10"}, {one}, true},
                                {TxnRequest{{}, {put("g/1/k"), put("g/2/k")}, {}}, {one, two}, true},
                                {TxnRequest{{shows_one}, {put("g/1/k")}, {put("g/2/k")}}, {}, true},
                                {put("g/1/k"), {}, false},
                                {put("g/1/k"), {worker.token}, false},
                                {put("g/2/k"), {one}, false},
                                {put("g/1"), {one}, false},
                                {put("g/11/k"), {one}, false},
                                {put("g/01/k"), {one}, false},
                                {put("g/4294967297/k"), {one, partitions[0].token}, false},
                                {put("g/"), {partitions[0].token}, false},
                                {put("bare"), {one}, false},
                                {put("bareX1/k"), {one}, false},
                                {IncrementRequest{"g/2/n", 1}, {one}, false},
                                {DeleteRangeRequest{"g/1/", "g/11"}, {one}, false},
                                {DeleteRangeRequest{"g/1/", std::string(1, '\0')}, {one}, false},
                                {DeleteRangeRequest{"f", "g/10"}, {one}, false},
                                {TxnRequest{{}, {put("g/1/k"), put("g/2/k")}, {}}, {one}, false},
                                {TxnRequest{{shows_one}, {put("g/2/k")}, {}}, {}, false}};
  for (std::size_t index = 0; index < cases.size(); ++index) {
    const Case& one_case = cases[index];
    const Reason expected = one_case.admitted ? Reason::kNone : Reason::kFenced;
    EXPECT_EQ(Refusal(one_case.write, WithTokens(one_case.tokens)), expected) << "case " << index;
  }
  EXPECT_THAT(Apply(put("g/2/k"), WithTokens({one})).status.message(), testing::HasSubstr("only keys below \"g/1/\""));
}

TEST_F(PartitionsTest, RevokingAWorkersLeasePresentsTheTokensOfItsPartitions) {
  const Ticket first = Join(1, 2);
  Join(2, 2);
  Obey(first);
  m_.Put("g/0/own", "v", /*lease=*/1);
  m_.Put("g/0/foreign", "v", /*lease=*/2);
  Apply(AddGuard{"p", "g/"});
  EXPECT_EQ(Refusal(LeaseRevokeRequest{2}), Reason::kFenced);
  EXPECT_TRUE(Apply(LeaseRevokeRequest{1}).status.ok());
}

// The same ten partitions move at each size.
TEST_F(PartitionsTest, CostOfAChangeDoesNotGrowWithThePartitionsThatStay) {
  m_.check_hash = false;
  m_.settle = false;
  EXPECT_TRUE(CostStaysFlat(100, [this](std::size_t size) {
    const auto count = static_cast<std::uint32_t>(size);
    std::vector<Ticket> workers;
    while (workers.size() < size / 10) workers.push_back(Join(1, count));
    Obey(workers.front());

    const Cost cost = MeasureCost([&] { Release(workers.back()); });
    for (const Ticket& worker : workers) Release(worker);
    return cost;
  }));
}

}  // namespace
}  // namespace quorate::coord
