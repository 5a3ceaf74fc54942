// ServiceManager: what the server tells the program that started it and keeps it running, systemd as a rule: that it is
// ready, what it does or waits for, that it is still at work, and that it stops. The protocol is that of sd_notify(3):
// lines of NAME=VALUE in a datagram to the socket that NOTIFY_SOCKET names.
//
// Made by Node before it has threads, since it changes the environment: what this process starts is not to speak in its
// name. Without NOTIFY_SOCKET it does nothing. Thread rule: Node's thread; AtWork has one of its own. Invariant: a
// manager that does not read holds nobody up: what it has missed is told when there is more to say, or the same again.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

#include "env/executor.h"

namespace quorate::server {

class ServiceManager {
 public:
  ServiceManager();  // from the environment
  ~ServiceManager();
  ServiceManager(const ServiceManager&) = delete;
  ServiceManager& operator=(const ServiceManager&) = delete;

  bool connected() const { return socket_ >= 0; }
  void NotifyStatus(const std::string& status);  // told when it is another than the last
  void NotifyReady();                            // with the last status
  void NotifyStopping();                         // the last status
  // From then on, as often as the manager wants to hear it, while `executor` turns.
  void StartWatchdog(env::Executor& executor);

  // Asks for more time as long as it exists: a start that reads, and an end that writes much, may take longer than the
  // manager would wait.
  class TimeoutExtender {
   public:
    explicit TimeoutExtender(const ServiceManager& manager);
    ~TimeoutExtender();
    TimeoutExtender(const TimeoutExtender&) = delete;
    TimeoutExtender& operator=(const TimeoutExtender&) = delete;

   private:
    void Run(const ServiceManager& manager);

    std::mutex mutex_;
    std::condition_variable stop_signal_;
    bool stopped_ = false;
    std::thread thread_;
  };

 private:
  bool Send(std::string_view lines) const;

  int socket_ = -1;  // connected
  std::uint64_t watchdog_ns_ = 0;
  std::string status_;  // the last that was told
  bool ready_pending_ = false;
  bool stopping_ = false;
};

}  // namespace quorate::server
