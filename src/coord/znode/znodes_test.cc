// Tests the znode commands on a state machine: multis, sessions, reaping, guards and imports.
#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <limits>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "coord/command_testing.h"
#include "coord/errors.h"
#include "coord/machine_test_util.h"
#include "coord/znode/paths.h"
#include "coord/znode/tree.h"

namespace quorate::coord {
namespace {

using OpType = ZnodeOp::Type;
constexpr SessionId kOwner(77);

ZnodeOp CreateOp(std::string path, Lifetime lifetime = Lifetime::kPersistent) {
  return {.type = OpType::kCreate, .path = std::move(path), .lifetime = lifetime, .limit = 5'000};
}

struct ZnodeHarness : MachineHarness {
  explicit ZnodeHarness(bool open = true) {
    Apply(RaiseFeatureLevel{kFeatureLevelMax, {}});
    if (open) Apply(OpenZnodeSession{kOwner, 10'000, "password"});
  }
  const ZnodeTree& tree() { return machine().znodes().tree(); }
  ZnodeCode Write(std::vector<ZnodeOp> ops) {
    const std::uint64_t last = machine().LastSequence(kOwner).value_or(0);
    return std::get<ZnodesWritten>(ApplyIn(kOwner, last + 1, WriteZnodes{std::move(ops), {{}, true}}).body).code;
  }
  std::string Paths() {
    std::string all;
    for (const std::string& path : tree().Subtree("/")) {
      if (!IsBuiltIn(path)) all.insert(0, path + " ");
    }
    return all;
  }
  // Serializes the in-memory tree, and verifies its usage counters.
  std::string Dump() {
    Writer out;
    for (const std::string& path : tree().Subtree("/")) {
      const Znode node = tree().Find(path).value_or(Znode());
      out.PutRaw(path + EncodeZnode(node) + EncodeFieldsRow(tree().StatOf(path, node)) +
                 EncodeFieldsRow(tree().AclOf(node)->entries()));
      ZnodeTree::Usage walked{-1, -std::ssize(node.data)};
      for (const std::string& below : tree().Subtree(path)) {
        ++walked.count;
        walked.bytes += std::ssize(tree().Find(below).value_or(Znode()).data);
      }
      EXPECT_EQ(tree().UsageBelow(path).count, walked.count) << path;
      EXPECT_EQ(tree().UsageBelow(path).bytes, walked.bytes) << path;
    }
    for (const auto count : {tree().size(), tree().bytes(), tree().ephemerals().size(), tree().reapable_paths().size()})
      out.Put64(count);
    return out.str();
  }
  void BecomeLeader() {
    consensus::Leadership leadership;
    leadership.role = consensus::Role::kLeader;
    machine().OnLeadership(leadership, time_ns);
  }
  void RunPeriodicTasksAt(std::uint64_t seconds) {
    time_ns = seconds * kSecond;
    for (Command& command : machine().Due(time_ns)) Apply(std::move(command.body));
  }
};

TEST(ZnodesTest, FailedMultiChangesNothingAndReopenRestoresSameTree) {
  int failed_late = 0;
  EXPECT_TRUE(rc::check([&failed_late] {
    ZnodeHarness znodes;
    const std::uint64_t bytes = znodes.tree().bytes();
    const auto draw = [] { return *rc::gen::resize(rc::kNominalSize, rc::gen::exec(any::ZnodeOperation)); };
    for (int step = 0; step < 25; ++step) {
      const ZnodeOp first = draw();
      const std::string before = znodes.Dump();
      const Revision revision = znodes->revision();
      RC_ASSERT(znodes.Write({first, draw(), draw(), {.path = "/none"}}) != ZnodeCode::kOk);
      RC_ASSERT(znodes.Dump() == before);
      RC_ASSERT(znodes->revision() == revision);
      if (first.path != "/" && first.path != kSystemZnode && znodes.Write({first}) == ZnodeCode::kOk) ++failed_late;
    }
    RC_ASSERT(znodes->StateHash() == znodes.WalkedHash());
    const std::string before = znodes.Dump();
    znodes.Reopen();
    RC_ASSERT(znodes.Dump() == before);
    for (const std::string& path : znodes.tree().Subtree("/")) znodes.Write({{.type = OpType::kDelete, .path = path}});
    RC_ASSERT(znodes.tree().bytes() == bytes);
  }));
  EXPECT_GT(failed_late, 100);
}

TEST(ZnodesTest, WriteFromPreviousConnectionIsRefused) {
  ZnodeHarness znodes;
  znodes.Apply(AttachZnodeSession{kOwner, 10'000});
  znodes.Reopen();
  EXPECT_EQ(znodes.ApplyIn(kOwner, 1, WriteZnodes{{CreateOp("/old")}}).status.reason(), Reason::kSessionTurnTaken);
  znodes.Write({CreateOp("/new")});
  EXPECT_EQ(znodes.Paths(), "/new ");
}

TEST(ZnodesTest, NewLeaderGivesEachSessionFullTimeout) {
  ZnodeHarness znodes;
  znodes.time_ns = 9 * kSecond;
  znodes.Write({CreateOp("/e", Lifetime::kEphemeral)});
  znodes.BecomeLeader();
  EXPECT_EQ(znodes->Due(10 * kSecond).size(), 1U) << "which is lost";
  znodes.RunPeriodicTasksAt(11);
  znodes.RunPeriodicTasksAt(20);
  EXPECT_EQ(znodes.Paths(), "/e ");
  znodes.RunPeriodicTasksAt(21);
  EXPECT_EQ(znodes.Paths(), "");
  EXPECT_TRUE(znodes.tree().sessions().empty());
}

TEST(ZnodesTest, OnlyExpiredZnodesAreReapedEvenWithoutSessions) {
  ZnodeHarness znodes;
  znodes.BecomeLeader();
  znodes.Write({CreateOp("/unused", Lifetime::kContainer), CreateOp("/used", Lifetime::kContainer),
                CreateOp("/used/e", Lifetime::kEphemeral), CreateOp("/old", Lifetime::kTtl),
                CreateOp("/written", Lifetime::kTtl)});
  znodes.Apply(ReapZnodes{{"/unused", "/used", "/used/e", "/old", "/"}});
  EXPECT_EQ(znodes.Paths(), "/old /unused /used /written /used/e ");
  znodes.time_ns = 58 * kSecond;
  znodes.Write({{.type = OpType::kSetData, .path = "/written"}});
  znodes.Apply(CloseSessionRequest{kOwner});
  znodes.RunPeriodicTasksAt(61);
  EXPECT_EQ(znodes.Paths(), "/unused /written ");
}

TEST(ZnodesTest, SubtreeGuardRequiresTokenAndIgnoresEtcdKeys) {
  ZnodeHarness znodes;
  znodes.Apply(AddGuard{"l", GuardedKeyOf("/a")});
  EXPECT_TRUE(znodes.Delete(std::string(1, '\0'), std::string(1, '\0')).status.ok());
  znodes.Apply(AddGuard{"keys", ""});
  znodes.Apply(LeaseGrantRequest{1, 10});
  AcquireLock acquire;
  acquire.lock = "l";
  acquire.session = 1;
  acquire.call = 1;
  const Revision token = std::get<TicketState>(znodes.Apply(acquire).body).ticket.token;
  const ZnodeOp fence{.path = "/chroot/quorate-fence-" + std::to_string(token)};
  EXPECT_EQ(znodes.Write({CreateOp("/ab")}), ZnodeCode::kOk);
  EXPECT_EQ(znodes.Write({fence, CreateOp("/a"), CreateOp("/a/b")}), ZnodeCode::kOk);
  EXPECT_EQ(znodes.Write({CreateOp("/a/c")}), ZnodeCode::kNoAuth);
  for (const OpType type : {OpType::kDelete, OpType::kDeleteTree, OpType::kSetData, OpType::kSetAcl}) {
    EXPECT_EQ(znodes.Write({{.type = type, .path = "/a/b", .limit = 1}}), ZnodeCode::kNoAuth);
  }
  znodes.Apply(BreakLock{"l", 0, "who", "why"});
  EXPECT_EQ(znodes.Write({fence, CreateOp("/a/c")}), ZnodeCode::kBadVersion);
}

TEST(ZnodesTest, ImportKeepsCountersAndSessionsAndRaisesRevision) {
  ZnodeHarness znodes(false);
  const auto node = [](const char* path, std::int64_t owner, std::int32_t created) {
    const Lifetime lifetime = owner == 0 ? Lifetime::kPersistent : Lifetime::kEphemeral;
    return ImportedZnode{path, "", false, {}, lifetime, 0, {.cversion = created, .ephemeral_owner = owner}};
  };
  const std::int32_t last = std::numeric_limits<std::int32_t>::max();
  znodes.Apply(ImportZnodes{true, {}, {node("/q", 0, last), node("/kept", 77, 0), node("/orphan", 78, 0)}, {}});
  znodes.Reopen();
  EXPECT_FALSE(znodes.Apply(OpenZnodeSession{kOwner, 10'000, ""}).status.ok());
  EXPECT_FALSE(znodes.Apply(ImportZnodes{false, {"/q"}, {node("/kept/child", 0, 0)}, {}}).status.ok());
  znodes.Apply(ImportZnodes{false, {}, {}, {{kOwner, 10'000, ""}}, Revision{5} << 32});
  znodes.Reopen();
  EXPECT_EQ(znodes->revision(), (Revision{5} << 32) + 1);
  const ZnodeOp next{.type = OpType::kCreate, .path = "/q/", .sequential = true};
  znodes.Write({next, next});
  EXPECT_EQ(znodes.Paths(), "/kept /q /q/-2147483648 /q/2147483647 ");
  EXPECT_FALSE(znodes.Apply(ImportZnodes{true, {}, {}, {}}).status.ok());
}

TEST(ZnodesTest, ImportedTreesThatDifferOnlyInDataHaveDifferentDigests) {
  const auto digest_with = [](const char* data) {
    ZnodeHarness znodes(false);
    const ImportedZnode node{"/a", data, false, {}, Lifetime::kPersistent, 0, {}};
    EXPECT_TRUE(znodes.Apply(ImportZnodes{true, {}, {node}, {}}).status.ok());
    return std::get<ZnodesChanged>(znodes.Apply(ImportZnodes{}).body).count;
  };

  EXPECT_EQ(digest_with("one"), digest_with("one"));
  EXPECT_NE(digest_with("one"), digest_with("two"));
}

TEST(ZnodesTest, ImportedZnodeWithoutUpdatesKeepsItsModificationTime) {
  ZnodeHarness znodes(false);
  const ImportedZnode node{"/a", "", false, {}, Lifetime::kPersistent, 0, {.ctime = 1'000, .mtime = 2'000}};

  ASSERT_TRUE(znodes.Apply(ImportZnodes{true, {}, {node}, {}}).status.ok());
  znodes.Reopen();

  EXPECT_EQ(znodes.tree().Find("/a").value_or(Znode()).mtime, node.stat.mtime);
}

TEST(ZnodesTest, ImportNeedsAFinalZxidInRangeBeforeItAddsSessions) {
  constexpr Revision kMax = Revision{1} << 62;
  for (const Revision zxid : {Revision{-1}, Revision{0}, Revision{1}, kMax, kMax + 1}) {
    const Status status = ZnodeHarness(false).Apply(ImportZnodes{true, {}, {}, {{kOwner, 10'000, ""}}, zxid}).status;
    EXPECT_EQ(status.ok(), zxid == 1 || zxid == kMax) << zxid;
  }
}

TEST(ZnodesTest, PathAllowsExactlyZooKeepersCharacterRanges) {
  for (const char* path : {"/ ", "/~", "/\u00a0", "/\u07ff", "/\u0800", "/\ud7ff", "/\uf900", "/\uffef"})
    EXPECT_TRUE(IsValidPath(path)) << path;
  for (const char* path : {"/\x1f", "/\x7f", "/\xc2\x9f", "/\xed\xa0\x80", "/\uf8ff", "/\ufff0", "/\U00010000"})
    EXPECT_FALSE(IsValidPath(path)) << path;
  for (const char* malformed : {"/\xa3\xa3", "/\xc3", "/\xc3z", "/\xe0\x9f\xbf"}) EXPECT_FALSE(IsValidPath(malformed));
}

// Replicas that run different builds must reach the same hash, so a refused import must leave the built-in znodes.
TEST(ZnodesTest, RefusedImportIntoEmptyTreeLeavesOnlyBuiltInZnodes) {
  ZnodeHarness refused(false), built_in_only(false);
  const auto node = [](const char* path) { return ImportedZnode{path, "x", false, {}, Lifetime::kPersistent, 0, {}}; };
  EXPECT_FALSE(refused.Apply(ImportZnodes{true, {}, {node("/"), node("/a"), node("//a")}, {}}).status.ok());
  EXPECT_TRUE(built_in_only.Apply(SetZnodeConfig{"", 12345}).status.ok());
  EXPECT_EQ(refused.tree().size(), 4u);
  EXPECT_EQ(refused->StateHash(), built_in_only->StateHash());
  EXPECT_TRUE(refused.Apply(ImportZnodes{true, {}, {node("/a")}, {}}).status.ok());
}

}  // namespace
}  // namespace quorate::coord
