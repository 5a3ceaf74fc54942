// Requests and responses about znodes, ZooKeeper's data model. Made by frontend/zookeeper, executed by coord::Machine.
// Plain values, no thread rule. The numbers of enumerators are on disk.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"

namespace quorate::coord {

inline constexpr std::uint32_t kZnodesLevel = 7;

// ZooKeeper's numbers.
enum class ZnodeCode : std::int8_t {
  kOk = 0,
  kSystemError = -1,
  kNotAttempted = -2,  // an operation before it in the multi failed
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
using Acl = std::vector<AclEntry>;  // empty: anyone may do anything, as with nearly all znodes

// Whom a connection has shown itself to be.
struct ZnodeCaller {
  std::vector<AclId> ids;
  bool super = false;  // no ACL stands in its way
};

struct ZnodeStat {
  Revision czxid = 0, mzxid = 0;
  std::int64_t ctime = 0, mtime = 0;  // ms since 1970 by the leader's clock: copied, never compared
  std::int32_t version = 0, cversion = 0, aversion = 0;
  std::int64_t ephemeral_owner = 0;
  std::int32_t data_length = 0, children = 0;
  Revision pzxid = 0;
  friend bool operator==(const ZnodeStat&, const ZnodeStat&) = default;
};

enum class Lifetime : std::uint8_t {
  kPersistent = 0,
  kEphemeral = 1,  // ends with its session
  kContainer = 2,  // some time after its last child
  kTtl = 3,        // when it has no child and was not written for so long
};

inline constexpr std::int32_t kAnyVersion = -1;
// A check of a path whose last part is this and a lock's token shows that token to the operations behind it.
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
  bool null_data = false;  // which clients tell from empty
  std::int32_t version = kAnyVersion;
  Acl acl = {};
  Lifetime lifetime = Lifetime::kPersistent;
  bool sequential = false;
  std::uint64_t limit = 0;             // of kTtl: ms; of kDeleteTree: znodes
  ZnodeCode refusal = ZnodeCode::kOk;  // the frontend's, by its settings: the result, unless an earlier one fails
};
// All or nothing, with one zxid, by the session of the envelope.
struct WriteZnodes {
  std::vector<ZnodeOp> ops;
  ZnodeCaller caller = {};
  bool enforce_quotas = false;
};
struct ZnodeResult {
  std::string path;  // that was created
  ZnodeStat stat;    // right after the operation
};
struct ZnodesWritten {
  std::vector<ZnodeResult> results;  // of those before the one that failed
  ZnodeCode code = ZnodeCode::kOk;   // of that one; nothing has changed then
};

// A native session that may own znodes, and that whoever has the password can take up.
struct OpenZnodeSession {
  SessionId id;
  std::uint64_t ttl_ms = 0;
  std::string password;
};
// The session goes on over another connection. What still travels from the former one is refused from here on.
struct AttachZnodeSession {
  SessionId id;
  std::uint64_t ttl_ms = 0;
};
struct ZnodeSessionAttached {
  std::uint64_t sequence = 0;  // the session's next command has the one after it
};

// The leader's timer found these containers and TTL nodes to be over; apply looks again.
struct ReapZnodes {
  std::vector<std::string> paths;
};
// Writes /zookeeper/config: these lines, and the zxid as their version.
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
  ZnodeStat stat;  // its cversion counts the children ever created, as in ZooKeeper's files; lengths are passed over
};
// One step of taking over another server's tree. From the first to the last no session is opened.
struct ImportZnodes {
  bool is_first_step = false;      // the tree is as new, or what an import left unfinished, which goes
  std::vector<std::string> erase;  // each with all below it
  std::vector<ImportedZnode> put;  // then these, parents first
  std::vector<OpenZnodeSession> sessions;
  Revision final_zxid = 0;  // not 0: the last step. The revision is lifted to it, and ephemerals without a session go
};
struct ZnodesChanged {
  std::uint64_t count = 0;
};

}  // namespace quorate::coord
