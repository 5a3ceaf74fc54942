// PartitionJobs keeps one job of the Supervisor running for each partition of a worker, for `quorate locks run
// --partitions`. The server decides which partitions those are.
//
// OnChanges may be called from any thread. Everything else runs on the main thread.
//
// Invariant: a partition is released only after its job has ended, and its token is then never started again.
#pragma once

#include <quorate/client.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "cli/data/locks/supervisor.h"
#include "client/library/partitions.h"

namespace quorate::cli {

class PartitionJobs {
 public:
  // `report` prints a line for the user.
  PartitionJobs(std::string lock, Supervisor& supervisor, std::function<void(const std::string&)> report)
      : lock_(std::move(lock)), supervisor_(supervisor), report_(std::move(report)) {}

  void OnChanges(client::PartitionChanges changes);  // Takes effect in the next Update.
  // Handles the changes and the jobs that have ended, and releases stopped partitions. Does not wait for the server.
  void Update(quorate::Client& client);
  // Starts jobs for new partitions, and for those whose pause is over. Call it regularly, because it starts only some.
  void StartDueJobs();
  void StartNoMoreJobs() { starts_jobs_ = false; }
  bool has_running_jobs() const { return running_count_ != 0; }

 private:
  using Clock = std::chrono::steady_clock;
  struct Partition {
    enum class State { kIdle, kRunning, kStopping };
    std::uint32_t number = 0;
    State state = State::kIdle;
  };

  void Apply(const client::PartitionChanges& changes);
  void OnJobEnd(const Supervisor::JobEnd& end);
  void ReleaseStoppedPartitions(quorate::Client& client);

  const std::string lock_;
  Supervisor& supervisor_;
  const std::function<void(const std::string&)> report_;

  std::mutex mutex_;  // Guards changes_.
  std::vector<client::PartitionChanges> changes_;

  client::WorkerId worker_;
  std::map<std::int64_t, Partition> partitions_;  // Indexed by token.
  std::size_t running_count_ = 0;
  bool starts_jobs_ = true;
  // The tokens of idle partitions. Both queues may also have tokens that have been released since.
  std::deque<std::int64_t> due_;
  std::deque<std::pair<Clock::time_point, std::int64_t>> paused_;

  std::vector<std::int64_t> stopped_;    // The tokens for the next release.
  std::vector<std::int64_t> releasing_;  // The tokens of the release that is in flight, or that must be repeated.
  std::future<Reply<Done>> release_;
  Clock::time_point retry_release_at_;
};

}  // namespace quorate::cli
