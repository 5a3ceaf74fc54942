// Guards stores the guards. A guard binds a key prefix to a lock: Fencing lets a command write under the prefix only if
// it presents a token of that lock. Guards may overlap, and a guard exists whether or not its lock is held.
//
// The class is an in-memory index of rows in Table::kLock, and runs on the space's strand.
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

  // Both return false if nothing changed. Add fails if the limit on guards is reached.
  Result<bool> Add(const Guard& guard);
  bool Remove(const Guard& guard);

  bool empty() const { return count_ == 0; }
  // Returns the guards that cover a key of [key, end), as in RangeRequest, whether or not that key exists. Each element
  // is a prefix with its locks. The prefixes of `key` come first, from the longest to the shortest.
  std::vector<const Index::value_type*> FindOverlapping(std::string_view key, std::string_view end) const;
  const Index& prefixes_by_lock() const { return prefixes_by_lock_; }

 private:
  bool Has(const Guard& guard) const;
  void Insert(const Guard& guard);

  const std::size_t limit_;
  LockRows<LockRow::kGuard, Guard> rows_;
  Index locks_by_prefix_;
  Index prefixes_by_lock_;
  std::size_t count_ = 0;
};

}  // namespace quorate::coord
