#include "cli/data/locks/partition_jobs.h"

#include <string>
#include <utility>

namespace quorate::cli {
namespace {

constexpr auto kPartitionRestartPause = std::chrono::seconds(1);
constexpr auto kPartitionReleasePause = std::chrono::seconds(1);
// A longer burst could fill the socket to the runner, and delay the next extension of its deadline.
constexpr int kPartitionStartsPerTurnMax = 128;

}  // namespace

void PartitionJobs::OnChanges(client::PartitionChanges changes) {
  const std::lock_guard lock(mutex_);
  changes_.push_back(std::move(changes));
}

void PartitionJobs::Update(quorate::Client& client) {
  std::vector<client::PartitionChanges> received;
  {
    const std::lock_guard lock(mutex_);
    received.swap(changes_);
  }
  for (const client::PartitionChanges& changes : received) Apply(changes);
  for (const Supervisor::JobEnd& end : supervisor_.TakeEnds()) OnJobEnd(end);
  ReleaseStoppedPartitions(client);
}

void PartitionJobs::Apply(const client::PartitionChanges& changes) {
  worker_ = changes.worker;
  for (const client::GrantedPartition& granted : changes.granted) {
    partitions_.emplace(granted.token, Partition{.number = granted.number});
    due_.push_back(granted.token);
  }
  if (changes.stop_from == 0) return;

  supervisor_.StopFrom(changes.stop_from);
  for (auto it = partitions_.lower_bound(changes.stop_from); it != partitions_.end();) {
    if (it->second.state == Partition::State::kIdle) {
      stopped_.push_back(it->first);
      it = partitions_.erase(it);
    } else {
      it->second.state = Partition::State::kStopping;
      ++it;
    }
  }
}

void PartitionJobs::OnJobEnd(const Supervisor::JobEnd& end) {
  --running_count_;
  Partition& partition = partitions_.at(end.token);
  if (partition.state == Partition::State::kStopping) {
    stopped_.push_back(end.token);
    partitions_.erase(end.token);
    return;
  }

  partition.state = Partition::State::kIdle;
  if (!starts_jobs_) return;
  paused_.emplace_back(Clock::now() + kPartitionRestartPause, end.token);
  if (end.status.value_or(0) != 0) {
    report_("the command for partition " + std::to_string(partition.number) + " of " + lock_ + " failed with status " +
            std::to_string(*end.status) + ", and is started again");
  }
}

void PartitionJobs::StartDueJobs() {
  if (!starts_jobs_) return;
  for (; !paused_.empty() && paused_.front().first <= Clock::now(); paused_.pop_front())
    due_.push_back(paused_.front().second);

  for (int started = 0; started < kPartitionStartsPerTurnMax && !due_.empty(); due_.pop_front()) {
    const auto partition = partitions_.find(due_.front());
    if (partition == partitions_.end()) continue;
    supervisor_.Start(partition->first, partition->second.number);
    partition->second.state = Partition::State::kRunning;
    ++running_count_;
    ++started;
  }
}

void PartitionJobs::ReleaseStoppedPartitions(quorate::Client& client) {
  if (release_.valid()) {
    if (release_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return;
    if (const Reply<Done> released = release_.get(); released.ok()) {
      releasing_.clear();
    } else {
      report_("could not give back partitions of " + lock_ + " yet: " + released.error().text);
      retry_release_at_ = Clock::now() + kPartitionReleasePause;
    }
  }

  if (releasing_.empty()) releasing_.swap(stopped_);
  if (releasing_.empty() || Clock::now() < retry_release_at_) return;
  release_ = client.Async(client::ReleasePartitions{lock_, worker_, releasing_});
}

}  // namespace quorate::cli
