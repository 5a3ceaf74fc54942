#include "base/log.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <iterator>
#include <string>

#include "base/log_setup.h"

namespace quorate {
namespace {

struct LogTest : ::testing::Test {
  LogTest() { std::remove(path.c_str()); }
  ~LogTest() override { EXPECT_TRUE(SetUpLog({}).ok()); }
  static std::string Read(const std::string& path) {
    FlushLog();
    std::ifstream file(path);
    return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
  }
  void SetUpFile(LogLevel level, bool json = false) const {
    LogSetup setup;
    setup.level = level;
    setup.outputs = {path};
    setup.json = json;
    ASSERT_TRUE(SetUpLog(setup).ok());
  }

  const std::string path = ::testing::TempDir() + "quorate_log_test." + std::to_string(::getpid());
};

TEST_F(LogTest, RotatedFileIsReopenedOnSighup) {
  SetUpFile(LogLevel::kWarn);
  LogInfo("not wanted");
  LogWarn("one");
  const std::string rotated_path = path + ".1";
  ASSERT_EQ(std::rename(path.c_str(), rotated_path.c_str()), 0);
  LogWarn("two");
  FlushLog();
  ASSERT_EQ(std::raise(SIGHUP), 0);
  LogWarn("three");
  const std::string rotated_content = Read(rotated_path);
  EXPECT_TRUE(rotated_content.ends_with(" W two\n")) << rotated_content;
  EXPECT_EQ(rotated_content.find("not wanted"), std::string::npos);
  EXPECT_NE(rotated_content.find(" W one\n"), std::string::npos);
  EXPECT_TRUE(Read(path).ends_with(" W three\n"));
  EXPECT_EQ(Read(path).find("two"), std::string::npos);
}

TEST_F(LogTest, JsonLineMatchesEtcdFormat) {
  SetUpFile(LogLevel::kDebug, /*json=*/true);
  LogDebug("a 100 % {text}");
  const std::string line = Read(path);
  EXPECT_TRUE(line.starts_with("{\"level\":\"debug\",\"ts\":\"20")) << line;
  EXPECT_TRUE(line.ends_with("Z\",\"msg\":\"a 100 % {text}\"}\n")) << line;
}

TEST_F(LogTest, JournalEntryIncludesPriority) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::strncpy(address.sun_path, path.c_str(), sizeof address.sun_path - 1);
  const int journal = ::socket(AF_UNIX, SOCK_DGRAM, 0);
  ASSERT_EQ(::bind(journal, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  LogSetup setup;
  setup.outputs = {std::string(kJournalOutput)};
  setup.journal_socket = path;
  ASSERT_TRUE(SetUpLog(setup).ok());
  LogError("two\nlines");
  char datagram[256];
  const ssize_t size = ::recv(journal, datagram, sizeof datagram, 0);
  ASSERT_GT(size, 0);
  const std::string expected =
      "SYSLOG_IDENTIFIER=quorate\nPRIORITY=3\nMESSAGE\n" + std::string("\x09\0\0\0\0\0\0\0", 8) + "two\nlines\n";
  EXPECT_EQ(std::string(datagram, static_cast<std::size_t>(size)), expected);
  ::close(journal);
  std::remove(path.c_str());
}

TEST_F(LogTest, ErrorNamesOutputThatCannotBeOpened) {
  LogSetup setup;
  setup.outputs = {"stderr", path + "/none/log"};
  EXPECT_NE(SetUpLog(setup).message().find(path + "/none/log: No such file"), std::string::npos);
}

}  // namespace
}  // namespace quorate
