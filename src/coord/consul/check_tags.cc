#include "coord/consul/check_tags.h"

#include <algorithm>
#include <map>
#include <optional>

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

std::uint64_t CopiedTagBytes(const Store& store, const Operations& operations) {
  std::map<std::string, std::size_t> max_tag_bytes;  // The largest tag size that the operations write, by service key.
  std::uint64_t bytes = 0;
  for (const auto& [verb, record] : operations) {
    if (verb > Verb::kAdd && verb != Verb::kRedefine) continue;
    if (const std::optional<Service> service = Unpack<Service>(record)) {
      std::size_t& largest = max_tag_bytes[KeyOf(*service)];
      largest = std::max(largest, service->tags.bytes());
    } else if (const std::optional<Check> check = Unpack<Check>(record)) {
      const std::string key = NodeScopedKey(check->node, check->service_id);
      const Service* stored = store.Find<Service>(key);
      bytes += std::max(max_tag_bytes[key], stored == nullptr ? 0 : stored->tags.bytes());
    }
  }
  return bytes;
}

}  // namespace quorate::coord::consul
