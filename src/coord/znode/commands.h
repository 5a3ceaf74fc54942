// Declares the rules, encoding and execution of the commands for znodes and ZooKeeper sessions
// (coord/command_families.h). Znodes are protected by their ACLs, so etcd's auth applies only to imports.
#pragma once

#include <cstdint>
#include <tuple>

#include "base/result.h"
#include "coord/command_kind.h"
#include "coord/znode/types.h"

namespace quorate::coord {

struct Execution;

template <class Body, class Response, std::uint8_t kNumber, AuthRule kAuthRule = AuthRule::kInternal>
using ZnodeKind = Kind<Body, Response, KindRules{.number = kNumber, .auth_rule = kAuthRule, .level = kZnodesLevel}>;

using ZnodeKinds =
    Kinds<Kind<WriteZnodes, ZnodesWritten,
               KindRules{.number = 80,
                         .auth_rule = AuthRule::kInternal,
                         .level = kZnodesLevel,
                         .blocked_by_corrupt_alarm = true,
                         .refusal = RefusalStyle::kInSessionOrder}>,
          ZnodeKind<OpenZnodeSession, ZnodeSessionAttached, 81>,
          ZnodeKind<AttachZnodeSession, ZnodeSessionAttached, 82>, ZnodeKind<ReapZnodes, ZnodesChanged, 83>,
          ZnodeKind<SetZnodeConfig, ZnodesChanged, 84>, ZnodeKind<ImportZnodes, ZnodesChanged, 85, AuthRule::kAdmin>>;

template <>
inline constexpr auto kFields<AclId> = std::tuple(&AclId::scheme, &AclId::id);
template <>
inline constexpr auto kFields<AclEntry> = std::tuple(&AclEntry::permissions, &AclEntry::id);
template <>
inline constexpr auto kFields<ZnodeCaller> = std::tuple(&ZnodeCaller::ids, &ZnodeCaller::super);
template <>
inline constexpr auto kFields<ZnodeOp> =
    std::tuple(&ZnodeOp::type, &ZnodeOp::path, &ZnodeOp::data, &ZnodeOp::null_data, &ZnodeOp::version, &ZnodeOp::acl,
               &ZnodeOp::lifetime, &ZnodeOp::sequential, &ZnodeOp::limit, &ZnodeOp::refusal);
template <>
inline constexpr auto kFields<WriteZnodes> =
    std::tuple(&WriteZnodes::ops, &WriteZnodes::caller, &WriteZnodes::enforce_quotas);
template <>
inline constexpr auto kFields<OpenZnodeSession> =
    std::tuple(&OpenZnodeSession::id, &OpenZnodeSession::ttl_ms, &OpenZnodeSession::password);
template <>
inline constexpr auto kFields<AttachZnodeSession> = std::tuple(&AttachZnodeSession::id, &AttachZnodeSession::ttl_ms);
template <>
inline constexpr auto kFields<ReapZnodes> = std::tuple(&ReapZnodes::paths);
template <>
inline constexpr auto kFields<SetZnodeConfig> = std::tuple(&SetZnodeConfig::servers, &SetZnodeConfig::if_mzxid);
template <>
inline constexpr auto kFields<ZnodeStat> =
    std::tuple(&ZnodeStat::czxid, &ZnodeStat::mzxid, &ZnodeStat::ctime, &ZnodeStat::mtime, &ZnodeStat::version,
               &ZnodeStat::cversion, &ZnodeStat::aversion, &ZnodeStat::ephemeral_owner, &ZnodeStat::pzxid);
template <>
inline constexpr auto kFields<ImportedZnode> =
    std::tuple(&ImportedZnode::path, &ImportedZnode::data, &ImportedZnode::null_data, &ImportedZnode::acl,
               &ImportedZnode::lifetime, &ImportedZnode::ttl_ms, &ImportedZnode::stat);
template <>
inline constexpr auto kFields<ImportZnodes> =
    std::tuple(&ImportZnodes::is_first_step, &ImportZnodes::erase, &ImportZnodes::put, &ImportZnodes::sessions,
               &ImportZnodes::final_zxid);

bool MayBeLong(const WriteZnodes& write);
constexpr bool MayBeLong(const ReapZnodes&) {
  return true;
}
std::uint64_t AddsBytes(const WriteZnodes& write);
std::uint64_t AddsBytes(const ImportZnodes& step);

Result<ZnodesWritten> Execute(const WriteZnodes& write, const Execution& run);
Result<ZnodeSessionAttached> Execute(const OpenZnodeSession& open, const Execution& run);
Result<ZnodeSessionAttached> Execute(const AttachZnodeSession& attach, const Execution& run);
Result<ZnodesChanged> Execute(const ReapZnodes& reap, const Execution& run);
Result<ZnodesChanged> Execute(const SetZnodeConfig& config, const Execution& run);
Result<ZnodesChanged> Execute(const ImportZnodes& step, const Execution& run);

// Deletes the ephemeral znodes of an ended session under one zxid. Does nothing if `id` is not a ZooKeeper session.
void EndZnodeSession(SessionId id, bool expired, const Execution& run);

}  // namespace quorate::coord
