// Tests, for every protocol, that a group recovers if only some of its members still reach a majority. The result must
// not depend on the members' ids, or on the order in which their timers expire.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "consensus/core.h"
#include "consensus/testing/in_memory_group.h"

namespace quorate::consensus {
namespace {

constexpr std::uint64_t kVoters = 5;

using Link = std::pair<ReplicaId, ReplicaId>;

std::vector<Link> AllLinks() {
  std::vector<Link> links;
  for (std::uint64_t a = 1; a <= kVoters; ++a) {
    for (std::uint64_t b = a + 1; b <= kVoters; ++b) links.emplace_back(ReplicaId(a), ReplicaId(b));
  }
  return links;
}

std::vector<std::vector<Link>> AllSetsOfLinks() {
  std::vector<std::vector<Link>> sets(1);
  for (const Link& link : AllLinks()) {
    std::vector<std::vector<Link>> with_link = sets;
    for (std::vector<Link>& set : with_link) set.push_back(link);
    sets.insert(sets.end(), with_link.begin(), with_link.end());
  }
  return sets;
}

bool CurrentMemberReachesMajority(const std::vector<Link>& links, const std::vector<ReplicaId>& lagging) {
  std::map<ReplicaId, std::uint64_t> peers;
  for (const auto& [a, b] : links) {
    ++peers[a];
    ++peers[b];
  }
  for (const ReplicaId id : lagging) peers.erase(id);
  return std::ranges::any_of(peers, [](const auto& member) { return member.second >= kVoters / 2; });
}

std::string Describe(const std::vector<Link>& links) {
  std::string text = "links";
  for (const auto& [a, b] : links) text += " " + std::to_string(a.value) + "-" + std::to_string(b.value);
  return text;
}

class PartitionedGroup {
 public:
  // Elects the leader, and commits a write that the lagging members do not get. Then cuts all links but the remaining
  // ones. For even seeds, the members notice that their links are down.
  PartitionedGroup(Protocol protocol, std::uint64_t seed, ReplicaId leader, const std::vector<ReplicaId>& lagging,
                   const std::vector<Link>& remaining)
      : group_(protocol, kVoters, Seeded(seed)) {
    for (const auto& [a, b] : AllLinks()) group_.Link(a, b);
    EXPECT_TRUE(group_.RunUntil([this] { return group_.elections() > 0; }));
    group_.Step(group_.leader(), TransferLeadership{leader});
    EXPECT_TRUE(group_.RunUntil([&] { return group_.leader() == leader; }));
    group_.RunTicks(10);

    group_.Step(leader, Congestion{lagging});
    EXPECT_TRUE(CommitsWrite());
    group_.RunTicks(10);

    for (const Link& link : AllLinks()) {
      if (std::ranges::count(remaining, link) == 0) group_.Cut(link.first, link.second, /*noticed=*/seed % 2 == 0);
    }
    group_.Step(leader, Congestion{});
  }

  bool CommitsWrite() {
    const ReplicaId leader = group_.leader();
    const LogIndex before = group_.decided(leader);
    group_.Step(leader, Propose{{leader, Incarnation(1), ProposalId(++writes_)}, Bytes("x")});
    return group_.RunUntil([&] { return group_.decided(leader) > before; });
  }

  void ExpectStableLeader() {
    const int election_ticks = static_cast<int>(Options().election_ticks);
    group_.RunTicks(15 * election_ticks);
    const int elections = group_.elections();
    EXPECT_TRUE(CommitsWrite());
    group_.RunTicks(5 * election_ticks);
    EXPECT_EQ(group_.elections(), elections);
  }

 private:
  static Options Seeded(std::uint64_t seed) {
    Options options;
    options.seed = seed * kVoters;
    return options;
  }

  InMemoryGroup group_;
  std::uint64_t writes_ = 0;
};

class PartialPartitionTest : public testing::TestWithParam<Protocol> {};

TEST_P(PartialPartitionTest, GroupKeepsALeaderIfAMemberWithACurrentLogReachesAMajority) {
  std::uint64_t seed = 0;
  for (const std::vector<Link>& links : AllSetsOfLinks()) {
    for (const std::uint64_t lagging_count : {0, 1, 2}) {
      ++seed;
      const auto member = [seed](std::uint64_t offset) { return ReplicaId(1 + (seed + offset) % kVoters); };
      std::vector<ReplicaId> lagging = {member(1), member(3)};
      lagging.resize(lagging_count);
      if (!CurrentMemberReachesMajority(links, lagging)) continue;

      SCOPED_TRACE(Describe(links) + ", seed " + std::to_string(seed));
      PartitionedGroup(GetParam(), seed, member(0), lagging, links).ExpectStableLeader();
    }
  }
}

// Raft and Zab elect only a member with a current log. Paxos needs only that the missing entries are still in memory.
TEST(PaxosPartialPartition, OnlyMemberThatReachesAMajorityIsElectedAlthoughItLacksEntries) {
  constexpr ReplicaId kLeader(1), kHub(5);
  const std::vector<Link> links = {{ReplicaId(2), kHub}, {ReplicaId(3), kHub}, {ReplicaId(4), kHub}};
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    PartitionedGroup(Protocol::kPaxos, seed, kLeader, {kHub}, links).ExpectStableLeader();
  }
}

INSTANTIATE_TEST_SUITE_P(Protocols, PartialPartitionTest, testing::ValuesIn(kProtocols),
                         [](const auto& protocol) { return std::string(ProtocolName(protocol.param)); });

}  // namespace
}  // namespace quorate::consensus
