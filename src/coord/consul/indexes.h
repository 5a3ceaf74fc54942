// The indexes of blocking queries. A topic is what a query is about: a key, a service, the list of nodes. Its index is
// that of the last command that changed it, and so the same on all members.
//
// Read by ports, written by Transaction. Thread rule: the store's.
//
// Invariants:
//  1. No index is 0, and none ever falls: what is gone leaves a tombstone.
//  2. Beyond kTombstonesKept the oldest are merged with their neighbours to gaps. Only then an index may rise without
//     a change: that of something that reaches into a gap.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "coord/consul/store.h"

namespace quorate::coord::consul {

inline constexpr std::size_t kTombstonesMax = 8'192;

// A topic's first byte. On disk.
enum class TopicKind : char {
  kKey = 'k',
  kService = 's',  // its instances, their nodes and their checks
  kNode = 'n',     // and its services
  kNodeChecks = 'c',
  kSession = 'e',
  // These have no name.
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
// Of the keys that begin with `prefix`, from `from` on, and up to `last` unless that is empty.
Index IndexOfKeys(const Store& store, std::string_view prefix, std::string_view from = {}, std::string_view last = {});
Index IndexOfCatalog(const Store& store);  // moves with any node, service, check, query or ACL

// The command of this index has changed them.
void MarkChanged(Store& store, const Strings& topics, Index index);

}  // namespace quorate::coord::consul
