// SpaceDraft: what one try of an interactive transaction has read in one space, and wants to write there.
//
// Used by transact.cc. Plain values, no thread rule. Invariant: a put is newer than every deleted range that it lies
// in.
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
  // Notes what the store has of `keys`, and gives that as the writes would leave it.
  Found Read(const Keys& keys, Found stored, const CommittedInSpace& from);
  void Write(const Put& put) { puts_.insert_or_assign(put.key, put); }
  void Erase(const Keys& keys);
  void AddFence(FencingToken token) { fences_.push_back(std::move(token)); }

  bool has_read() const { return !read_set_.empty(); }
  bool writes() const { return !puts_.empty() || !erased_.empty(); }
  SpacePart ToValidationPart(const std::string& space) const;  // that all is as it was read
  SpacePart ToCommitPart(const std::string& space) const;      // with the writes

 private:
  void AddDeletes(Keys rest, Txn* txn) const;

  // By first and end. Of one key its last change, or 0; of a range the revision at which it was read.
  std::map<std::pair<std::string, std::string>, std::int64_t> read_set_;
  std::uint64_t space_id_ = 0;
  std::map<std::string, Put> puts_;
  std::vector<Keys> erased_;
  std::vector<FencingToken> fences_;
};

}  // namespace quorate::client
