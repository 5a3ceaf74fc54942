#include "server/zookeeper/server_info.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "env/posix/tls_testing.h"

namespace quorate::server::zookeeper {
namespace {

TEST(ServerInfoTest, DirectorySizeIsTheSumOfItsFilesAtAllDepths) {
  const env::TestFolder folder;
  const ServerInfo::Directory directory{folder.File("data")};
  EXPECT_EQ(directory.Bytes(), 0U) << "A missing directory counts as empty.";

  std::filesystem::create_directories(folder.File("data/nested"));
  std::ofstream(folder.File("data/a")) << "123";
  std::ofstream(folder.File("data/nested/b")) << "12345";
  EXPECT_EQ(directory.Bytes(), 8U);
}

}  // namespace
}  // namespace quorate::server::zookeeper
