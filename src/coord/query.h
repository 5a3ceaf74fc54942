// Defines Query, a read of a group's state that does not go through the log, and its Answer. Both are plain values, so
// the caller may run on a different thread than the state machine.
//
// Callers send queries through Backend::Read, and MachineBackend answers them. The comment after each query names the
// type in Answer::body. A query that the caller is not authorized for fails with etcd's error message.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "base/work_times.h"
#include "coord/auth/records.h"
#include "coord/cluster/types.h"
#include "coord/command.h"
#include "coord/contents.h"
#include "coord/kv/types.h"
#include "coord/large_variant.h"
#include "coord/lock/types.h"
#include "coord/session/types.h"

namespace quorate::coord {

// Limits how much of a range one query reads. If `keys` is 0, the query reads the whole range.
struct PageLimits {
  std::size_t keys = 0;
  std::uint64_t bytes = 0;
};
struct ReadAhead;

// The pages of one list share a cursor, which pins their revision against compaction. The replica keeps in it what it
// has loaded for the next pages, and only the replica uses that field. The cursor may be released on any thread.
struct RangeCursor {
  std::shared_ptr<const ReadAhead> read_ahead = nullptr;
};

struct RangeQuery {  // RangeAnswer
  RangeRequest range;
  PageLimits page;
  bool single_page_only = false;  // If the range is longer than one page, read nothing.
  bool serializable = false;      // If true, do not wait for cross-space transactions.
  std::shared_ptr<RangeCursor> cursor = nullptr;
  // If this is not zero and the response would be larger, nothing is read, and the answer is the size (std::uint64_t).
  // The limit is not forwarded to other nodes.
  std::uint64_t response_bytes_max = 0;
};
struct RangeAnswer {
  RangeResponse range;
  std::string next_key;  // The first key of the next page. Empty if the range is complete.
};
struct TxnQuery {  // TxnResponse. REQUIRES IsReadOnly(txn)
  TxnRequest txn;
  bool serializable = false;
};
// Asks how many bytes of values a range or a command would read. For a command, it fails if that exceeds the limit.
struct SizeQuery {  // std::uint64_t
  std::variant<RangeQuery, std::shared_ptr<const CommandBody>> request;
};
struct HashQuery {        // HashKv
  Revision revision = 0;  // Zero means the latest revision.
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
struct MembersQuery {};  // std::vector<MemberInfo>. Also answered before the member table exists.
struct StatusQuery {};   // StatusInfo
struct AuthQuery {};     // AuthState
struct UserQuery {       // UserRecord, without the password hash. Only the user itself and root may ask.
  std::string name;
};
struct RoleQuery {  // RoleRecord. Only users with that role and root may ask.
  std::string name;
};
struct NamesQuery {  // Names
  enum class Type : std::uint8_t { kUsers, kRoles } type = Type::kUsers;
};
// Fetches a user's password hash, so that the server can verify a password before it issues a token. The query is not
// authorized, so it must never be sent on behalf of a client.
struct PasswordQuery {  // PasswordInfo
  std::string user;
};
// Succeeds if the caller may read [key, end).
struct MayReadQuery {  // std::monostate
  std::string key, end;
};
// These two ask whether some background work is still in progress, and the caller repeats them until it is not. The
// answer (std::uint64_t) is 1 while it is. They are not authorized.
struct RemovalQuery {  // The removal of the records that are compacted, up to `revision`. See store::Keyspace.
  Revision revision = 0;
};
struct DefragmentQuery {  // The return of this node's disk space. See store::Sweeper.
  bool starts = false;
};

using LeaseIds = std::vector<std::int64_t>;
using Names = std::vector<std::string>;
struct StatusInfo {
  std::uint64_t size_bytes = 0;  // The size of the keyspace, including retained history.
  std::vector<Alarm> alarms;
  std::vector<std::string> problems;             // Other problems, as text for operators.
  std::optional<std::int64_t> quota_bytes = {};  // Set for a space, which has its own quota.
  std::optional<Contents> contents = {};         // Unset if the replica runs an older version.
};
struct PasswordInfo {
  std::uint64_t auth_revision = 0;
  std::optional<UserRecord> user;
};

using QueryKinds =
    std::variant<RangeQuery, TxnQuery, SizeQuery, HashQuery, LeaseQuery, LeasesQuery, MembersQuery, StatusQuery,
                 AuthQuery, UserQuery, RoleQuery, NamesQuery, PasswordQuery, MayReadQuery, TokenQuery, LocksQuery,
                 AwaitTicket, CancelAwaitTicket, PartQuery, RemovalQuery, DefragmentQuery>;
using AnswerKinds =
    std::variant<std::monostate, RangeAnswer, TxnResponse, std::uint64_t, HashKv, std::optional<LeaseInfo>, LeaseIds,
                 std::vector<MemberInfo>, StatusInfo, AuthState, UserRecord, RoleRecord, Names, PasswordInfo, TokenInfo,
                 LockList, TicketState, PartReply>;
using Query = LargeVariant<QueryKinds>;
using AnswerBody = LargeVariant<AnswerKinds>;
struct Answer {
  Revision revision = 0;  // The store's revision at the time of the read, for the response header.
  AnswerBody body;
  WorkTimes times = {};
  std::shared_ptr<const void> memory = nullptr;  // A large body counts against its space until this is released.
};

}  // namespace quorate::coord

extern template class quorate::coord::LargeVariant<quorate::coord::QueryKinds>;
extern template class quorate::coord::LargeVariant<quorate::coord::AnswerKinds>;
