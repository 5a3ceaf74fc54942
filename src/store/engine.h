// Engine: the ordered byte store under the keyspace, off the request path. engine_rocksdb/ keeps it on the disk,
// engine_memory/ models that for the simulator and for tests.
//
// Called by store/, and by coord/ for opening, snapshots and figures; made by who wires a member together, and by
// tests. Every replicated byte lives in a table; structures in memory above are rebuilt views of these.
//
// Thread rule: the owner's thread, which is the executor's. `build` and `work` run wherever the engine likes, also on
// other threads; completions run on the executor, never from inside the call (but for Apart). The methods of a view are
// for any thread and may block.
//
// Invariants:
//  1. A batch is in the tables whole or not at all, together with its applied index, also after a crash.
//  2. flushed() is the applied index of the last batch that a crash would leave. `done` comes after it is durable.
//  3. A view holds every batch whose `done` ran before it was pinned, and each batch whole or not at all.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time_histogram.h"
#include "env/executor.h"

namespace quorate::store {

// The registry. Numbers are on disk: never reused. The two big tables come last, so that the small ones lie together
// and a batch touches three narrow ranges of the engine.
enum class Table : std::uint8_t {
  kLocal = 0,        // this member's own bookkeeping; in no state hash
  kMeta = 1,         // compact revisions, feature level, whether there are users
  kZnode = 3,        // znodes, their ACLs and sessions: coord/znode/rows.h
  kConsul = 4,       // all that Consul's port keeps: coord/consul/
  kSession = 5,      // id of a lease or session -> kind, ttl, deadline
  kSessionKey = 6,   // that id, key of etcd's model -> nothing
  kLock = 7,         // tickets, guards, incidents: coord/lock/rows.h
  kIntent = 8,       // votes of transactions across spaces: coord/txn/
  kDedup = 9,        // their outcomes, by the client's id
  kMembership = 10,  // replica id -> name, URLs; a removed member's stays
  kTime = 11,        // cluster time, who leads
  kAlarm = 12,       // replica id, alarm type -> nothing
  kUser = 13,        // name -> password hash, roles
  kRole = 14,        // name -> permissions
  kToken = 15,       // log index -> user, digest of the secret, deadline
  kSpace = 16,       // the fleet's spaces and nodes; in a space, its charter: coord/space/
  kDead = 31,        // this member's lists of the rows of kKv and kValue that no longer count: store/dead_lists.h
  kKv = 32,          // revision and sub-revision -> record, without its value when that is large
  kValue = 33,       // revision and sub-revision -> the large value
};

// Whether the table's rows are the same on all members, and in snapshots. There is no default, so that the compiler
// asks whoever adds a table.
constexpr bool IsReplicated(Table table) {
  switch (table) {
    case Table::kLocal:
    case Table::kDead:
      return false;
    case Table::kMeta:
    case Table::kZnode:
    case Table::kConsul:
    case Table::kSession:
    case Table::kSessionKey:
    case Table::kLock:
    case Table::kIntent:
    case Table::kDedup:
    case Table::kMembership:
    case Table::kTime:
    case Table::kAlarm:
    case Table::kUser:
    case Table::kRole:
    case Table::kToken:
    case Table::kSpace:
    case Table::kKv:
    case Table::kValue:
      return true;
  }
  return false;  // this build knows no such table
}

// Every table that is replicated, ascending: what a snapshot holds, in its order. The state hash covers them all but
// kValue.
inline constexpr auto kReplicatedTables = [] {
  constexpr auto each = [](auto&& visit) {
    for (int number = 0; number <= std::numeric_limits<std::uint8_t>::max(); ++number) {
      if (const auto table = static_cast<Table>(number); IsReplicated(table)) visit(table);
    }
  };
  constexpr std::size_t count = [each] {
    std::size_t tables = 0;
    each([&tables](Table) { ++tables; });
    return tables;
  }();
  std::array<Table, count> all{};
  each([&all, next = std::size_t{0}](Table table) mutable { all.at(next++) = table; });
  return all;
}();

// The history is divided into regions of this many revisions (store/dead_lists.h). An engine should keep each large
// region in files of its own. The number is part of the disk format.
inline constexpr Revision kRegionRevisions = 1 << 16;

struct TableWrite {
  Table table = Table::kLocal;
  std::string key;
  std::optional<Bytes> value;  // empty = delete
};
struct TableRange {
  Table table = Table::kLocal;
  std::string begin, end;  // [begin, end)
};

using RowVisitor = std::function<void(Table table, std::string_view key, const Bytes* value)>;  // null = delete

struct EngineBatch {
  LogIndex applied;                // what the tables cover once this batch is in; never goes back
  std::vector<TableWrite> writes;  // ascending by (table, key), each once
  std::vector<TableRange>
      erased;  // removed first; ascending, apart from each other; none holds a key that gets a value
  // Writes that follow `writes`, made as they are visited, so that the many rows of a batch are not in memory twice.
  std::function<void(const RowVisitor& visit)> more = nullptr;
  std::uint64_t bytes = 0;     // about how large it is
  bool frees_history = false;  // It deletes so much of some files of kKv and kValue that they are worth rewriting now.

