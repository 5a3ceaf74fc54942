#include "spaces/health/capacity_monitor.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "base/log.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kCapacityTicksPerSecond = 10;
constexpr std::uint64_t kTicksPerCacheIncrease = 50;
constexpr std::uint64_t kTicksPerFlushRound = 10;
constexpr std::uint64_t kLoggedBytesPerMeasurement = 256 << 10;
constexpr std::uint64_t kFlushOverheadBytes = 1 << 20;

// These are percentages of the memory threshold.
constexpr std::uint64_t kGrowCachesBelow = 70;
constexpr std::uint64_t kShrinkCachesAbove = 80;
constexpr std::uint64_t kResumeBelow = 90;

std::string MebibytesText(std::uint64_t bytes) {
  return std::to_string(bytes >> 20) + " MiB";
}

}  // namespace

CapacityMonitor::CapacityMonitor(SpaceContext& context, ReplicaSet& replicas, ResourceBudget& budget)
    : context_(context), replicas_(replicas), budget_(budget) {
  context_.router.AddObserver(this);
  replicas_.AddObserver(this);
  if (options_.measure_volume) volume_ = options_.measure_volume();
  if (!options_.measure_memory) return;

  // A leader may offer a snapshot before the first tick.
  memory_ = options_.measure_memory(options_.memory_limit());
  PublishMemoryLeft();
}

CapacityMonitor::~CapacityMonitor() {
  replicas_.RemoveObserver(this);
  context_.router.RemoveObserver(this);
}

void CapacityMonitor::Tick() {
  if (!options_.measure_memory) return;
  ObserveMemory();
  ObserveDisk();
  MeasureLargestSpace();
  ++ticks_;

  context_.router.SetOwnCapacity(OwnCapacity());
  Publish();
}

// ---- Memory

void CapacityMonitor::ObserveMemory() {
  // The limit of a running container can be changed.
  const std::uint64_t limit = ticks_ % kCapacityTicksPerSecond == 0 ? options_.memory_limit() : memory_.limit_bytes;
  const std::uint64_t threshold = MemoryThresholdBytes(limit);
  const std::uint64_t resident_max = threshold + (limit - threshold) / 2;
  memory_ = options_.measure_memory(limit);
  if (memory_.resident_bytes >= resident_max && ticks_ % kCapacityTicksPerSecond == 0) {
    options_.release_unused_memory();
    memory_ = options_.measure_memory(limit);
  }
  AdjustCaches(threshold);

  // Freed memory may be in pieces that new data cannot use, so the resident memory has a bound of its own.
  const std::uint64_t used_max = lacks_memory_ ? threshold / 100 * kResumeBelow : threshold;
  const bool lacks_memory = memory_.used_bytes >= used_max || memory_.resident_bytes >= resident_max;
  if (std::exchange(lacks_memory_, lacks_memory) != lacks_memory) {
    const std::string use = "it uses " + MebibytesText(memory_.used_bytes) + " of " + MebibytesText(limit);
    if (lacks_memory) {
      LogWarn("this node has no memory left for more data: " + use + ". quorate doctor shows which data that is");
    } else {
      LogInfo("this node has memory for more data again: " + use);
    }
  }

  PublishMemoryLeft();
  if (options_.guards_memory) brake_.Tick(memory_, lacks_memory_);
}

void CapacityMonitor::PublishMemoryLeft() {
  constexpr std::uint64_t kMarginShare = 32;
  const std::uint64_t limit = memory_.limit_bytes;
  const std::uint64_t taken = std::min(limit, memory_.resident_bytes + limit / kMarginShare);
  if (!options_.guards_memory) return;

  *context_.options.host.memory_left_bytes = limit - taken;
  context_.options.host.working_memory->SetFreeBytes(limit - taken);
}

// The caches shrink within a second, and grow slowly.
void CapacityMonitor::AdjustCaches(std::uint64_t threshold_bytes) {
  constexpr std::uint64_t kIncreasePercent = 10;
  std::uint64_t percent = cache_percent_;
  if (memory_.used_bytes > threshold_bytes / 100 * kShrinkCachesAbove) {
    percent = percent * 3 / 4;
  } else if (memory_.used_bytes < threshold_bytes / 100 * kGrowCachesBelow && ticks_ % kTicksPerCacheIncrease == 0) {
    percent = std::min<std::uint64_t>(percent + kIncreasePercent, 100);
  }
  if (std::exchange(cache_percent_, percent) != percent) budget_.ScaleCaches(percent);
}

