// Query: what may be asked of a group's state without the log, and Answer: what is told. All of it is values, so that
// who asks may sit in another thread than the state.
//
// Asked through coord::Backend; MachineBackend answers. No thread rule. Behind each query stands the answer's body.
// What who asks may not see is refused, with etcd's words.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "coord/auth/records.h"
#include "coord/cluster/types.h"
#include "coord/command.h"
#include "coord/kv/types.h"
#include "coord/lock/types.h"
#include "coord/session/types.h"

namespace quorate::coord {

// How much of a range is read at once; 0 keys: all of it.
struct PageLimits {
  std::size_t keys = 0;
  std::uint64_t bytes = 0;
};
struct RangeQuery {  // RangeAnswer
  RangeRequest range;
  PageLimits page;
  bool single_page_only = false;  // what is longer than a part is not read at all
  bool serializable = false;      // it does not wait for transactions across spaces
};
struct RangeAnswer {
  RangeResponse range;
  std::string next_key;  // the key from which on nothing was read; empty: the range ends here
};
struct TxnQuery {  // TxnResponse. REQUIRES IsReadOnly(txn)
  TxnRequest txn;
  bool serializable = false;
};
// How many bytes of values are read for it; of a command refused when that is more than one may.
struct SizeQuery {  // std::uint64_t
  std::variant<RangeQuery, std::shared_ptr<const CommandBody>> request;
};
struct HashQuery {        // HashKv
  Revision revision = 0;  // 0 = latest
};
struct HashKv {
  std::uint32_t hash = 0;
  Revision compact_revision = 0;
  Revision hash_revision = 0;
};
struct LeaseQuery {  // std::optional<LeaseInfo>
  std::int64_t id = 0;
  bool with_keys = false;
};
struct LeasesQuery {};   // LeaseIds
struct MembersQuery {};  // std::vector<MemberInfo>, with what this member was told before it had a table
struct StatusQuery {};   // StatusInfo
struct AuthQuery {};     // AuthState
struct UserQuery {       // UserRecord, without the hash; one's own, or root's to ask
  std::string name;
};
struct RoleQuery {  // RoleRecord; the same
  std::string name;
};
struct NamesQuery {  // Names
  enum class Type : std::uint8_t { kUsers, kRoles } type = Type::kUsers;
};
// What a password is compared with, by who is about to give out a token. Never asked in a client's name.
struct PasswordQuery {  // PasswordInfo
  std::string user;
};
// Whether who asks may read the keys.
struct MayReadQuery {  // std::monostate
  std::string key, end;
};

// For the node, not the state: a message to one of its own services (MachineBackend::ServeCalls).
struct NodeCall {  // std::string
  std::string method, request;
};

using LeaseIds = std::vector<std::int64_t>;
using Names = std::vector<std::string>;
struct StatusInfo {
  std::uint64_t size_bytes = 0;  // of the keyspace, retained history included
  std::vector<Alarm> alarms;
  std::vector<std::string> problems;             // what else is wrong, in words
  std::optional<std::int64_t> quota_bytes = {};  // of a space, which has its own
};
struct PasswordInfo {
  std::uint64_t auth_revision = 0;
  std::optional<UserRecord> user;
};

using Query = std::variant<RangeQuery, TxnQuery, SizeQuery, HashQuery, LeaseQuery, LeasesQuery, MembersQuery,
                           StatusQuery, AuthQuery, UserQuery, RoleQuery, NamesQuery, PasswordQuery, MayReadQuery,
                           TokenQuery, LocksQuery, AwaitTicket, CancelAwaitTicket, NodeCall, PartQuery>;
using AnswerBody =
    std::variant<std::monostate, RangeAnswer, TxnResponse, std::uint64_t, HashKv, std::optional<LeaseInfo>, LeaseIds,
                 std::vector<MemberInfo>, StatusInfo, AuthState, UserRecord, RoleRecord, Names, PasswordInfo, TokenInfo,
                 LockList, TicketState, std::string, PartReply>;
struct Answer {
  Revision revision = 0;  // the store's when it was read: what a response header carries
  AnswerBody body;
};

}  // namespace quorate::coord
