// Tests ServiceManager against a fake systemd, which owns the notification socket and reads the messages.
#include "node/process/service_manager.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string>

#include "base/time_units.h"
#include "env/posix/asio_executor.h"

namespace quorate::server {
namespace {

class FakeSystemd {
 public:
  // `name` has the format of NOTIFY_SOCKET: a path, or '@' followed by an abstract name.
  explicit FakeSystemd(const std::string& name)
      : path_(name[0] == '/' ? name : ""), fd_(::socket(AF_UNIX, SOCK_DGRAM, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, name.data(), name.size());
    if (name[0] == '@') address.sun_path[0] = '\0';
    const std::size_t size = offsetof(sockaddr_un, sun_path) + name.size();
    EXPECT_EQ(::bind(fd_, reinterpret_cast<const sockaddr*>(&address), static_cast<socklen_t>(size)), 0) << name;
    const timeval minute{60, 0};
    ::setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &minute, sizeof minute);
    ::setenv("NOTIFY_SOCKET", name.c_str(), 1);
  }
  ~FakeSystemd() {
    ::close(fd_);
    if (!path_.empty()) ::unlink(path_.c_str());
  }
  std::string Receive(int flags = 0) const {
    char buffer[4096];
    const ssize_t size = ::recv(fd_, buffer, sizeof buffer, flags);
    return size < 0 ? "nothing" : std::string(buffer, static_cast<std::size_t>(size));
  }

 private:
  const std::string path_;
  const int fd_;
};

std::string UniqueSocketName(char first, const std::string& label) {
  return first + ("tmp/quorate-" + label + "-" + std::to_string(::getpid()));
}

TEST(ServiceManagerTest, NotificationsArriveOnPathAndAbstractSockets) {
  for (const char first : {'/', '@'}) {
    const FakeSystemd systemd(UniqueSocketName(first, "notify"));
    ServiceManager manager;
    ASSERT_TRUE(manager.connected());
    manager.NotifyStatus("reading\nthe log");
    manager.NotifyStatus("reading\nthe log");
    manager.NotifyStatus("waits for a leader");
    manager.NotifyReady();
    manager.NotifyStatus("serves");
    manager.NotifyStopping();
    manager.NotifyStatus("serves still");
    EXPECT_EQ(systemd.Receive(), "STATUS=reading the log");
    EXPECT_EQ(systemd.Receive(), "STATUS=waits for a leader");
    EXPECT_EQ(systemd.Receive(), "READY=1\nSTATUS=waits for a leader");
    EXPECT_EQ(systemd.Receive(), "STATUS=serves");
    EXPECT_EQ(systemd.Receive(), "STOPPING=1\nSTATUS=stopping");
    EXPECT_EQ(systemd.Receive(MSG_DONTWAIT), "nothing");
  }
}

TEST(ServiceManagerTest, ClearsEnvironmentAndIgnoresForeignWatchdogAndBadSockets) {
  const FakeSystemd systemd(UniqueSocketName('@', "mine"));
  ::setenv("WATCHDOG_USEC", "1000", 1);
  ::setenv("WATCHDOG_PID", "1", 1);  // The watchdog is meant for another process.
  env::AsioExecutor executor;
  {
    ServiceManager manager;
    for (const char* name : {"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"}) EXPECT_EQ(std::getenv(name), nullptr);
    manager.StartWatchdog(executor);
  }
  EXPECT_EQ(systemd.Receive(MSG_DONTWAIT), "nothing");
  ServiceManager unconnected;
  EXPECT_FALSE(unconnected.connected());
  unconnected.NotifyReady();
  const ServiceManager::TimeoutExtender extender(unconnected);
  for (const char* invalid : {"relative", "/no/such/socket", "vsock:2:1234"}) {
    ::setenv("NOTIFY_SOCKET", invalid, 1);
    EXPECT_FALSE(ServiceManager().connected()) << invalid;
  }
}

TEST(ServiceManagerTest, WatchdogIsPingedOnlyWhileTheEventLoopRuns) {
  const FakeSystemd systemd(UniqueSocketName('@', "watchdog"));
  ::setenv("WATCHDOG_USEC", "2000", 1);
  ServiceManager manager;
  env::AsioExecutor executor;
  manager.StartWatchdog(executor);
  EXPECT_EQ(systemd.Receive(), "WATCHDOG=1");
  EXPECT_EQ(systemd.Receive(MSG_DONTWAIT), "nothing");
  executor.After(20 * kMillisecond, [&] { executor.Stop(); });
  executor.Run();
  EXPECT_EQ(systemd.Receive(), "WATCHDOG=1");
}

TEST(ServiceManagerTest, TimeoutExtenderRequestsMoreTime) {
  const FakeSystemd systemd(UniqueSocketName('@', "work"));
  const ServiceManager manager;
  const ServiceManager::TimeoutExtender extender(manager);
  EXPECT_EQ(systemd.Receive(), "EXTEND_TIMEOUT_USEC=30000000");
}

TEST(ServiceManagerTest, FullSocketDoesNotBlockAndReadyIsResent) {
  const FakeSystemd systemd(UniqueSocketName('@', "deaf"));
  ServiceManager manager;
  for (int i = 0; i < 10'000; ++i) manager.NotifyStatus(std::to_string(i));
  manager.NotifyReady();
  while (systemd.Receive(MSG_DONTWAIT) != "nothing") {
  }
  manager.NotifyStatus("waits");
  EXPECT_EQ(systemd.Receive(), "READY=1\nSTATUS=waits") << "told again, since it was not heard";
}

}  // namespace
}  // namespace quorate::server
