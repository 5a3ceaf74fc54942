#include "node/directory/data_directory.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/codec.h"
#include "base/crc32c.h"
#include "env/disk_faults_testing.h"
#include "env/disk_testing.h"
#include "env/memory_disk.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"
#include "env/posix/tls_testing.h"
#include "lifecycle/lineage.h"
#include "node/config/zookeeper/ensemble_settings.h"

// Tests DataDirectory: the format of the file "lives", first starts, rejoining, and the directories that it refuses.
namespace quorate::server {
namespace {

TEST(LivesFile, EncodingMatchesTheFileFormat) {
  const env::KnownPeers peers = {{ReplicaId(5), {Incarnation(3), 200, 300, false, 77}},
                                 {ReplicaId(6), {Incarnation(1), std::nullopt, 0, true}}};
  Writer w;
  w.PutRaw(std::string("QRTLIVE1\x02\x05\x03\x01\xc8\x01\xac\x02\x00", 17));
  w.Put64(77);
  w.PutRaw(std::string("\x06\x01\x00\x00\x00\x01", 6));
  w.Put64(0);
  w.Put32(Crc32c(w.str()));
  EXPECT_EQ(EncodeLivesFile(peers), w.str());
  const Result<env::KnownPeers> decoded = DecodeLivesFile(w.str());
  ASSERT_TRUE(decoded.ok()) << decoded.status().message();
  EXPECT_EQ(*decoded, peers);
}

TEST(ServerListFile, EncodingMatchesTheFileFormatAndDamageIsRefused) {
  const zookeeper::ServerList applied = {{1, {{"a", 2888}, false}}};
  zookeeper::ServerListRecord record{applied, applied, false, true, {300}};
  record.latest[300] = {{"bc", 5}, true};
  std::ifstream file("tests/formats/zoo-servers-1", std::ios::binary);
  const std::string golden(std::istreambuf_iterator<char>(file), {});
  EXPECT_EQ(EncodeServerListFile(record), golden);
  const Result<zookeeper::ServerListRecord> decoded = DecodeServerListFile(golden);
  ASSERT_TRUE(decoded.ok()) << decoded.status().message();
  EXPECT_EQ(*decoded, record);
  for (std::size_t at = 0; at < golden.size(); ++at) {
    std::string bad = golden;
    bad[at] = static_cast<char>(bad[at] ^ 1);
    EXPECT_EQ(DecodeServerListFile(bad).status().code(), StatusCode::kDataLoss) << "byte " << at;
  }
}

TEST(LivesFile, DamageIsRefused) {
  const std::string good = EncodeLivesFile({{ReplicaId(5), {Incarnation(3), 200, 300, false}}});
  for (std::size_t at = 0; at < good.size(); ++at) {
    std::string bad = good;
    bad[at] = static_cast<char>(bad[at] ^ 1);
    EXPECT_EQ(DecodeLivesFile(bad).status().code(), StatusCode::kDataLoss) << "byte " << at;
  }
}

TEST(DataDirectory, MembersAreWrittenAgainAfterAFailedWrite) {
  env::OsRandom random;
  env::ManualExecutor executor;
  env::MemoryDisk disk(executor, 1);
  ServeConfig config = *Validate({});
  Result<DataDirectory> directory = DataDirectory::Open(disk, random, &config, {});
  ASSERT_TRUE(directory.ok()) << directory.status().message();
  std::vector<Member> members = config.members;
  members.front().name = "renamed";
  disk.FailOperation(env::DiskOp::kRename, 1, Status::ResourceExhausted("no space left on device"));
  EXPECT_FALSE(directory->SetMembers(members).ok());
  EXPECT_TRUE(directory->SetMembers(members).ok());
  EXPECT_NE(disk.Content("cluster").find("renamed"), std::string::npos);
}

TEST(DataDirectory, EmptyEtcdFoldersAreAcceptedButAnEtcdDatabaseIsRefused) {
  env::OsRandom random;
  for (const std::string folder : {"wal", "member"}) {
    env::ManualExecutor executor;
    env::MemoryDisk disk(executor, 1);
    ASSERT_TRUE(disk.CreateDirectory(folder).ok());
    ASSERT_TRUE(disk.CreateDirectory(folder + "/snap").ok());
    ServeConfig config = *Validate({});
    const auto opens = [&] { return !HoldsEtcdData(disk) && DataDirectory::Open(disk, random, &config, {}).ok(); };
    EXPECT_TRUE(opens()) << folder;
    ASSERT_TRUE(disk.Remove("cluster").ok());
    ASSERT_TRUE(disk.Create(folder + "/snap/db").ok());
    EXPECT_FALSE(opens()) << folder;
  }
}

TEST(DataDirectory, MissingLogAfterTheFirstStartIsDataLoss) {
  env::OsRandom random;
  env::ManualExecutor executor;
  env::MemoryDisk disk(executor, 1);
  ServeConfig config = *Validate({});
  const auto start = [&](bool fresh) {
    Result<DataDirectory> directory = DataDirectory::Open(disk, random, &config, {});
    return directory.ok() ? directory->LogOpened(fresh).code() : directory.status().code();
  };
  EXPECT_EQ(start(/*fresh=*/true), StatusCode::kOk);
  EXPECT_EQ(start(/*fresh=*/false), StatusCode::kOk);
  EXPECT_EQ(start(/*fresh=*/true), StatusCode::kDataLoss);
}

TEST(DataDirectory, FirstStartThatFailsAtAnyStepCanBeRetried) {
  env::OsRandom random;
  for (const env::DiskOp step : {env::DiskOp::kCreate, env::DiskOp::kWrite, env::DiskOp::kSync, env::DiskOp::kRename}) {
    env::ManualExecutor executor;
    env::MemoryDisk disk(executor, 1);
    const auto start = [&] {
      ServeConfig config = *Validate({});
      Result<DataDirectory> directory = DataDirectory::Open(disk, random, &config, {});
      return directory.ok() ? directory->LogOpened(/*fresh=*/true) : directory.status();
    };
    for (const std::uint64_t occurrence : {1, 2}) {  // The cluster file is rewritten once the log exists.
      disk.FailOperation(step, occurrence, Status::Unavailable("input/output error"));
      EXPECT_EQ(start().message(), "input/output error") << static_cast<int>(step) << " " << occurrence;
      disk.Crash(env::Survival::kNothing);
    }
    EXPECT_TRUE(start().ok()) << static_cast<int>(step);
  }
}

TEST(DataDirectory, RefusedJoinWritesNoClusterFile) {
  env::OsRandom random;
  env::ManualExecutor executor;
  env::MemoryDisk disk(executor, 1);
  ServeConfig config = *Validate({});
  config.join = {{"h1", 2380}};
  Status refusal = Status::FailedPrecondition("you are not a member");
  EXPECT_EQ(DataDirectory::Open(disk, random, &config, [&](ServeConfig*) { return refusal; }).status(), refusal);
  EXPECT_FALSE(disk.Exists("cluster"));
  EXPECT_TRUE(DataDirectory::Open(disk, random, &config, [](ServeConfig*) { return Status::Ok(); }).ok());
}

// A new ensemble would acknowledge writes that the real one never sees.
TEST(DataDirectory, RemovedZooKeeperServerWithAnEmptyDirectoryJoinsInsteadOfFoundingAnEnsemble) {
  env::TestFolder folder;
  ServeFlags flags;
  flags.zoo_cfg = folder.File("zoo.cfg");
  std::ofstream(folder.File("myid")) << "1\n";
  std::ofstream(flags.zoo_cfg) << "dataDir=" << folder.File(".") << "\n"
                               << "reconfigEnabled=true\n"
                               << "dynamicConfigFile=" << folder.File("servers") << "\n";
  std::ofstream(folder.File("servers")) << zookeeper::kRemovedServerComment << "\n"
                                        << "server.1=127.0.0.1:2888:3888;127.0.0.1:2181\n"
                                        << "server.2=127.0.0.1:2889:3889:participant;127.0.0.1:2182\n";
  Result<ServeConfig> config = Validate(flags);
  ASSERT_TRUE(config.ok()) << config.status().message();

  env::OsRandom random;
  env::ManualExecutor executor;
  env::MemoryDisk disk(executor, 1);
  ASSERT_TRUE(DataDirectory::Open(disk, random, &*config, [](ServeConfig*) { return Status::Ok(); }).ok());

  EXPECT_TRUE(config->join.has_value());
}

TEST(DataDirectory, RolledBackMemberRejoinsAtTheNextStart) {
  env::OsRandom random;
  env::ManualExecutor executor;
  env::MemoryDisk disk(executor, 1);
  ServeConfig config = *Validate({});
  const Result<std::string> folder = DataDirectory::Open(disk, random, &config, {})->Disown();
  ASSERT_TRUE(folder.ok()) << folder.status().message();
  int join_requests = 0;
  const Status status = DataDirectory::Open(disk, random, &config, [&](ServeConfig* join_config) {
                          join_requests += join_config->rejoining ? 1 : 0;
                          return Status::Ok();
                        }).status();
  EXPECT_TRUE(status.ok()) << status.message();
  EXPECT_EQ(join_requests, 1);
}

TEST(DataDirectory, ReadErrorOnTheArchivedClusterFileFailsTheStart) {
  env::OsRandom random;
  env::ManualExecutor executor;
  env::MemoryDisk memory(executor, 1);
  env::DiskFaults faults;
  env::FailingDisk disk(memory, executor, faults);
  ServeConfig config = *Validate({});
  const Result<std::string> folder = DataDirectory::Open(disk, random, &config, {})->Disown();
  ASSERT_TRUE(folder.ok()) << folder.status().message();
  const auto start = [&] { return DataDirectory::Open(disk, random, &config, [](auto*) { return Status::Ok(); }); };
  for (const env::DiskCall call : {env::DiskCall::kOpen, env::DiskCall::kRead}) {
    faults.Fail(call, EIO, env::DiskFaults::kForever, *folder + "/cluster");
    EXPECT_NE(start().status().message().find("Input/output error"), std::string::npos) << start().status().message();
  }
  faults.Heal();
  EXPECT_TRUE(start().ok());
}

TEST(DataDirectory, SecondOpenOfTheSameDirectoryIsRefused) {
  std::string root = testing::TempDir() + "/two-members-XXXXXX";
  ASSERT_NE(::mkdtemp(root.data()), nullptr);
  env::OsRandom random;
  env::QueueExecutor executor;
  const std::unique_ptr<env::PosixDisk> first = env::PosixDisk::Open(root, executor).value();
  const std::unique_ptr<env::PosixDisk> second = env::PosixDisk::Open(root, executor).value();
  ServeConfig config = *Validate({});
  EXPECT_TRUE(DataDirectory::Open(*first, random, &config, {}).ok());
  EXPECT_EQ(DataDirectory::Open(*second, random, &config, {}).status().code(), StatusCode::kFailedPrecondition);
  std::filesystem::remove_all(root);
}

TEST(DataDirectory, SavedPeerIncarnationsAreLoadedAtTheNextStart) {
  env::OsRandom random;
  env::ManualExecutor executor;
  env::MemoryDisk disk(executor, 1);
  ServeConfig config = *Validate({});
  const env::KnownPeers peers = {{ReplicaId(5), {Incarnation(3), 200, 300, false, 77}}};
  Result<DataDirectory> first = DataDirectory::Open(disk, random, &config, {});
  ASSERT_TRUE(first.ok()) << first.status().message();
  first->KeepLives(peers);
  executor.RunDue();
  disk.Crash(env::Survival::kNothing);
  const Result<DataDirectory> second = DataDirectory::Open(disk, random, &config, {});
  ASSERT_TRUE(second.ok()) << second.status().message();
  EXPECT_EQ(second->lives(), peers);
}

TEST(DataDirectory, FirstStartIsRefusedIfTheInitialClusterOmitsThisMember) {
  env::OsRandom random;
  env::ManualExecutor executor;
  env::MemoryDisk disk(executor, 1);
  ServeFlags flags;
  flags.name = "n3";
  flags.initial_cluster = "n1=127.0.0.1:1001,n2=127.0.0.1:1002";
  Result<ServeConfig> config = Validate(flags);
  ASSERT_TRUE(config.ok()) << config.status().message();
  const Status status = DataDirectory::Open(disk, random, &*config, [](auto*) { return Status::Ok(); }).status();
  EXPECT_NE(status.message().find("has no member called n3"), std::string::npos) << status.message();
  EXPECT_FALSE(disk.Exists("cluster"));
}

TEST(LineageTest, TokenDerivesOnlyFromItselfAndItsAncestors) {
  const std::string restored = RestoredToken("prod", "1f");
  EXPECT_TRUE(TokenDerivesFrom("prod", "prod"));
  EXPECT_TRUE(TokenDerivesFrom(restored, "prod"));
  EXPECT_TRUE(TokenDerivesFrom(RecoveredToken(restored, ClusterId(7)), restored));
  EXPECT_FALSE(TokenDerivesFrom("prod", restored));
  EXPECT_FALSE(TokenDerivesFrom("production", "prod"));
  EXPECT_FALSE(TokenDerivesFrom("test", "prod"));
}

}  // namespace
}  // namespace quorate::server
