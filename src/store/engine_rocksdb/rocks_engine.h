// RocksStore: the Store on a disk: the rows of all groups in one RocksDB. RocksEngine is one group's part of it.
//
// Made by server/ and by tests. Thread rule: as Engine's; all engines share a pool for reading and one thread for
// writing. Elsewhere RocksDB is called for opening, for Pin, and by who reads a view at once.
//
// How things lie (docs/dev/disk-format.md): key = group, incarnation (8 bytes each, big-endian), table (1 byte),
// the table's own key. One column family, no log of RocksDB's own, and nothing ever goes through its memtable: a batch
// is written as sorted files, which are synced and taken in by one atomic edit of RocksDB's manifest. The files of a
// batch are narrow (file_boundaries.h), so that the records and values of a new batch lie beyond all older ones and go
// straight to the bottom level. Only SmallFileMerger and the compaction of revisions rewrite them there.
//
// Invariants: as Engine's. The pointer row of a group names its incarnation in use; rows of others are nobody's and go.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/ids.h"
#include "base/limits/capacity.h"
#include "store/engine.h"

namespace rocksdb {
class Env;
}

namespace quorate::store {

struct RocksOptions {
  std::string directory;                 // made if it does not exist
  GroupId group{1};                      // by which, with log_begins, a state before the last batch is judged
  std::uint64_t cache_bytes = 16 << 20;  // blocks, indexes and filters
  int open_files_max = 512;
  std::size_t read_threads = 4;
  std::uint64_t compaction_bytes_per_second = 64 << 20;
  std::uint64_t file_bytes = 32 << 20;         // The size of the files that compaction writes.
  std::uint64_t manifest_bytes = 64 << 20;     // Above this size, RocksDB starts a new manifest. Open reads all of it.
  rocksdb::Env* env = nullptr;                 // null = RocksDB's own; outlives the engine
  LogIndex log_begins{1};                      // entries from here on can be had again
  std::uint64_t patience_ns = 60'000'000'000;  // with a disk that fails, but is not full
  // A file of it is damaged; says which. Called on the executor. Of this and on_failure one is called, once.
  std::function<void(const Status&)> on_damage;
  // Nothing is damaged, but the disk fails for longer than `patience_ns`.
  std::function<void(const Status&)> on_failure;
  // If set, deleted rows are removed early when space is tight (space_reclaimer.h). Called on the store's threads.
  std::function<VolumeSpace()> measure_volume;
};

class RocksStore : public Store {
 public:
  // Blocks. DATA_LOSS: it is damaged, the directory is to be moved aside. After anything else it is as it was.
  static Result<std::unique_ptr<RocksStore>> Open(RocksOptions options, env::Executor& executor);
  using Store::Open;
  // Nothing reaches the disk until there is room again. From any thread.
  virtual bool out_of_room() const = 0;
  virtual EngineStats stats() const = 0;  // of all groups
};

class RocksEngine : public Engine {
 public:
  // That of options.group, with a store of its own: for who needs no other. As RocksStore::Open.
  static Result<std::unique_ptr<RocksEngine>> Open(RocksOptions options, env::Executor& executor);
  virtual bool out_of_room() const = 0;
};

}  // namespace quorate::store
