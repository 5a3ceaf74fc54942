// Groups the changes of a history into bursts, and builds the command that undoes one. A burst is what a person thinks
// of as one mistake: one caller does the same thing to many keys, without a pause. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "quorate/journal.pb.h"

namespace quorate::cli {

struct Burst {
  v1::HistoryResponse::Change first, last;
  std::int64_t changes = 0, keys = 0;
  std::string key;  // The only key. If `is_prefix` is set, what all keys start with, or the znode that has them all.
  bool is_prefix = false;
  std::string first_key = {}, end_key = {};  // If the prefix has other keys too, the range of those that are meant.
  bool has_writes = false, has_acls = false;
  bool has_gaps = false;  // Other callers' changes may lie between its revisions.
};

class BurstCollector {
 public:
  // Without `merges`, each change is a burst. The collector sees only the changes that concern `shown_prefix`.
  BurstCollector(bool merges, std::string shown_prefix) : merges_(merges), shown_prefix_(std::move(shown_prefix)) {}

  void Add(const v1::HistoryResponse::Change& change);
  std::vector<Burst> Take();  // In the order of their first changes.

 private:
  using Actor = std::pair<std::string, std::string>;  // Caller and kind, which is all that undo can select by.

  const bool merges_;
  const std::string shown_prefix_;
  std::vector<Burst> bursts_;
  std::map<Actor, std::size_t> newest_;  // A position in bursts_.
};

// Returns a line for any POSIX shell, to which more flags can be appended. Returns an empty string if undo cannot take
// the burst back. `connection` has the flags that reach the space and name its history.
std::string UndoCommandFor(const Burst& burst, const std::vector<std::string>& connection);

}  // namespace quorate::cli
