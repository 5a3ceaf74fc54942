#include "node/config/zoo_cfg.h"

#include <gtest/gtest.h>

#include <fstream>

#include "env/posix/tls_testing.h"

namespace quorate::server::zookeeper {
namespace {

class ZooCfgFileTest : public ::testing::Test {
 protected:
  // Returns flags for server `myid` of an ensemble in which server 1 votes and server 2 observes.
  ServeFlags FlagsOfServer(int myid, const std::string& extra_lines = "") {
    ServeFlags flags;
    flags.data_dir.clear();
    flags.zoo_cfg = folder_.File("zoo.cfg");
    std::ofstream(folder_.File("myid")) << myid << "\n";
    std::ofstream(flags.zoo_cfg) << "dataDir=" << folder_.File(".") << "\n"
                                 << "server.1=127.0.0.1:2888:3888;127.0.0.1:2181\n"
                                 << "server.2=127.0.0.1:2889:3889:observer;127.0.0.1:2182\n"
                                 << extra_lines;
    return flags;
  }

  env::TestFolder folder_;
};

TEST_F(ZooCfgFileTest, ObserverJoinsTheClusterAndVoterBootstrapsIt) {
  ServeFlags voter = FlagsOfServer(1);
  ASSERT_TRUE(LoadProperties(&voter).ok());
  EXPECT_EQ(voter.join, "");

  ServeFlags observer = FlagsOfServer(2);
  ASSERT_TRUE(LoadProperties(&observer).ok());
  EXPECT_EQ(observer.join, "true");
}

TEST_F(ZooCfgFileTest, ObserverIsNotAmongTheInitialVoters) {
  const Result<ServeConfig> config = Validate(FlagsOfServer(1));
  ASSERT_TRUE(config.ok()) << config.status().message();

  ASSERT_EQ(config->members.size(), 1U);
  EXPECT_EQ(config->members.front().name, config->name);
}

TEST_F(ZooCfgFileTest, ClientPortThatContradictsTheServerLineIsRejected) {
  ServeFlags flags = FlagsOfServer(1, "clientPort=2999\n");
  const Result<Properties> properties = LoadProperties(&flags);
  ASSERT_FALSE(properties.ok());
  EXPECT_TRUE(properties.status().message().ends_with(
      "clientPort: conflicts with this server's server.N line, which has 127.0.0.1:2181"))
      << properties.status().message();
}

TEST_F(ZooCfgFileTest, ClientPortThatMatchesTheServerLineIsAccepted) {
  ServeFlags flags = FlagsOfServer(1, "clientPort=2181\n");
  ASSERT_TRUE(LoadProperties(&flags).ok());
  EXPECT_EQ(flags.listen_zookeeper, "127.0.0.1:2181");
}

TEST_F(ZooCfgFileTest, ClientPortOnTheCommandLineOverridesTheServerLine) {
  ServeFlags flags = FlagsOfServer(1);
  flags.zookeeper = "clientPort=2999";
  ASSERT_TRUE(LoadProperties(&flags).ok());
  EXPECT_EQ(flags.listen_zookeeper, "127.0.0.1:2999");
}

}  // namespace
}  // namespace quorate::server::zookeeper
