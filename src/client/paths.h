// The paths of the gRPC methods that Quorate's own clients call.
#pragma once

#include <string_view>

namespace quorate::client {

namespace path {
inline constexpr std::string_view kRange = "/etcdserverpb.KV/Range";
inline constexpr std::string_view kPut = "/etcdserverpb.KV/Put";
inline constexpr std::string_view kIncrement = "/quorate.v1.Keys/Increment";
inline constexpr std::string_view kDeleteRange = "/etcdserverpb.KV/DeleteRange";
inline constexpr std::string_view kTxn = "/etcdserverpb.KV/Txn";
inline constexpr std::string_view kCompact = "/etcdserverpb.KV/Compact";
inline constexpr std::string_view kWatch = "/etcdserverpb.Watch/Watch";
inline constexpr std::string_view kLeaseGrant = "/etcdserverpb.Lease/LeaseGrant";
inline constexpr std::string_view kLeaseRevoke = "/etcdserverpb.Lease/LeaseRevoke";
inline constexpr std::string_view kLeaseKeepAlive = "/etcdserverpb.Lease/LeaseKeepAlive";
inline constexpr std::string_view kLeaseTimeToLive = "/etcdserverpb.Lease/LeaseTimeToLive";
inline constexpr std::string_view kLeaseLeases = "/etcdserverpb.Lease/LeaseLeases";
inline constexpr std::string_view kMemberList = "/etcdserverpb.Cluster/MemberList";
inline constexpr std::string_view kMemberAdd = "/etcdserverpb.Cluster/MemberAdd";
inline constexpr std::string_view kMemberRemove = "/etcdserverpb.Cluster/MemberRemove";
inline constexpr std::string_view kMemberUpdate = "/etcdserverpb.Cluster/MemberUpdate";
inline constexpr std::string_view kMemberPromote = "/etcdserverpb.Cluster/MemberPromote";
inline constexpr std::string_view kMemberReplace = "/quoratepb.Cluster/MemberReplace";
inline constexpr std::string_view kFinishUpgrade = "/quoratepb.Cluster/FinishUpgrade";
inline constexpr std::string_view kStatus = "/etcdserverpb.Maintenance/Status";
inline constexpr std::string_view kHashKv = "/etcdserverpb.Maintenance/HashKV";
inline constexpr std::string_view kAlarm = "/etcdserverpb.Maintenance/Alarm";
inline constexpr std::string_view kSnapshot = "/etcdserverpb.Maintenance/Snapshot";
inline constexpr std::string_view kAuthenticate = "/etcdserverpb.Auth/Authenticate";
inline constexpr std::string_view kMoveLeader = "/etcdserverpb.Maintenance/MoveLeader";
inline constexpr std::string_view kDefragment = "/etcdserverpb.Maintenance/Defragment";
inline constexpr std::string_view kTransactionsRun = "/quorate.v1.Transactions/Run";
inline constexpr std::string_view kTransactionsListHeld = "/quorate.v1.Transactions/ListHeld";
inline constexpr std::string_view kTransactionsPrepare = "/quorate.v1.Transactions/Prepare";
inline constexpr std::string_view kTransactionsFinish = "/quorate.v1.Transactions/Finish";
inline constexpr std::string_view kLocksAcquire = "/quorate.v1.Locks/Acquire";
inline constexpr std::string_view kLocksRenew = "/quorate.v1.Locks/Renew";
inline constexpr std::string_view kLocksRelease = "/quorate.v1.Locks/Release";
inline constexpr std::string_view kLocksAwaitEnd = "/quorate.v1.Locks/AwaitEnd";
inline constexpr std::string_view kLocksFollowPartitions = "/quorate.v1.Locks/FollowPartitions";
inline constexpr std::string_view kLocksReleasePartitions = "/quorate.v1.Locks/ReleasePartitions";
inline constexpr std::string_view kLocksCheck = "/quorate.v1.Locks/Check";
inline constexpr std::string_view kLocksGuard = "/quorate.v1.Locks/Guard";
inline constexpr std::string_view kLocksUnguard = "/quorate.v1.Locks/Unguard";
inline constexpr std::string_view kLocksBreak = "/quorate.v1.Locks/Break";
inline constexpr std::string_view kLocksList = "/quorate.v1.Locks/List";
}  // namespace path

}  // namespace quorate::client