std::vector<std::pair<std::string, coord::MemoryBreakdown>> CapacityMonitor::MemoryBySpace() const {
  std::vector<std::pair<std::string, coord::MemoryBreakdown>> spaces;
  spaces.emplace_back(coord::kDefaultSpace, context_.system_group.machine().memory());
  for (const auto& [group, replica] : replicas_.all()) {
    if (const coord::Space* row = context_.table().Find(group)) spaces.emplace_back(row->name, replica->memory());
  }
  return spaces;
}

std::vector<CapacityMonitor::Consumer> CapacityMonitor::LargestConsumers(std::size_t count) const {
  std::vector<Consumer> consumers;
  for (const auto& [space, memory] : MemoryBySpace()) {
    consumers.push_back({space, "etcd", memory.key_index_bytes});
    consumers.push_back({space, "zookeeper", memory.znode_bytes});
    consumers.push_back({space, "consul", memory.consul_bytes});
    consumers.push_back({space, "sessions", memory.session_bytes});
    consumers.push_back({space, "watches", memory.watch_bytes});
    consumers.push_back({space, "requests", memory.request_bytes});
  }

  std::ranges::sort(consumers, std::greater(), &Consumer::bytes);
  consumers.resize(std::min(consumers.size(), count));
  std::erase_if(consumers, [](const Consumer& consumer) { return consumer.bytes == 0; });
  return consumers;
}

// ---- Disk space

void CapacityMonitor::ObserveDisk() {
  const std::uint64_t logged = context_.node.log.stats().bytes;
  recently_logged_bytes_ -= recently_logged_bytes_ / kCapacityTicksPerSecond;
  recently_logged_bytes_ += logged - std::exchange(logged_at_tick_, logged);
  const std::uint64_t unmeasured = logged - logged_at_measurement_;
  if (unmeasured >= kLoggedBytesPerMeasurement || ticks_ % kCapacityTicksPerSecond == 0) MeasureVolume(logged);
  if (volume_.size_bytes == 0) return;
  if (ticks_ % kTicksPerFlushRound == 0 && IsDiskTight(volume_, options_.keyspace_bytes())) budget_.SweepDeadRows();

  // A write takes space in the log and in the keyspace. The recent ones are not flushed yet, and more are in flight.
  const std::uint64_t reserve = DiskReserveBytes(volume_, options_.keyspace_bytes());
  const std::uint64_t pending = std::min(2 * unmeasured + recently_logged_bytes_, reserve);
  const std::uint64_t needed = reserve + std::max(pending, lacks_disk_space_ ? reserve / 4 : 0);
  const bool lacks_disk_space = volume_.free_bytes < needed;
  unreserved_disk_bytes_ = volume_.free_bytes - std::min(volume_.free_bytes, 2 * unmeasured);
  if (std::exchange(lacks_disk_space_, lacks_disk_space) != lacks_disk_space) {
    const std::string free_space = MebibytesText(volume_.free_bytes) + " are free";
    if (lacks_disk_space) {
      LogWarn("this node's disk is full, apart from a reserve for deletions and compaction: " + free_space);
    } else {
      LogInfo("this node's disk has space for more data again: " + free_space);
    }
  }
  if (!lacks_disk_space || ticks_ % kTicksPerFlushRound != 0) return;

  // Another program may have taken the reserve. After a failed flush, the node would refuse even new sessions.
  std::uint64_t flush_bytes = kFlushOverheadBytes + context_.system_group.machine().backlog_bytes();
  for (const auto& [group, replica] : replicas_.all()) flush_bytes += replica->backlog_bytes();
  if (flush_bytes <= volume_.free_bytes) budget_.FreeDiskSpace();
}

