// Write holds the records that the log puts on disk with one sync. Records are encoded when they are submitted, so
// that their places are known. The log's thread puts their bytes together.
//
// Only log.cc uses it, on the log's executor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <variant>
#include <vector>

#include "base/codec.h"
#include "wal/format.h"
#include "wal/log.h"
#include "wal/record_buffer.h"

namespace quorate::wal {

using LoadDone = std::function<void(std::vector<consensus::Entry>)>;

struct Write {
  struct Gone {};
  struct Member {
    GroupId group;
    std::variant<consensus::WriteBatch, Release, Begins, Gone> what;
    std::uint32_t offset = 0;  // of its record in `buffer`
    std::function<void()> done;
    std::uint64_t life = 0;  // of the group, in which alone `done` is called; 0 = in any
  };
  struct Moved {  // an entry that `head` has a copy of
    GroupId group;
    LogIndex index;
    std::uint64_t bytes = 0;
    std::uint32_t offset = 0;  // of its record in `head`
  };
  struct Load {
    GroupId group;
    consensus::LoadLog wanted;
    LoadDone done;
    std::uint64_t life = 0;
  };
  Writer head;  // goes before the members: entries rewritten forward
  RecordBuffer buffer;
  std::vector<Moved> moved;
  std::vector<Member> members;
  std::vector<Load> loads;                       // to be answered when everything submitted before them is in the index
  std::vector<std::function<void()>> on_synced;  // The callbacks of Log::Sync.
  bool wants_sync = false;

  std::size_t size() const { return kWriteHeaderBytes + head.size() + buffer.size(); }
};

}  // namespace quorate::wal
