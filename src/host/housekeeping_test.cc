// Tests that a member's periodic tasks recover from failures: leases expire, watch events are delivered, and the
// member's name is published.
#include "host/housekeeping.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/watch.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

// Records the keys of the events, and accepts events only while `open` is set.
class RecordingSink final : public coord::WatchSink {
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
  explicit HousekeepingFixture(TestMember& member, const HostOptions& options = ThreeMemberOptions())
      : housekeeping(options, member.backend, member.catch_up_state, member.executor, member.clock,
                     [this] { ++periodic_task_runs; }) {}
  int periodic_task_runs = 0;
  Housekeeping housekeeping;
};

std::vector<std::string> UrlsOf(TestMember& member, std::size_t index) {
  return member.machine->members().at(index).client_urls;
}

TEST(HousekeepingTest, LeaseExpiryIsRetriedAfterProposalsTimeOut) {
  TestMember member;
  const HousekeepingFixture fixture(member);
  for (const std::int64_t id : {1, 2, 3}) {
    EXPECT_EQ(member.ProposeAndWait(coord::LeaseGrantRequest{id, 10}), "ok");
    member.AdvanceTime(5 * kSecond);
    EXPECT_EQ(member.machine->Leases(), std::vector{id});
    member.group.fate = replica::Fate::kTimedOut;
    member.AdvanceTime(10 * kSecond);
    EXPECT_EQ(member.machine->Leases(), std::vector{id}) << "nothing was decided";
    member.group.fate = replica::Fate::kApplied;
    member.AdvanceTime(2 * kSecond);
    EXPECT_TRUE(member.machine->Leases().empty()) << id;
  }
  EXPECT_GT(fixture.periodic_task_runs, 100);
}

// Lets time pass as in one long step of the event loop: the next tick is late.
void Stall(TestMember& member, std::uint64_t ns) {
  member.clock.now_ns += ns;
  member.AdvanceTime(kSecond / 10);
}

TEST(HousekeepingTest, RenewalThatWaitedForAStalledLeaderSavesItsLease) {
  TestMember member;
  const HousekeepingFixture fixture(member);
  for (const std::int64_t id : {1, 2}) EXPECT_EQ(member.ProposeAndWait(coord::LeaseGrantRequest{id, 4}), "ok");
  member.AdvanceTime(kSecond);
  Stall(member, 4 * kSecond);
  member.AdvanceTime(2 * kSecond);
  member.ProposeAsync(coord::LeaseRenewRequest{1});
  member.AdvanceTime(3 * kSecond);
  EXPECT_EQ(member.machine->Leases(), std::vector<std::int64_t>{1});
}

TEST(HousekeepingTest, LeasesExpireOnALeaderThatStallsRepeatedly) {
  TestMember member;
  const HousekeepingFixture fixture(member);
  EXPECT_EQ(member.ProposeAndWait(coord::LeaseGrantRequest{1, 4}), "ok");
  for (int stalls = 0; stalls < 20; ++stalls) Stall(member, 2 * kSecond);
  EXPECT_TRUE(member.machine->Leases().empty());
}

TEST(HousekeepingTest, NameAndClientUrlsAreRepublishedWhenTheTableDiffers) {
  TestMember member;
  const HousekeepingFixture fixture(member);
  const std::vector<std::string> own_urls = {"http://a:2379"};
  member.group.fate = replica::Fate::kLeaderLost;
  member.AdvanceTime(kSecond);
  EXPECT_TRUE(UrlsOf(member, 0).empty());
  member.group.fate = replica::Fate::kApplied;
  member.AdvanceTime(kSecond);
  EXPECT_EQ(UrlsOf(member, 0), own_urls);
  // Simulates the installation of a snapshot that has the old entry.
  member.group.ApplyCommand(coord::EncodeCommand({{}, coord::PublishMember{kSelf, "old", {}, {"http://old:2379"}}}));
  member.AdvanceTime(kSecond);
  EXPECT_EQ(UrlsOf(member, 0), own_urls);
  EXPECT_EQ(member.machine->members().front().name, "n1");
  member.group.ApplyCommand(coord::EncodeCommand({{}, coord::PublishMember{kSelf, "renamed", {}, own_urls}}));
  member.AdvanceTime(kSecond);
  EXPECT_EQ(member.machine->members().front().name, "n1") << "the name alone was another";
  const LogIndex applied_before = member.machine->applied();
  member.AdvanceTime(kSecond / 2);
  EXPECT_EQ(member.machine->applied(), applied_before) << "what is known is not said again";
}

TEST(HousekeepingTest, PendingPublishIsNotProposedAgain) {
  TestMember member;
  member.group.drop_proposals = true;
  const HousekeepingFixture fixture(member);
  member.AdvanceTime(5 * kSecond);
  EXPECT_EQ(member.group.proposals, 1);
}

TEST(HousekeepingTest, PublishDoesNotOverwriteUpdatedPeerUrls) {
  TestMember member;
  const HousekeepingFixture fixture(member);
  member.AdvanceTime(kSecond);
  member.group.ApplyCommand(coord::EncodeCommand({{}, coord::UpdateMember{kSelf, {"http://elsewhere:2380"}}}));
  const LogIndex applied_before = member.machine->applied();
  member.AdvanceTime(kSecond);
  EXPECT_EQ(member.machine->applied(), applied_before) << "it contradicts, again and again";
  EXPECT_EQ(member.machine->members().front().peer_urls, std::vector<std::string>{"http://elsewhere:2380"});
}

TEST(HousekeepingTest, NewMemberDoesNotPublishUntilItIsInTheTable) {
  TestMember member;
  HostOptions options = ThreeMemberOptions();
  options.self = {ReplicaId(4), "n4", {"http://h4:2380"}, {}};
  const HousekeepingFixture fixture(member, options);
  member.AdvanceTime(kSecond);
  EXPECT_EQ(member.machine->members().size(), 3u);
  member.group.ApplyCommand(coord::EncodeCommand({{}, coord::AddMember{options.self.id, {"http://h4:2380"}, true}}));
  member.AdvanceTime(kSecond);
  EXPECT_EQ(member.machine->members().back().name, "n4");
}

TEST(HousekeepingTest, DelayedWatchEventsAreDeliveredWithoutAnotherWrite) {
  TestMember member;
  HousekeepingFixture fixture(member);
  RecordingSink sink;
  member.machine->watches().Add({.key = "k", .end = "l"}, &sink);
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("k1", 1)), "ok");
  fixture.housekeeping.OnApplied();
  EXPECT_EQ(sink.keys, std::vector<std::string>{"k1"});
  sink.open = false;
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("k2", 1)), "ok");
  fixture.housekeeping.OnApplied();
  EXPECT_EQ(sink.keys.size(), 1u);
  sink.open = true;
  member.AdvanceTime(kSecond);
  EXPECT_EQ(sink.keys, (std::vector<std::string>{"k1", "k2"}));
}

}  // namespace
}  // namespace quorate::host