// The call may hang with the disk, so it runs in the background.
void CapacityMonitor::MeasureVolume(std::uint64_t logged_bytes) {
  if (std::exchange(is_measuring_volume_, true)) return;
  const auto volume = std::make_shared<VolumeSpace>();
  const auto measure = [volume, measure_volume = options_.measure_volume] {
    *volume = measure_volume();
    return Status::Ok();
  };
  context_.node.disk.InBackground(measure, lifetime_.Guard([this, volume, logged_bytes](const Status&) {
    is_measuring_volume_ = false;
    volume_ = *volume;
    logged_at_measurement_ = logged_bytes;
  }));
}

bool CapacityMonitor::HasDiskSpaceFor(std::uint64_t bytes) const {
  if (volume_.size_bytes == 0) return true;
  if (lacks_disk_space_) return bytes < DiskShareBytes();
  return bytes + DiskReserveBytes(volume_, options_.keyspace_bytes()) <= unreserved_disk_bytes_;
}

// ---- The shares of spaces

void CapacityMonitor::MeasureLargestSpace() {
  if (!lacks_memory_ && !lacks_disk_space_) {
    largest_.reset();
    return;
  }
  if (largest_ && ticks_ % kCapacityTicksPerSecond != 0) return;

  const coord::Machine& machine = context_.system_group.machine();
  LargestSpace largest{machine.memory().state_bytes(), machine.size_bytes()};
  for (const auto& [group, replica] : replicas_.all()) {
    largest.memory_bytes = std::max(largest.memory_bytes, replica->memory().state_bytes());
    largest.disk_bytes = std::max(largest.disk_bytes, replica->size_bytes());
  }
  largest_ = largest;
}

// The smaller spaces may use the first half of the memory above the threshold.
std::uint64_t CapacityMonitor::MemoryShareBytes() const {
  const std::uint64_t threshold = MemoryThresholdBytes(memory_.limit_bytes);
  const std::uint64_t margin = (memory_.limit_bytes - threshold) / 2;
  const bool is_critical = memory_.resident_bytes >= memory_.limit_bytes - margin / 4;
  if (!lacks_memory_ || !largest_ || is_critical) return 0;

  const std::uint64_t reserve_begin = threshold + margin;
  return SpaceShareBytes(largest_->memory_bytes, reserve_begin - std::min(reserve_begin, memory_.used_bytes), margin);
}

// The smaller spaces may use the first half of the disk's reserve.
std::uint64_t CapacityMonitor::DiskShareBytes() const {
  if (!lacks_disk_space_ || !largest_) return 0;

  const std::uint64_t margin = DiskReserveBytes(volume_, options_.keyspace_bytes()) / 2;
  return SpaceShareBytes(largest_->disk_bytes, unreserved_disk_bytes_ - std::min(unreserved_disk_bytes_, margin),
                         margin);
}

// ---- Peers and groups

host::NodeCapacity CapacityMonitor::OwnCapacity() const {
  return {.is_reachable = true,
          .lacks_memory = lacks_memory_ && options_.guards_memory,
          .lacks_disk_space = lacks_disk_space_,
          .memory_share_bytes = options_.guards_memory ? MemoryShareBytes() : 0,
          .disk_share_bytes = DiskShareBytes()};
}

void CapacityMonitor::OnReplicaStarted(Replica& replica) {
  replica.host().backend().growth_guard().SetCapacities(capacity_of_);
}

void CapacityMonitor::Publish() {
  const host::PeerTable& peers = context_.peers();
  const auto is_full = [](const auto& row) { return row.second.capacity.is_full(); };
  Capacities capacities;
  if (context_.IsFull(context_.self) || std::ranges::any_of(peers.all(), is_full)) {
    capacities.emplace(context_.self, peers.CapacityOf(context_.self));
    for (const auto& [tag, peer] : peers.all()) capacities.emplace(tag, peers.CapacityOf(tag));
  }
  if (capacities == published_) return;

  published_ = capacities;
  capacity_of_ = nullptr;
  if (!capacities.empty()) {
    capacity_of_ = [capacities = std::move(capacities)](ReplicaId replica) {
      const auto found = capacities.find(replica);
      return found == capacities.end() ? host::NodeCapacity() : found->second;
    };
  }
  const auto tell = [capacity_of = capacity_of_](host::GroupHost& host) {
    host.backend().growth_guard().SetCapacities(capacity_of);
  };
  tell(context_.system_group);
  for (const auto& [group, replica] : replicas_.all()) replica->RunOnHost(tell);
}

}  // namespace quorate::spaces
