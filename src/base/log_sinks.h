// This file has the outputs of the log. Create the sinks for files and the systemd journal before starting other
// threads. Any thread may then write to them.
#pragma once

#include <spdlog/sinks/sink.h>

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <string>

#include "base/log_setup.h"
#include "base/result.h"

namespace quorate {

struct LogOutput {
  spdlog::sink_ptr sink;
  int fd = -1;  // Stays open as long as the sink exists.
};

// Returns a sink that appends each line to the file with a single write. SIGHUP reopens the path.
Result<LogOutput> OpenLogFile(const std::string& path, const LogRotation& rotation);

// Returns a sink that uses the journal's native protocol, which preserves the log level.
Result<LogOutput> OpenJournal(const std::string& socket);

// BackgroundWriter runs the writes of the process's log on a thread of its own.
//
// A write to a log file on a frozen volume, or to a pipe that nobody reads, never returns. A server that logs from its
// main thread would stop there, just when it has to send its clients elsewhere.
//
// Write normally waits for its line, so that the line survives a crash that follows. Once a wait has timed out, no
// caller waits until the thread has caught up. Lines beyond a limit are dropped meanwhile, and counted.
//
// Thread-safe. The thread may be stuck, so it is never joined, and a BackgroundWriter must never be destroyed.
class BackgroundWriter {
 public:
  static constexpr std::size_t kQueuedMax = 4096;

  // The thread calls `on_dropped` with the number of dropped writes when it has caught up.
  explicit BackgroundWriter(std::function<void(std::size_t)> on_dropped);
  ~BackgroundWriter() = delete;

  void Write(std::function<void()> write);
  // Waits until all writes have run. Returns false if that takes longer than `timeout`.
  bool Drain(std::chrono::milliseconds timeout);

 private:
  [[noreturn]] void Run();

  const std::function<void(std::size_t)> on_dropped_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::function<void()>> queue_;  // The first write stays here while it runs.
  std::size_t dropped_ = 0;
  bool behind_ = false;
};

}  // namespace quorate
