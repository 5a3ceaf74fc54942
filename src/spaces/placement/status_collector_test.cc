// Tests which reports StatusCollector returns and when, and its frames.
#include "spaces/placement/status_collector.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "spaces/placement/placement_testing.h"

namespace quorate::spaces {
namespace {

class StatusCollectorTest : public PlacementFixture {
 protected:
  StatusCollectorTest() : PlacementFixture(WithWorkers) {}
  StatusCollector& collector(std::uint64_t n = 1) { return node(n).manager->status_collector(); }
  Reports Collect(GroupId group) { return Call<Reports>(collector(), &StatusCollector::Collect, group); }
  // Returns each report's node, with L for the leader, S if it serves, and A if it has an alarm.
  static std::string Summary(const std::vector<ReplicaReport>& reports) {
    std::string text;
    for (const ReplicaReport& report : reports) {
      text.append(std::to_string(coord::NodeTag(report.replica).value)).append(report.is_leader ? "L" : "");
      text.append(report.is_serving ? "S" : "").append(report.alarmed ? "A " : " ");
    }
    return text;
  }
};

TEST_F(StatusCollectorTest, FilterSelectsOneGroupOrAllSpacesButDefault) {
  ASSERT_EQ(Put(1, a_, "k", "v"), "ok");
  const GroupId b = CreateSpace("b", {"n3"});
  Reports all = Collect({});
  EXPECT_EQ(all.size(), 2U);
  EXPECT_EQ(Summary(all.at(a_)) + Summary(all.at(b)), "1LS 2S 3S 3LS ");
  EXPECT_EQ(all[a_].back().contents.value().keys, 1U);
  EXPECT_EQ(Collect(b).size(), 1U);
  EXPECT_EQ(Summary(Collect(coord::kSystemGroup)[coord::kSystemGroup]), "1LS 2S 3S 4S 5S ");
}

TEST_F(StatusCollectorTest, StoppingNodesDoNotServeAndAnEmptyTableNeedsNoFrames) {
  ApplyToSystemGroup(coord::AlarmRequest{true, {ReplicaId(1), coord::AlarmType::kNoSpace}});
  StopReplicas();
  const int frames = FramesSent(Channel::kStatus);
  EXPECT_TRUE(Collect({}).empty());
  EXPECT_EQ(FramesSent(Channel::kStatus), frames);
  EXPECT_EQ(Summary(Collect(coord::kSystemGroup)[coord::kSystemGroup]), "1LSA 2A 3A 4A 5A ");
}

TEST_F(StatusCollectorTest, RoundEndsAfterASecondWithoutTheReportOfAStalledNode) {
  world_.stalled = {{3, 1}};
  const std::uint64_t start_ns = world_.now_ns;
  const Reply<Reports> concurrent;
  collector().Collect(a_, concurrent);
  EXPECT_EQ(Summary(Collect(a_)[a_]), "1LS 2S ");
  EXPECT_EQ(Summary(Wait(concurrent)[a_]), "1LS 2S ");
  EXPECT_EQ(world_.now_ns - start_ns, kSecond);
  world_.stalled.clear();
  RunFor(10 * kMillisecond);
  EXPECT_EQ(Summary(Collect(a_)[a_]), "1LS 2S 3S ");
  RunFor(kSecond);  // The timer of the finished round must not fire.
}

TEST_F(StatusCollectorTest, ResponseOfAnOlderNodeCountsOnceAndATruncatedOneIsIgnored) {
  StatusCollector fresh(context(), node(1).manager->replicas());
  const Reply<Reports> reply;
  fresh.Collect(a_, reply);
  const std::string response("\2\7\1\1\7\4\0\1\0\0\3\5\0\6\0\1p", 17);
  for (const std::string& body : {response.substr(0, 12), response, response})
    node(1).router().OnFrame(ReplicaId(4), LinkId(1), Bytes(PeerRouter::NewFrame(Channel::kStatus).str() + body));
  const std::vector<ReplicaReport> reports = Wait(reply)[GroupId(7)];
  ASSERT_EQ(Summary(reports), "4S ");
  EXPECT_EQ(std::tie(reports[0].term, reports[0].size_bytes, reports[0].problem), std::tuple(3U, 6U, "p"));
  EXPECT_FALSE(reports[0].contents);
}

TEST_F(StatusCollectorTest, DestroyedCollectorGetsNeitherFramesNorTimeouts) {
  const Reply<Reports> reply;
  StatusCollector(context(), node(1).manager->replicas()).Collect(a_, reply);
  RunFor(kSecond);
  EXPECT_FALSE(reply.ready());
}

TEST_F(StatusCollectorTest, TransferReachesTheLeaderFromAnyNode) {
  for (const auto& [sender, target] : {std::pair(1, 2), {5, 3}}) {
    const int frames = FramesSent(Channel::kStatus);
    if (sender == 1) replica(1, a_)->Offload(world_.worker, [] {});
    collector(sender).RequestLeadershipTransfer(*row(a_), NodeId(target));
    EXPECT_FALSE(replica(1, a_)->strand().offloaded());
    RunFor(50 * kMillisecond);
    EXPECT_TRUE(replica(target, a_)->is_leader());
    EXPECT_EQ(FramesSent(Channel::kStatus) - frames, sender == 1 ? 2 : 3);
  }
}

}  // namespace
}  // namespace quorate::spaces
