#include "node/process/service_manager.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <utility>

#include "base/log.h"
#include "base/quantities.h"

namespace quorate::server {
namespace {

constexpr auto kExtendInterval = std::chrono::seconds(5);
constexpr std::string_view kExtendTimeoutMessage = "EXTEND_TIMEOUT_USEC=30000000";

// Returns the value of the variable, and removes the variable from the environment.
std::string ConsumeEnvVariable(const char* name) {
  const char* const value = std::getenv(name);
  std::string result = value == nullptr ? "" : value;
  ::unsetenv(name);
  return result;
}

// Returns a connected socket, or -1 on failure. A name that starts with '@' is an abstract socket; see unix(7).
int Connect(const std::string& name) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if ((name[0] != '/' && name[0] != '@') || name.size() >= sizeof address.sun_path) return -1;
  std::memcpy(address.sun_path, name.data(), name.size());
  if (name[0] == '@') address.sun_path[0] = '\0';
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size() + (name[0] == '/' ? 1 : 0));
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd >= 0 && ::connect(fd, reinterpret_cast<const sockaddr*>(&address), size) == 0) return fd;
  if (fd >= 0) ::close(fd);
  return -1;
}

}  // namespace

ServiceManager::ServiceManager() {
  const std::string name = ConsumeEnvVariable("NOTIFY_SOCKET");
  const std::optional<std::uint64_t> watchdog_us = ParseInteger<std::uint64_t>(ConsumeEnvVariable("WATCHDOG_USEC"));
  const std::string watchdog_pid = ConsumeEnvVariable("WATCHDOG_PID");
  if (name.empty()) return;
  socket_ = Connect(name);
  if (!connected()) LogWarn("cannot connect to the socket in NOTIFY_SOCKET: " + name);
  if (watchdog_pid.empty() || watchdog_pid == std::to_string(::getpid())) watchdog_ns_ = watchdog_us.value_or(0) * 1000;
}

ServiceManager::~ServiceManager() {
  if (connected()) ::close(socket_);
}

bool ServiceManager::Send(std::string_view lines) const {
  return !connected() || ::send(socket_, lines.data(), lines.size(), MSG_NOSIGNAL | MSG_DONTWAIT) >= 0;
}

void ServiceManager::NotifyStatus(const std::string& status) {
  if (!connected() || stopping_ || (status == status_ && !ready_pending_)) return;
  std::string line = status;
  std::replace(line.begin(), line.end(), '\n', ' ');
  if (!Send((ready_pending_ ? "READY=1\nSTATUS=" : "STATUS=") + line)) return;
  status_ = status;
  ready_pending_ = false;
}

void ServiceManager::NotifyReady() {
  ready_pending_ = true;
  NotifyStatus(status_);
}

void ServiceManager::NotifyStopping() {
  stopping_ = true;
  Send("STOPPING=1\nSTATUS=stopping");
}

void ServiceManager::StartWatchdog(env::Executor& executor) {
  if (!connected() || watchdog_ns_ == 0) return;
  Send("WATCHDOG=1");
  executor.After(watchdog_ns_ / 2, [this, &executor] { StartWatchdog(executor); });
}

ServiceManager::TimeoutExtender::TimeoutExtender(const ServiceManager& manager) {
  if (manager.connected()) thread_ = std::thread([this, &manager] { Run(manager); });
}

ServiceManager::TimeoutExtender::~TimeoutExtender() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  stop_signal_.notify_one();
  thread_.join();
}

void ServiceManager::TimeoutExtender::Run(const ServiceManager& manager) {
  std::unique_lock lock(mutex_);
  do manager.Send(kExtendTimeoutMessage);
  while (!stop_signal_.wait_for(lock, kExtendInterval, [this] { return stopped_; }));
}

}  // namespace quorate::server
