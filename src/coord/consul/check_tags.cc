#include "coord/consul/check_tags.h"

#include "coord/consul/store.h"

namespace quorate::coord::consul {
namespace {

// No client can send this tag, because it is not valid UTF-8. The marker is stored on disk, so it must not change.
// It is never destroyed, because a background thread may still read it while the process exits.
const PackedStrings& LinkMarker() {
  static const PackedStrings& marker = *new PackedStrings{"\xff"};
  return marker;
}

}  // namespace

PackedStrings TagsToStore(const Service& service, std::uint32_t level) {
  return level >= kLinkedTagsLevel && service.tags.bytes() > kCopiedTagBytesMax ? LinkMarker() : service.tags;
}

bool HasLinkedTags(const Check& check) {
  return !check.service_id.empty() && check.service_tags == LinkMarker();
}

const Service* LinkedService(const Store& store, const Check& check) {
  return HasLinkedTags(check) ? store.Find<Service>(NodeScopedKey(check.node, check.service_id)) : nullptr;
}

const PackedStrings& TagsOf(const Check& check, const Service* service) {
  static const PackedStrings none;
  if (!HasLinkedTags(check)) return check.service_tags;
  return service == nullptr ? none : service->tags;
}

}  // namespace quorate::coord::consul
