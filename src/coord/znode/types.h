// Defines the commands and responses for znodes, ZooKeeper's data model. frontend/zookeeper builds the commands and
// coord::Machine applies them. The enum values are stored on disk. All types are plain values and may be used on any
// thread.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"

namespace quorate::coord {

inline constexpr std::uint32_t kZnodesLevel = 7;

// The values are ZooKeeper's error codes.
enum class ZnodeCode : std::int8_t {
  kOk = 0,
  kSystemError = -1,
  kNotAttempted = -2,  // An earlier operation of the multi failed.
  kMarshalling = -5,
  kUnimplemented = -6,
  kBadArguments = -8,
  kNewConfigNoQuorum = -13,
  kReconfigInProgress = -14,
  kNoNode = -101,
  kNoAuth = -102,
  kBadVersion = -103,
  kNoChildrenForEphemerals = -108,
  kNodeExists = -110,
  kNotEmpty = -111,
  kInvalidAcl = -114,
  kAuthFailed = -115,
  kNotReadOnly = -119,
  kNoWatcher = -121,
  kReconfigDisabled = -123,
  kAuthRequired = -124,
  kQuotaExceeded = -125,
};

struct AclId {
  std::string scheme, id;
  auto operator<=>(const AclId&) const = default;
};
struct AclEntry {
  static constexpr std::uint32_t kRead = 1, kWrite = 2, kCreate = 4, kDelete = 8, kAdmin = 16, kAll = 31;
  std::uint32_t permissions = 0;
  AclId id;
  auto operator<=>(const AclEntry&) const = default;
};
using Acl = std::vector<AclEntry>;  // An empty ACL allows everything. Nearly all znodes have this one.

// The identities that a connection has authenticated as.
struct ZnodeCaller {
  std::vector<AclId> ids;
  bool super = false;  // Bypasses all ACLs.
};

struct ZnodeStat {
  Revision czxid = 0, mzxid = 0;
  std::int64_t ctime = 0, mtime = 0;  // Unix time in ms by the leader's clock. Only stored, never compared.
  std::int32_t version = 0, cversion = 0, aversion = 0;
  std::int64_t ephemeral_owner = 0;
  std::int32_t data_length = 0, children = 0;
  Revision pzxid = 0;
  friend bool operator==(const ZnodeStat&, const ZnodeStat&) = default;
};

enum class Lifetime : std::uint8_t {
  kPersistent = 0,
  kEphemeral = 1,  // Deleted when its session ends.
  kContainer = 2,  // Deleted some time after its last child.
  kTtl = 3,        // Deleted when it has no children and has not been written for its TTL.
};

inline constexpr std::int32_t kAnyVersion = -1;
// A check operation on a path whose last segment is this prefix followed by a fencing token presents that token for the
// later operations of the multi.
inline constexpr std::string_view kFenceZnodePrefix = "quorate-fence-";

struct ZnodeOp {
  enum class Type : std::uint8_t {
    kCreate = 1,
    kDelete = 2,
    kSetData = 3,
    kSetAcl = 4,
    kCheck = 5,
    kCheckAbsent = 6,
    kCreateIfAbsent = 7,
    kDeleteTree = 8,
  };
  Type type = Type::kCheck;
  std::string path = {};
  std::string data = {};
  bool null_data = false;  // Clients distinguish null data from empty data.
  std::int32_t version = kAnyVersion;
  Acl acl = {};
  Lifetime lifetime = Lifetime::kPersistent;
  bool sequential = false;
  std::uint64_t limit = 0;  // The TTL in ms for Lifetime::kTtl, or the most znodes that kDeleteTree may delete.
  // An error that the frontend has found. It becomes the result, unless an earlier operation fails.
  ZnodeCode refusal = ZnodeCode::kOk;
};
// Applies the operations atomically under one zxid, on behalf of the envelope's session.
struct WriteZnodes {
  std::vector<ZnodeOp> ops;
  ZnodeCaller caller = {};
  bool enforce_quotas = false;
};
struct ZnodeResult {
  std::string path;  // The path that was created.
  ZnodeStat stat;    // The znode's stat right after the operation.
};
struct ZnodesWritten {
  std::vector<ZnodeResult> results;  // One for each operation before the first failure.
  ZnodeCode code = ZnodeCode::kOk;   // The first failure. If it is not kOk, nothing has changed.
};

// Opens a native session that may own ephemeral znodes. A client that has the password can resume the session.
struct OpenZnodeSession {
  SessionId id;
  std::uint64_t ttl_ms = 0;
  std::string password;
};
// Moves the session to another connection. Commands from the previous connection that are still in flight are refused.
struct AttachZnodeSession {
  SessionId id;
  std::uint64_t ttl_ms = 0;
};
struct ZnodeSessionAttached {
  std::uint64_t sequence = 0;  // The session's next command must use this number plus one.
};

// Deletes containers and TTL znodes that the leader found to be expired. Apply checks each path again.
struct ReapZnodes {
  std::vector<std::string> paths;
};
// Sets the data of /zookeeper/config to `servers`, followed by "version=" and the zxid of this change.
struct SetZnodeConfig {
  std::string servers;
  Revision if_mzxid = kAnyVersion;
};

struct ImportedZnode {
  std::string path, data;
  bool null_data = false;
  Acl acl;
  Lifetime lifetime = Lifetime::kPersistent;
  std::uint64_t ttl_ms = 0;
  // `cversion` counts the children ever created, as in ZooKeeper's data files. `data_length` and `children` are
  // ignored.
  ZnodeStat stat;
};
// One step of importing another server's tree. No session can be opened between the first step and the last.
struct ImportZnodes {
  bool is_first_step = false;      // Needs an unused tree, or an unfinished import, which is discarded.
  std::vector<std::string> erase;  // These subtrees are deleted first.
  std::vector<ImportedZnode> put;  // Then these znodes are stored. Parents must precede their children.
  std::vector<OpenZnodeSession> sessions;
  // If nonzero, this is the last step. It opens `sessions`, raises the revision to at least this zxid, and deletes the
  // ephemeral znodes that have no session.
  Revision final_zxid = 0;
};
struct ZnodesChanged {
  std::uint64_t count = 0;
};

}  // namespace quorate::coord
