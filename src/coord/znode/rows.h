// The rows of table kZnode (docs/reference/disk-format.md). A key's first byte says what the row is.
//
// For coord/znode/, and for backups. Plain values, any thread. These bytes are on disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "coord/rows.h"
#include "coord/znode/commands.h"

namespace quorate::coord {

// A row sorts behind those that it refers to.
enum class ZnodeRow : char {
  kAcl = 'a',        // number -> Acl
  kImporting = 'i',  // -> nothing; there while an import is under way
  kNode = 'n',       // path -> Znode
  kParent = 'p',     // path -> ChildCounts, so that a new child does not rewrite its parent's data
  kSession = 's',    // id -> password
};
inline std::string RowKey(ZnodeRow kind, std::string_view rest = {}) {
  return std::string(1, static_cast<char>(kind)).append(rest);
}

struct Znode {
  Lifetime lifetime = Lifetime::kPersistent;
  Revision czxid = 0, mzxid = 0;
  std::int64_t ctime = 0, mtime = 0;
  std::int32_t version = 0, aversion = 0;
  std::uint64_t acl = 0;                     // its number in Acls
  std::int64_t owner = 0;                    // of an ephemeral one
  std::uint64_t ttl_ms = 0, written_ms = 0;  // of a TTL node; cluster time
  bool null_data = false;
  std::string_view data = {};
};
std::string EncodeZnode(const Znode& node);
std::optional<Znode> DecodeZnode(std::string_view row);  // a view of it; nothing: damaged, or of a newer format

struct ChildCounts {
  std::int32_t created = 0;  // the next sequence number
  Revision pzxid = 0;
};
template <>
inline constexpr auto kFields<ChildCounts> = std::tuple(&ChildCounts::created, &ChildCounts::pzxid);

}  // namespace quorate::coord
