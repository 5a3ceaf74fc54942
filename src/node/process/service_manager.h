// ServiceManager reports the server's state to its supervisor, usually systemd: readiness, a status line, watchdog
// pings and shutdown. It implements sd_notify(3), which sends NAME=VALUE lines in a datagram to the socket that
// NOTIFY_SOCKET names. Without that variable it does nothing.
//
// The constructor removes its variables from the environment, so that child processes cannot report on behalf of the
// server. It must therefore run before any other thread starts. Use the object on the main thread only.
//
// Sending never blocks. If the supervisor's socket is full, the status and the readiness are sent by the next call to
// NotifyStatus().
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
  ServiceManager();
  ~ServiceManager();
  ServiceManager(const ServiceManager&) = delete;
  ServiceManager& operator=(const ServiceManager&) = delete;

  bool connected() const { return socket_ >= 0; }
  void NotifyStatus(const std::string& status);  // Sends `status` unless it equals the last one sent.
  void NotifyReady();                            // Also repeats the last status.
  void NotifyStopping();                         // Later status updates are ignored.
  // Pings the watchdog at half of the WATCHDOG_USEC interval for as long as `executor` runs.
  void StartWatchdog(env::Executor& executor);

  // While a TimeoutExtender exists, its own thread keeps extending the supervisor's timeout. A startup or shutdown with
  // a lot of data to read or write may take longer than the supervisor would otherwise wait. systemd extends the
  // watchdog's deadline too, which matters when the node starts again inside the process.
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

  int socket_ = -1;
  std::uint64_t watchdog_ns_ = 0;
  std::string status_;  // The last status that was sent successfully.
  bool ready_pending_ = false;
  bool stopping_ = false;
};

}  // namespace quorate::server
