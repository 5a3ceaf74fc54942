// SpaceDraft holds the read set and the buffered writes of one Transact attempt in one space. Not thread-safe.
//
// Invariant: a buffered put is newer than every buffered delete that covers its key.
#pragma once

#include <quorate/across.h>

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace quorate::client {

class SpaceDraft {
 public:
  // Adds `keys` to the read set, and returns `stored` with the buffered writes applied.
  Found Read(const Keys& keys, Found stored, const CommittedInSpace& from);
  void Write(const Put& put) { puts_.insert_or_assign(put.key, put); }
  void Erase(const Keys& keys);
  void AddFence(FencingToken token) { fences_.push_back(std::move(token)); }

  bool has_read() const { return !read_set_.empty(); }
  bool writes() const { return !puts_.empty() || !erased_.empty(); }
  SpacePart ToValidationPart(const std::string& space) const;  // Checks that the read set is unchanged.
  SpacePart ToCommitPart(const std::string& space) const;      // Also includes the writes and fences.

 private:
  void AddDeletes(Keys rest, Txn* txn) const;

  // Indexed by (first, end). The value is the mod revision for a single key, or zero if the key was missing. For a
  // range, it is the revision of the read.
  std::map<std::pair<std::string, std::string>, std::int64_t> read_set_;
  std::uint64_t space_id_ = 0;
  std::map<std::string, Put> puts_;
  std::vector<Keys> erased_;
  std::vector<FencingToken> fences_;
};

}  // namespace quorate::client
