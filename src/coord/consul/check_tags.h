// Functions that decide which tags a service's check stores and shows. They may be called on any thread that may read
// their arguments.
//
// As in Consul, a check copies the tags of its service when the check is written. One registration with many tags and
// many checks would therefore store their product. From kLinkedTagsLevel on, a check does not copy more than
// kCopiedTagBytesMax. It stores a marker instead, and readers show the current tags of the service.
#pragma once

#include <cstddef>
#include <cstdint>

#include "coord/consul/operations.h"

namespace quorate::coord::consul {

inline constexpr std::uint32_t kLinkedTagsLevel = 11;
inline constexpr std::size_t kCopiedTagBytesMax = 4 << 10;

// Returns the tags that a check of `service` stores at feature level `level`.
PackedStrings TagsToStore(const Service& service, std::uint32_t level);
bool HasLinkedTags(const Check& check);
// Returns the service whose tags `check` shows, or null if the check has its own copy.
const Service* LinkedService(const Store& store, const Check& check);
// Returns the tags to show. `service` is the check's service. It may be null if the tags are not linked.
const PackedStrings& TagsOf(const Check& check, const Service* service);

}  // namespace quorate::coord::consul
