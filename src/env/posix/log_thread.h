// LogThread: a thread on which file work blocks, so that no reactor does. PosixDisk has one each for the log,
// for bulk files, for computations and for other background work.
//
// Runs jobs one after another in the order in which they were added; its destructor finishes those that wait. Owned by
// PosixDisk. Thread rule: Add from any thread.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace quorate::env {

class LogThread {
 public:
  LogThread();
  ~LogThread();
  LogThread(const LogThread&) = delete;
  LogThread& operator=(const LogThread&) = delete;

  void Add(std::function<void()> job);
  bool IsEnding();  // Lets a job that adds its own successor stop.

 private:
  void Run();

  std::mutex mutex_;
  std::condition_variable wake_;
  std::vector<std::function<void()>> jobs_;
  bool ending_ = false;
  std::thread thread_;
};

}  // namespace quorate::env
