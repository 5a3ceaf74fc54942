#include "coord/znode/digest.h"

#include <bit>

#include "base/crc32c.h"
#include "coord/znode/paths.h"

namespace quorate::coord {

std::uint64_t DigestOf(const ImportedZnode& node) {
  std::uint64_t digest = 1;
  const auto mix = [&digest](auto... numbers) {
    ((digest = std::rotl((digest ^ static_cast<std::uint64_t>(numbers)) * 0x9e3779b97f4a7c15, 29)), ...);
  };
  const ZnodeStat& stat = node.stat;
  mix(Crc32c(node.path), stat.aversion);
  for (const AclEntry& entry : node.acl) mix(entry.permissions, Crc32c(entry.id.scheme), Crc32c(entry.id.id));
  if (node.path == kConfigZnode) return digest;  // Only the ACL of this znode is imported.
  mix(Crc32c(node.data), node.data.size(), node.null_data, node.lifetime, node.ttl_ms, stat.ephemeral_owner);
  mix(stat.czxid, stat.mzxid, stat.pzxid, stat.ctime, stat.mtime, stat.version, stat.cversion);
  return digest;
}

}  // namespace quorate::coord
