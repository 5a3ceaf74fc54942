#include "server/history/journal_thread.h"

#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "coord/errors.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"

namespace quorate::server {

// Everything that the thread uses, because the thread may outlive the node.
struct JournalThread::Shared {
  Shared(journal::Options options, std::unique_ptr<env::Disk> own_disk, env::Executor& executor)
      : disk(std::move(own_disk)), journal(std::move(options), *disk, clock), main_thread(executor) {}

  void Run() {
    constexpr std::chrono::milliseconds kFlushInterval(200);
    std::unique_lock lock(mutex);
    while (!stopping) {
      if (reads.empty()) {
        lock.unlock();
        journal.Flush();
        lock.lock();
        changed.wait_for(lock, kFlushInterval, [this] { return stopping || !reads.empty(); });
        continue;
      }
      const journal::Query query = reads.front().first;
      lock.unlock();
      journal::Page page = journal.Read(query);
      lock.lock();
      if (stopping) break;
      main_thread.Post(
          [done = std::move(reads.front().second), page = std::move(page)]() mutable { done(std::move(page)); });
      reads.pop_front();
    }
    lock.unlock();
    journal.Flush(/*is_final=*/true);
    lock.lock();
    stopped = true;
    changed.notify_all();
  }

  env::PosixClock clock;
  const std::unique_ptr<env::Disk> disk;
  journal::Journal journal;
  std::mutex mutex;  // Guards the members below.
  std::condition_variable changed;
  env::Executor& main_thread;  // Invalid once `stopping` is set.
  std::deque<std::pair<journal::Query, std::function<void(Result<journal::Page>)>>> reads;
  bool stopping = false, stopped = false;
};

Result<std::unique_ptr<JournalThread>> JournalThread::Start(const std::string& data_dir, journal::Options options,
                                                            env::Executor& main_thread) {
  ASSIGN_OR_RETURN(std::unique_ptr<env::PosixDisk> disk, env::PosixDisk::Open(data_dir, main_thread));
  return std::unique_ptr<JournalThread>(
      new JournalThread(std::make_shared<Shared>(std::move(options), std::move(disk), main_thread)));
}

JournalThread::JournalThread(std::shared_ptr<Shared> shared)
    : shared_(std::move(shared)), thread_(&Shared::Run, shared_) {}

JournalThread::~JournalThread() {
  constexpr std::chrono::seconds kStopTimeout(2);
  std::unique_lock lock(shared_->mutex);
  shared_->stopping = true;
  shared_->changed.notify_all();
  if (shared_->changed.wait_for(lock, kStopTimeout, [this] { return shared_->stopped; })) {
    thread_.join();
  } else {
    thread_.detach();
  }
}

std::shared_ptr<coord::ChangeObserver> JournalThread::Observe(GroupId group, const std::string& space) {
  return shared_->journal.Observe(group, space);
}

void JournalThread::Read(const journal::Query& query, std::function<void(Result<journal::Page>)> done) {
  constexpr std::size_t kQueuedReadsMax = 32;
  const std::lock_guard lock(shared_->mutex);
  if (shared_->reads.size() == kQueuedReadsMax) {
    shared_->main_thread.Post([done = std::move(done)] { done(coord::errors::TooManyRequests()); });
    return;
  }
  shared_->reads.emplace_back(query, std::move(done));
  shared_->changed.notify_all();
}

void JournalThread::Poll(std::uint64_t now_ns) {
  constexpr std::uint64_t kProblemLastsNs = 5 * kMinute;
  const std::uint64_t dropped_before = stats_.dropped_lines;
  stats_ = shared_->journal.stats();
  if (stats_.dropped_lines == dropped_before) {
    if (now_ns >= problem_ends_ns_) problem_.clear();
    return;
  }
  const bool is_new = problem_.empty();
  problem_ = stats_.error.empty() ? "its disk is too slow" : stats_.error;
  problem_ends_ns_ = now_ns + kProblemLastsNs;
  if (is_new) LogWarn("the change journal drops records, and will have a gap: " + problem_);
}

}  // namespace quorate::server
