// PendingWrites lets the reads of a dry run see the writes that the same branch has made before them.
//
// It indexes the writes by key, so a read costs time only for the writes in its range. It REQUIRES that no key is put
// twice, which CheckTxn ensures. The class is deterministic and not thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "coord/txn/messages.h"
#include "store/keyspace.h"

namespace quorate::coord::cross_space {

class PendingWrites {
 public:
  // `changes` must outlive this object, and may only be appended to.
  explicit PendingWrites(const std::vector<Change>& changes) : changes_(changes) {}

  // Returns true if a write so far affects a key in [key, end).
  bool Affects(std::string_view key, std::string_view end);

  // Returns `stored`, the keys of [key, end) in ascending order, as the writes so far would leave them. Written keys
  // get the revision `next`. Every put in the range is charged to `budget`, even if a later delete has removed its key.
  std::vector<store::KeyValue> Overlay(std::string_view key, std::string_view end, std::vector<store::KeyValue> stored,
                                       bool keys_only, Revision next, store::ReadBudget* budget);

 private:
  struct Put {
    std::size_t change = 0;
    bool deleted = false;  // Deleted by a later write.
  };

  void IndexNewChanges();
  void AddDelete(const std::string& key, const std::string& end);
  bool Deletes(std::string_view key, std::string_view end) const;

  const std::vector<Change>& changes_;
  std::size_t indexed_ = 0;
  std::map<std::string, Put, std::less<>> puts_;
  std::map<std::string, std::string, std::less<>> deletes_;  // Disjoint ranges, with ends as in RangeRequest.
};

}  // namespace quorate::coord::cross_space
