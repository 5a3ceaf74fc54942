// HashWalk: the hash of one keyspace as compaction leaves it, in pieces: rows are read in the pool, and judged against
// the index on the owner's thread.
//
// Used by ModelKeyspace. Thread rule: the owner's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "store/image_reader.h"
#include "store/keyspace.h"
#include "store/timeline_state.h"

namespace quorate::store {

class HashWalk : public std::enable_shared_from_this<HashWalk> {
 public:
  using Done = std::function<void(Result<std::optional<Keyspace::HashResult>>)>;

  HashWalk(const KeyspaceState& parts, Revision at, Done done)
      : parts_(parts), timeline_(parts.timeline), at_(at), done_(std::move(done)) {}

  void Start();
  // The same at once.
  static Result<std::uint32_t> Blocking(const KeyspaceState& parts, Revision at);

 private:
  using Rows = std::vector<std::pair<std::string, std::string>>;
  struct Cursor {
    std::string next;
    std::uint64_t records = 0;  // Read so far.
  };

  static Status ReadChunk(ImageReader& reader, std::size_t most, Cursor* cursor, Rows* rows);
  static void Count(const KeyspaceState& parts, Revision compacted, Revision at, const Rows& rows, std::uint32_t* crc);
  void ReadNext();
  void OnRows(const Rows& rows);

  const KeyspaceState& parts_;
  TimelineState& timeline_;
  const Revision at_;
  Done done_;
  Revision compacted_ = 0;
  std::shared_ptr<ImageReader> reader_;
  std::shared_ptr<Cursor> cursor_;
  std::uint32_t crc_ = 0;
};

}  // namespace quorate::store
