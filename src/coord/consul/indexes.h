// Functions that track the indexes used by blocking queries. A topic is the subject of a query, such as a key, a
// service or the list of nodes. A topic's index is the index of the last command that changed it, so it is the same on
// all members. These functions run on the space's strand.
//
// Invariants:
// 1. An index is never 0 and never decreases. A deleted record leaves a tombstone that keeps its topic's index.
// 2. Beyond kTombstonesMax, the oldest tombstones are merged into a TombstoneRange with their neighbors. A query that
//    overlaps such a range may see its index rise although its result has not changed.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "coord/consul/store.h"

namespace quorate::coord::consul {

inline constexpr std::size_t kTombstonesMax = 8'192;

// The first byte of a topic. These values are stored on disk.
enum class TopicKind : char {
  kKey = 'k',
  kService = 's',  // The instances of a service, with their nodes and checks.
  kNode = 'n',     // A node and its services.
  kNodeChecks = 'c',
  kSession = 'e',
  // The following topics have no name.
  kNodes = 'N',
  kServices = 'S',
  kChecks = 'C',
  kSessions = 'E',
  kEvents = 'V',
  kQueries = 'Q',
  kAcls = 'A',
  kNotes = 'O',
};
std::string TopicOf(TopicKind kind, std::string_view name = {});

Index IndexOf(const Store& store, std::string_view topic);
// Returns the highest index of the existing and deleted keys that begin with `prefix` and lie in [`from`, `last`]. An
// empty `last` means no upper bound.
Index IndexOfKeys(const Store& store, std::string_view prefix, std::string_view from = {}, std::string_view last = {});
Index IndexOfCatalog(const Store& store);  // Rises when any node, service, check, prepared query or ACL changes.

// Records that the command at `index` changed `topics`, which must be sorted.
void MarkChanged(Store& store, const Strings& topics, Index index);
// Raises all indexes and lock indexes to `index`, as a restore does (restore.h), and commits that.
void RaiseIndexes(Store& store, Index index);

}  // namespace quorate::coord::consul
