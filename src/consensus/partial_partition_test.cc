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

// The members' logs when the partition begins.
struct Logs {
  ReplicaId leader;
  std::vector<ReplicaId> lagging = {};  // They lack the last committed entry.
  ReplicaId ahead = {};                 // If set, only this follower has got the leader's last entry.

  int Length(ReplicaId id) const {
    if (ahead && (id == ahead || id == leader)) return 2;
    return std::ranges::count(lagging, id) == 0 ? 1 : 0;
  }
};

// Returns true if some member reaches a majority in which no log is longer than its own.
bool HasElectableMember(const std::vector<Link>& links, const Logs& logs) {
  std::map<ReplicaId, std::uint64_t> supporters;
  for (const auto& [a, b] : links) {
    if (logs.Length(a) >= logs.Length(b)) ++supporters[a];
    if (logs.Length(b) >= logs.Length(a)) ++supporters[b];
  }
  return std::ranges::any_of(supporters, [](const auto& member) { return member.second >= kVoters / 2; });
}

std::string Describe(const std::vector<Link>& links) {
  std::string text = "links";
  for (const auto& [a, b] : links) text += " " + std::to_string(a.value) + "-" + std::to_string(b.value);
  return text;
}

class PartitionedGroup {
 public:
  // Elects the leader, and writes until the members have `logs`. Then cuts all links but the remaining ones. For even
  // seeds, the members notice that their links are down.
  PartitionedGroup(Protocol protocol, std::uint64_t seed, const Logs& logs, const std::vector<Link>& remaining)
      : group_(protocol, kVoters, Seeded(seed)) {
    const ReplicaId leader = logs.leader;
    for (const auto& [a, b] : AllLinks()) group_.Link(a, b);
    EXPECT_TRUE(group_.RunUntil([this] { return group_.elections() > 0; }));
    group_.Step(group_.leader(), TransferLeadership{leader});
    EXPECT_TRUE(group_.RunUntil([&] { return group_.leader() == leader; }));
    group_.RunTicks(10);

    group_.Step(leader, Congestion{logs.lagging});
    EXPECT_TRUE(CommitsWrite());
    group_.RunTicks(10);
    if (logs.ahead) SendWriteOnlyTo(logs.ahead);

    for (const Link& link : AllLinks()) {
      if (std::ranges::count(remaining, link) == 0) group_.Cut(link.first, link.second, /*noticed=*/seed % 2 == 0);
    }
    group_.Step(leader, Congestion{});
  }

  bool CommitsWrite() {
    const ReplicaId leader = group_.leader();
    const LogIndex before = group_.decided(leader);
    Write();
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

  void Write() {
    group_.Step(group_.leader(), Propose{{group_.leader(), Incarnation(1), ProposalId(++writes_)}, Bytes("x")});
  }

  void SendWriteOnlyTo(ReplicaId follower) {
    Congestion others;
    for (std::uint64_t id = 1; id <= kVoters; ++id) {
      if (ReplicaId(id) != follower && ReplicaId(id) != group_.leader()) others.peers.emplace_back(id);
    }
    group_.Step(group_.leader(), others);

    const LogIndex before = group_.decided(group_.leader());
    Write();
    group_.RunTicks(1);
    EXPECT_EQ(group_.decided(group_.leader()), before);
  }

  InMemoryGroup group_;
  std::uint64_t writes_ = 0;
};

class PartialPartitionTest : public testing::TestWithParam<Protocol> {};

TEST_P(PartialPartitionTest, GroupKeepsALeaderIfAMemberReachesAMajorityWithoutALongerLog) {
  std::uint64_t seed = 0;
  for (const bool has_uncommitted_entry : {false, true}) {
    for (const std::vector<Link>& links : AllSetsOfLinks()) {
      for (const std::uint64_t lagging_count : {0, 1, 2}) {
        ++seed;
        const auto member = [seed](std::uint64_t offset) { return ReplicaId(1 + (seed + offset) % kVoters); };
        Logs logs{.leader = member(0), .lagging = {member(1), member(3)}};
        logs.lagging.resize(lagging_count);
        if (has_uncommitted_entry) logs.ahead = member(2);
        if (!HasElectableMember(links, logs)) continue;

        SCOPED_TRACE(Describe(links) + ", seed " + std::to_string(seed));
        PartitionedGroup(GetParam(), seed, logs, links).ExpectStableLeader();
      }
    }
  }
}

// Raft and Zab elect only a member with a current log. Paxos needs only that the missing entries are still in memory.
TEST(PaxosPartialPartition, OnlyMemberThatReachesAMajorityIsElectedAlthoughItLacksEntries) {
  constexpr ReplicaId kLeader(1), kHub(5);
  const std::vector<Link> links = {{ReplicaId(2), kHub}, {ReplicaId(3), kHub}, {ReplicaId(4), kHub}};
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    PartitionedGroup(Protocol::kPaxos, seed, {.leader = kLeader, .lagging = {kHub}}, links).ExpectStableLeader();
  }
}

INSTANTIATE_TEST_SUITE_P(Protocols, PartialPartitionTest, testing::ValuesIn(kProtocols),
                         [](const auto& protocol) { return std::string(ProtocolName(protocol.param)); });

}  // namespace
}  // namespace quorate::consensus
