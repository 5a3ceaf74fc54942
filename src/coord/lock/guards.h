// Guards: which prefixes of etcd's keys are written with the token of which lock only. They may overlap, and outlast
// every holder.
//
// Owned by State; asked by Fencing. Thread rule: the owner's thread. A view of rows of kLock.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "coord/lock/rows.h"

namespace quorate::coord {

class Guards {
 public:
  using Index = std::map<std::string, std::set<std::string>, std::less<>>;
  struct Match {
    std::string_view prefix, lock;
  };

  Guards(Tables& tables, const LockLimits& limits);

  // False: it was so before.
  Result<bool> Add(const Guard& guard);
  bool Remove(const Guard& guard);

  bool empty() const { return count_ == 0; }
  // Those that cover a key of [key, end), as in RangeRequest, whether or not that key exists.
  // Each element is a prefix with its locks. The prefixes of `key` come first, from the longest to the shortest.
  std::vector<const Index::value_type*> FindOverlapping(std::string_view key, std::string_view end) const;
  const Index& prefixes_by_lock() const { return prefixes_by_lock_; }

 private:
  bool Has(const Guard& guard) const;
  void Insert(const Guard& guard);

  const std::size_t limit_;
  LockRows<LockRow::kGuard, Guard> rows_;
  Index locks_by_prefix_;   // by prefix
  Index prefixes_by_lock_;  // by lock
  std::size_t count_ = 0;
};

}  // namespace quorate::coord
