#include "agent/server/founding.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <map>
#include <random>
#include <set>
#include <utility>

#include "agent/server/discovery_file.h"
#include "agent/server/status_codec.h"
#include "base/hex.h"
#include "env/disk_testing.h"
#include "env/memory_disk.h"
#include "node/directory/sealed_file.h"

namespace quorate::cli::consul {
namespace {

// Servers that collect each other's answers one at a time, so that a decision rests on answers of different ages.
class FoundingModel {
 public:
  FoundingModel(std::uint32_t seed, std::size_t count, std::uint32_t expect) : random_(seed), rounds_(count) {
    const std::size_t sure = random_() % count;
    for (std::size_t i = 0; i < count; ++i) {
      servers_.push_back({.self = {"s" + std::to_string(i), random_()},
                          .bootstrap_expect = i == sure || random_() % 4 != 0 ? expect : 0});
    }
  }

  // A request is lost with the given probability. A crash loses only the round in progress.
  void Run(int steps, unsigned loss_percent) {
    for (int step = 0; step < steps; ++step) {
      const std::size_t i = random_() % servers_.size();
      Round& round = rounds_[i];
      if (servers_[i].state == ServerStatus::State::kMember) continue;
      if (loss_percent != 0 && random_() % 50 == 0) {
        round = {};
      } else if (round.next == servers_.size()) {
        Decide(&servers_[i], std::exchange(round, {}).answers);
      } else if (const std::size_t other = round.next++; other != i && random_() % 100 >= loss_percent) {
        round.answers.push_back(servers_[other]);
      }
    }
  }

  const std::map<std::string, std::set<std::string>>& founders_by_token() const { return founders_by_token_; }
  bool AllAreMembers() const {
    return std::ranges::all_of(servers_, [](const auto& one) { return one.state == ServerStatus::State::kMember; });
  }

 private:
  struct Round {
    std::size_t next = 0;
    std::vector<ServerStatus> answers;
  };

  void Decide(ServerStatus* server, const std::vector<ServerStatus>& answers) {
    const FoundingStep step = PlanFounding(*server, answers);
    if (step.kind == FoundingStep::Kind::kWait) return;
    if (step.kind == FoundingStep::Kind::kPromise) {
      server->promise = step.founders;
      return;
    }
    for (const Founder& founder : step.founders) founders_by_token_[step.token].insert(founder.name);
    server->state = ServerStatus::State::kMember;
    server->token = step.token;
  }

  std::mt19937 random_;
  std::vector<ServerStatus> servers_;
  std::vector<Round> rounds_;
  std::map<std::string, std::set<std::string>> founders_by_token_;
};

TEST(Founding, FewerThanTwiceTheExpectedServersFoundExactlyOneCluster) {
  for (std::uint32_t seed = 0; seed < 600; ++seed) {
    const std::uint32_t expect = 1 + seed % 3;
    FoundingModel model(seed, expect + seed / 3 % expect, expect);
    model.Run(1'000, 20 + seed % 60);
    model.Run(1'000, 0);
    ASSERT_EQ(model.founders_by_token().size(), 1U) << "seed " << seed;
    ASSERT_EQ(model.founders_by_token().begin()->second.size(), expect) << "seed " << seed;
    ASSERT_TRUE(model.AllAreMembers()) << "seed " << seed;
  }
}

TEST(Founding, AnyNumberOfServersThatReachEachOtherFoundOneCluster) {
  for (std::uint32_t seed = 0; seed < 200; ++seed) {
    FoundingModel model(seed, 3 + seed % 5, 1 + seed % 3);
    model.Run(2'000, 0);
    ASSERT_EQ(model.founders_by_token().size(), 1U) << "seed " << seed;
    ASSERT_TRUE(model.AllAreMembers()) << "seed " << seed;
  }
}

TEST(Founding, ServerWaitsAndNamesTheCause) {
  const ServerStatus a{.self = {"a", 1}, .bootstrap_expect = 2};
  EXPECT_EQ(PlanFounding(a, {}).reason, "waiting for more servers: 1 of 2 are reachable");
  EXPECT_EQ(PlanFounding(a, {{.self = {"b", 2}, .bootstrap_expect = 3}}).reason, "a and b differ in bootstrap_expect");
  EXPECT_EQ(PlanFounding(a, {{.self = {"a", 2}}}).reason, "two servers are called a: give each its own node_name");
  const ServerStatus left{.self = {"b", 2}, .state = ServerStatus::State::kLeft, .bootstrap_expect = 1};
  EXPECT_EQ(PlanFounding(left, {}).kind, FoundingStep::Kind::kWait);
  EXPECT_EQ(PlanFounding(a, {left}).kind, FoundingStep::Kind::kWait);
}

TEST(Founding, ReachableMemberOverridesACompletePromise) {
  const Founders list{{"a", 1}, {"b", 2}};
  const ServerStatus a{.self = list[0], .promise = list}, b{.self = list[1], .promise = list};
  const ServerStatus member{.self = {"c", 3}, .state = ServerStatus::State::kMember, .token = "older"};
  EXPECT_EQ(PlanFounding(a, {b}).kind, FoundingStep::Kind::kFound);
  EXPECT_EQ(PlanFounding(a, {b, member}).kind, FoundingStep::Kind::kJoin);
}

TEST(ServerStatusCodec, StatusSurvivesEncodingAndTruncationIsRefused) {
  const Founder self{"a\"", ~std::uint64_t{0}, {"::1", 8300}};
  const std::string json = EncodeServerStatus(
      {self, ServerStatus::State::kLeft, 3, {self}, "token", {"a", 8301}, {{"b", 1}}, {{"c", 2}, {"d", 3}}, 9});
  const Result<ServerStatus> decoded = DecodeServerStatus(json);
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(EncodeServerStatus(*decoded), json);
  for (std::size_t size = 0; size < json.size(); ++size) EXPECT_FALSE(DecodeServerStatus(json.substr(0, size)).ok());
  EXPECT_FALSE(DecodeServerStatus("{}").ok());
}

TEST(DiscoveryFileFormat, EncodingMatchesTheGoldenFileAndDamageIsRefused) {
  env::ManualExecutor executor;
  env::MemoryDisk disk(executor, 1);
  DiscoveryFile file(disk);
  ASSERT_TRUE(file.Open(7, {{"j", 8301}}).ok());
  ASSERT_TRUE(file.SetPromise({{"a", 7, {"h", 8300}}}).ok());
  file.RememberServers({{"h", 8301}});
  std::ifstream stream("tests/formats/consul-servers-1", std::ios::binary);
  const std::string golden(std::istreambuf_iterator<char>(stream), {});
  EXPECT_EQ(HexBytes(*server::ReadWhole(disk, "consul-servers")), HexBytes(golden));
  DiscoveryFile reopened(disk);
  ASSERT_TRUE(reopened.Open(8, {{"j", 8301}}).ok());
  EXPECT_EQ(reopened.contents().nonce, 7U);
  EXPECT_EQ(reopened.contents().promise, file.contents().promise);
  EXPECT_EQ(reopened.contents().servers, file.contents().servers);
  ASSERT_TRUE(reopened.Open(8, {{"other", 8301}}).ok());
  EXPECT_TRUE(reopened.contents().servers.empty());
  for (std::size_t size = 0; size < golden.size(); ++size) {
    ASSERT_TRUE(server::WriteWhole(disk, "consul-servers", golden.substr(0, size)).ok());
    EXPECT_EQ(DiscoveryFile(disk).Open(8, {{"j", 8301}}).code(), StatusCode::kDataLoss) << size;
  }
}

}  // namespace
}  // namespace quorate::cli::consul
