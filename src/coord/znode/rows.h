// Defines the rows of Table::kZnode (docs/dev/disk-format.md). The first byte of a key is the row type.
//
// These bytes are stored on disk. All types are plain values and may be used on any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "coord/rows.h"
#include "coord/znode/commands.h"

namespace quorate::coord {

// A row sorts after the rows that it refers to, so one scan can load and validate the table. Each comment gives the
// rest of the key, then the value.
enum class ZnodeRow : char {
  kAcl = 'a',        // number -> Acl
  kImporting = 'i',  // (empty) -> (empty). Present while an import is in progress.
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
  std::uint64_t acl = 0;                     // The ACL's number in Acls.
  std::int64_t owner = 0;                    // The session of an ephemeral znode.
  std::uint64_t ttl_ms = 0, written_ms = 0;  // For a TTL znode. written_ms is cluster time.
  bool null_data = false;
  std::string_view data = {};
};
void EncodeZnode(const Znode& node, Writer* out);
std::string EncodeZnode(const Znode& node);
// The result's `data` points into `row`. Returns nullopt if the row is damaged or has a newer format.
std::optional<Znode> DecodeZnode(std::string_view row);

struct ChildCounts {
  std::int32_t created = 0;  // The number of children ever created, and so the next sequence number.
  Revision pzxid = 0;
};
template <>
inline constexpr auto kFields<ChildCounts> = std::tuple(&ChildCounts::created, &ChildCounts::pzxid);

}  // namespace quorate::coord
