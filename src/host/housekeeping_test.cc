// What a member does without being asked goes on after whatever failed: leases end, events arrive, the cluster knows
// this member's name.
#include "host/housekeeping.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "coord/watch.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

// Takes as much as the test gives it room for.
class Listener final : public coord::WatchSink {
 public:
  void OnEvents(std::int64_t, Revision, std::vector<coord::WatchEvent> events) override {
    for (const coord::WatchEvent& event : events) keys.push_back(event.event.kv.key.ToString());
  }
  void OnCompacted(std::int64_t, Revision) override {}
  bool CanTake() const override { return open; }
  bool open = true;
  std::vector<std::string> keys;
};

struct HousekeepingFixture {
  explicit HousekeepingFixture(TestMember& member, const HostOptions& options = OptionsOfThree())
      : housekeeping(options, member.backend, member.catch_up_state, member.executor, member.clock, [this] { ++periodic_task_runs; }) {}
  int periodic_task_runs = 0;
  Housekeeping housekeeping;
};

std::vector<std::string> UrlsOf(TestMember& member, std::size_t which) {
  return member.machine->members().at(which).client_urls;
}

TEST(HousekeepingTest, LeasesEndAlsoAfterALeaderWhoCouldDecideNothing) {
  TestMember member;
  const HousekeepingFixture fixture(member);
  for (const std::int64_t id : {1, 2, 3}) {
    EXPECT_EQ(member.ProposeAndWait(coord::LeaseGrantRequest{id, 10}), "ok");
    member.Pass(5 * kSecond);
    EXPECT_EQ(member.machine->Leases(), std::vector{id});
    member.group.fate = replica::Fate::kTimedOut;
    member.Pass(10 * kSecond);
    EXPECT_EQ(member.machine->Leases(), std::vector{id}) << "nothing was decided";
    member.group.fate = replica::Fate::kApplied;
    member.Pass(2 * kSecond);
    EXPECT_TRUE(member.machine->Leases().empty()) << id;
  }
  EXPECT_GT(fixture.periodic_task_runs, 100);
}

// Lets time pass as in one long step of the event loop: the next tick is late.
void Stall(TestMember& member, std::uint64_t ns) {
  member.clock.now_ns += ns;
  member.Pass(kSecond / 10);
}

TEST(HousekeepingTest, RenewalThatWaitedForAStalledLeaderSavesItsLease) {
  TestMember member;
  const HousekeepingFixture fixture(member);
  for (const std::int64_t id : {1, 2}) EXPECT_EQ(member.ProposeAndWait(coord::LeaseGrantRequest{id, 4}), "ok");
  member.Pass(kSecond);
  Stall(member, 4 * kSecond);
  member.Pass(2 * kSecond);
  member.Begin(coord::LeaseRenewRequest{1});
  member.Pass(3 * kSecond);
  EXPECT_EQ(member.machine->Leases(), std::vector<std::int64_t>{1});
}

TEST(HousekeepingTest, LeasesExpireOnALeaderThatStallsAgainAndAgain) {
  TestMember member;
  const HousekeepingFixture fixture(member);
  EXPECT_EQ(member.ProposeAndWait(coord::LeaseGrantRequest{1, 4}), "ok");
  for (int stalls = 0; stalls < 20; ++stalls) Stall(member, 2 * kSecond);
  EXPECT_TRUE(member.machine->Leases().empty());
}

TEST(HousekeepingTest, TheClusterLearnsWhereThisMemberIsReachedAndLearnsItAnew) {
  TestMember member;
  const HousekeepingFixture fixture(member);
  const std::vector<std::string> own = {"http://a:2379"};
  member.group.fate = replica::Fate::kLeaderLost;
  member.Pass(kSecond);
  EXPECT_TRUE(UrlsOf(member, 0).empty());
  member.group.fate = replica::Fate::kApplied;
  member.Pass(kSecond);
  EXPECT_EQ(UrlsOf(member, 0), own);
  // As a snapshot of before would have it.
  member.group.Execute(coord::EncodeCommand({{}, coord::PublishMember{kSelf, "old", {}, {"http://old:2379"}}}));
  member.Pass(kSecond);
  EXPECT_EQ(UrlsOf(member, 0), own);
  EXPECT_EQ(member.machine->members().front().name, "n1");
  member.group.Execute(coord::EncodeCommand({{}, coord::PublishMember{kSelf, "renamed", {}, own}}));
  member.Pass(kSecond);
  EXPECT_EQ(member.machine->members().front().name, "n1") << "the name alone was another";
  const LogIndex settled = member.machine->applied();
  member.Pass(kSecond / 2);
  EXPECT_EQ(member.machine->applied(), settled) << "what is known is not said again";
}

TEST(HousekeepingTest, WhatNobodyAnswersIsAskedOnce) {
  TestMember member;
  member.group.silent = true;
  const HousekeepingFixture fixture(member);
  member.Pass(5 * kSecond);
  EXPECT_EQ(member.group.proposals, 1);
}

TEST(HousekeepingTest, WhereAMemberIsReachedByTheOthersIsForTheTableToSay) {
  for (const std::uint32_t level : {coord::kMembersLevel, coord::kFeatureLevelMax}) {
    TestMember member(level);
    const HousekeepingFixture fixture(member);
    member.Pass(kSecond);
    member.group.Execute(coord::EncodeCommand({{}, coord::UpdateMember{kSelf, {"http://elsewhere:2380"}}}, level));
    const LogIndex settled = member.machine->applied();
    member.Pass(kSecond);
    EXPECT_EQ(member.machine->applied(), settled) << "it contradicts, again and again";
    EXPECT_EQ(member.machine->members().front().peer_urls, std::vector<std::string>{"http://elsewhere:2380"});
  }
}

TEST(HousekeepingTest, ANewcomerIsSilentUntilItsTableHasIt) {
  TestMember member;
  HostOptions options = OptionsOfThree();
  options.self = {ReplicaId(4), "n4", {"http://h4:2380"}, {}};
  const HousekeepingFixture fixture(member, options);
  member.Pass(kSecond);
  EXPECT_EQ(member.machine->members().size(), 3u);
  member.group.Execute(coord::EncodeCommand({{}, coord::AddMember{options.self.id, {"http://h4:2380"}, true}}));
  member.Pass(kSecond);
  EXPECT_EQ(member.machine->members().back().name, "n4");
}

TEST(HousekeepingTest, EventsArriveWithoutAnotherWrite) {
  TestMember member;
  HousekeepingFixture fixture(member);
  Listener listener;
  member.machine->watches().Add({.key = "k", .end = "l"}, &listener);
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("k1", 1)), "ok");
  fixture.housekeeping.OnApplied();
  EXPECT_EQ(listener.keys, std::vector<std::string>{"k1"});
  listener.open = false;
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("k2", 1)), "ok");
  fixture.housekeeping.OnApplied();
  EXPECT_EQ(listener.keys.size(), 1u);
  listener.open = true;
  member.Pass(kSecond);
  EXPECT_EQ(listener.keys, (std::vector<std::string>{"k1", "k2"}));
}

}  // namespace
}  // namespace quorate::host
