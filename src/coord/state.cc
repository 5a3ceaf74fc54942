#include "coord/state.h"

#include <algorithm>
#include <utility>

#include "coord/consul/store.h"
#include "coord/txn/participant.h"

namespace quorate::coord {
namespace {

// Of memory_bytes; the rest is the index's and the cache's.
constexpr std::uint64_t kBacklogShare = 5;  // a fifth may wait for the disk
constexpr std::uint64_t kRecentShare = 10;  // a tenth is the recent past
constexpr std::uint64_t kBatchShare = 40;
constexpr std::uint64_t kCacheShareMin = 8;

store::WriteBufferOptions BufferOptions(const MachineOptions& options) {
  store::WriteBufferOptions buffer = options.buffer;
  if (options.memory_bytes == 0) return buffer;
  buffer.backlog_bytes = std::min(buffer.backlog_bytes, options.memory_bytes / kBacklogShare);
  buffer.recent_bytes = std::min(buffer.recent_bytes, options.memory_bytes / kRecentShare);
  buffer.batch_bytes = std::min(buffer.batch_bytes, options.memory_bytes / kBatchShare);
  return buffer;
}

}  // namespace

State::State(const MachineOptions& options, std::unique_ptr<store::WriteBuffer> opened_buffer,
             std::unique_ptr<store::Timeline> opened_timeline)
    : buffer(std::move(opened_buffer)),
      timeline(std::move(opened_timeline)),
      tables(*buffer),
      cluster_time(tables),
      sessions(tables, timeline->keyspace(store::Model::kEtcd), options.min_lease_ttl),
      members(tables),
      alarms(tables),
      level(tables),
      history(tables),
      spaces(tables),
      locks(tables, *timeline, sessions, options.locks),
      guards(tables, options.locks),
      incidents(tables, options.locks),
      fencing(locks, guards, incidents, level),
      znodes(tables),
      consul(std::make_shared<consul::Store>(tables)),
      auth(tables),
      access(auth, sessions, fencing),
      participant(std::make_shared<cross_space::Participant>(*this)),
      admission(options.group, spaces.desired_config(), access, alarms, level, sessions, *participant),
      kv(*timeline, sessions, fencing, options.limits_command_reads) {
  if (!sessions.empty()) cluster_time.HoldUntilFirstCommand();
  timeline->AllowDeadRows([this] { return level.now() >= kDeadRowsLevel; });
}

Result<std::unique_ptr<State>> State::Open(const MachineOptions& options, store::Engine& engine) {
  // First of all: what a newer build has written may look damaged to this one.
  const Result<std::optional<Bytes>> level = engine.Pin()->Get(store::Table::kMeta, FeatureLevel::kKey);
  if (!level.ok()) return level.status();
  if (level->has_value()) {
    RETURN_IF_ERROR(FeatureLevel::CheckRecord((*level)->view(), options.feature_level_max));
  }
  auto buffer = std::make_unique<store::WriteBuffer>(engine, BufferOptions(options));
  RETURN_IF_ERROR(buffer->Load());
  store::TimelineOptions timeline_options;
  timeline_options.progress = options.open_progress;
  timeline_options.rows = options.rows;
  Result<std::unique_ptr<store::Timeline>> timeline = store::Timeline::Open(*buffer, std::move(timeline_options));
  if (!timeline.ok()) return timeline.status();
  std::unique_ptr<State> state(new State(options, std::move(buffer), *std::move(timeline)));
  RETURN_IF_ERROR(state->tables.Opened(state->timeline->loaded_hash()));
  if (options.memory_bytes != 0) state->Balance(options.memory_bytes);
  return state;
}

std::uint64_t State::ResidentBytes() const {
  return timeline->keyspace(store::Model::kEtcd).stats().index_bytes + znodes.bytes() + consul->bytes() +
         sessions.memory_bytes();
}

void State::Balance(std::uint64_t memory_bytes) {
  cache_capacity = cache_limit;
  if (memory_bytes != 0) {
    const store::WriteBufferOptions& bounds = buffer->options();
    const std::uint64_t taken = ResidentBytes() + bounds.backlog_bytes + bounds.recent_bytes;
    const std::uint64_t left = memory_bytes > taken ? memory_bytes - taken : 0;
    cache_capacity = std::min(cache_limit, std::max(memory_bytes / kCacheShareMin, left));
  }
  timeline->set_cache_bytes(cache_capacity);
}

}  // namespace quorate::coord