  std::vector<TableWrite> TakeAll() && {
    if (more) {
      more([this](Table table, std::string_view key, const Bytes* value) {
        writes.push_back({table, std::string(key), value != nullptr ? std::optional<Bytes>(*value) : std::nullopt});
      });
    }
    return std::move(writes);
  }
};

// The tables as of one moment.
class EngineView {
 public:
  virtual ~EngineView() = default;
  virtual Result<std::optional<Bytes>> Get(Table table, std::string_view key) const = 0;
  // One answer per key, in the order of `keys`.
  virtual Result<std::vector<std::optional<Bytes>>> MultiGet(Table table,
                                                             const std::vector<std::string>& keys) const = 0;
  // Calls `visit` for every pair with begin <= key < end (end empty = to the table's end), ascending, until it returns
  // false.
  virtual Status Scan(Table table, std::string_view begin, std::string_view end,
                      const std::function<bool(std::string_view key, std::string_view value)>& visit) const = 0;
};

// disk_bytes is the group's share; engines of one Store may have the rest in common.
struct EngineStats {
  std::uint64_t disk_bytes = 0;                // of live files
  std::uint64_t memory_bytes = 0;              // what the engine itself holds in memory
  std::uint64_t read_bytes = 0;                // from the disk, since the start
  std::uint64_t written_bytes = 0;             // to the disk, since the start, compactions included
  std::uint64_t reads = 0;                     // pieces of work done by the pool
  std::uint64_t writes = 0;                    // batches made durable
  std::uint64_t failures = 0;                  // reads and writes that failed
  TimeHistogram write_times{kDiskTimeBounds};  // of the batches made durable, from their first row on
};

// A whole new state, written beside the present one. Destroyed before Finish was done, it leaves nothing.
class EngineInstall {
 public:
  virtual ~EngineInstall() = default;
  // Ascending by (table, key) over all calls. One call at a time. A failure may be reported only by a later call.
  virtual void Add(std::vector<TableWrite> rows, std::function<void(Status)> done) = 0;
  // Durable and in the place of the old state, in one step. `rows` are further small ones.
  virtual void Finish(std::vector<TableWrite> rows, std::function<void(Status)> done) = 0;
};

class Engine {
 public:
  using Work = std::function<Status(const EngineView& view)>;

  virtual ~Engine() = default;
  virtual env::Executor& executor() = 0;
  // `build` makes the batch, off the owner's thread; what it captures must not change until `done`. One at a time. A
  // failure leaves nothing of the batch; the owner may try again.
  virtual void Write(std::function<EngineBatch()> build, std::function<void(Status)> done) = 0;
  // Runs `work` on `view` in the pool, or on one pinned when the work begins if `view` is null.
  virtual void Read(std::shared_ptr<const EngineView> view, Work work, std::function<void(Status)> done) = 0;
  // Runs `work`, which may take seconds and reads nothing but the engine's views, in the pool. engine_memory runs both
  // from inside the call: a state is opened in no time there.
  virtual void Apart(std::function<Status()> work, std::function<void(Status)> done) = 0;
  virtual std::shared_ptr<const EngineView> Pin() = 0;
  virtual LogIndex flushed() const = 0;
  // Of a state that covers the log up to `last`. REQUIRES that nothing is written meanwhile, but through the install.
  virtual std::unique_ptr<EngineInstall> BeginInstall(LogIndex last) = 0;
  virtual EngineStats stats() const = 0;
  // Starts to free the disk space of all rows that are deleted by now. Otherwise the engine chooses its own time.
  virtual void ReclaimSpace() {}
  virtual bool is_reclaiming_space() const { return false; }
  // Expires with the engine: for who may outlive it.
  std::weak_ptr<const bool> life() const { return life_; }

 private:
  std::shared_ptr<const bool> life_ = std::make_shared<const bool>(true);
};

// The engines of a node, one for each group. It outlives them. An engine may be destroyed at any moment: none of its
// completions runs afterwards, and its views may fail.
class Store {
 public:
  virtual ~Store() = default;
  // Writes nothing. `log_begins`: the group's entries from there on can be had again. REQUIRES that the group has no
  // engine, and is not being dropped.
  virtual Result<std::unique_ptr<Engine>> Open(GroupId group, LogIndex log_begins) = 0;
  // The same for an owner with another executor than the store's, which outlives the engine.
  virtual Result<std::unique_ptr<Engine>> OpenOn(env::Executor& executor, GroupId group, LogIndex log_begins) = 0;
  // Removes all its rows, durably when `done` says ok; else it is to be tried again. REQUIRES that it has no engine.
  virtual void Drop(GroupId group, std::function<void(Status)> done) = 0;
  virtual std::vector<GroupId> groups() const = 0;  // that have rows, ascending
};

}  // namespace quorate::store
