// JournalThread runs the node's Journal on a thread of its own, so that a slow disk delays nothing else. Call its
// methods on the main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "base/result.h"
#include "env/executor.h"
#include "journal/journal.h"

namespace quorate::server {

class JournalThread {
 public:
  static Result<std::unique_ptr<JournalThread>> Start(const std::string& data_dir, journal::Options options,
                                                      env::Executor& main_thread);
  JournalThread(const JournalThread&) = delete;
  JournalThread& operator=(const JournalThread&) = delete;
  ~JournalThread();  // Writes the last lines. If the disk hangs, it leaves the thread behind.

  std::shared_ptr<coord::ChangeObserver> Observe(GroupId group, const std::string& space);
  // Calls `done` on the main thread, or never if the disk hangs.
  void Read(const journal::Query& query, std::function<void(Result<journal::Page>)> done);
  void Poll(std::uint64_t now_ns);  // Updates stats() and problem(), and logs a new problem.

  const journal::Stats& stats() const { return stats_; }
  const std::string& problem() const { return problem_; }  // Why lines were dropped in the last few minutes.

 private:
  struct Shared;
  explicit JournalThread(std::shared_ptr<Shared> shared);

  const std::shared_ptr<Shared> shared_;
  std::thread thread_;
  journal::Stats stats_;
  std::string problem_;
  std::uint64_t problem_ends_ns_ = 0;
};

}  // namespace quorate::server
