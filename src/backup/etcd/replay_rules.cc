#include "backup/etcd/replay_rules.h"

#include <algorithm>
#include <array>
#include <utility>
#include <variant>

#include "coord/errors.h"
#include "coord/plan.h"

namespace quorate::server::etcd_file {
namespace {

// etcd makes its other checks before it logs a request.
constexpr std::array kRefusalsAtApply = {Reason::kKeyNotFound,      Reason::kCompacted,
                                         Reason::kFutureRevision,   Reason::kLeaseNotFound,
                                         Reason::kLeaseExists,      Reason::kLeaseTtlTooLarge,
                                         Reason::kNoSpace,          Reason::kCorrupt,
                                         Reason::kAuthRevisionOld,  Reason::kInvalidAuthManagement,
                                         Reason::kPermissionDenied, Reason::kPermissionNotGranted,
                                         Reason::kRootUserMissing,  Reason::kRootRoleMissing,
                                         Reason::kUserNameEmpty,    Reason::kUserExists,
                                         Reason::kUserNotFound,     Reason::kRoleNameEmpty,
                                         Reason::kRoleExists,       Reason::kRoleNotFound,
                                         Reason::kRoleNotGranted};

// Returns the part of a transaction that all versions check. Older ones ignore nested transactions, and the lease and
// prev_kv of a put.
coord::CommandBody AlwaysCheckedPart(coord::TxnRequest txn) {
  for (std::vector<coord::RequestOp>* branch : {&txn.success, &txn.failure}) {
    std::erase_if(*branch, [](const coord::RequestOp& op) {
      return std::holds_alternative<std::shared_ptr<const coord::TxnRequest>>(op);
    });
    for (coord::RequestOp& op : *branch) {
      auto* const put = std::get_if<coord::PutRequest>(&op);
      if (put == nullptr) continue;
      put->lease = 0;
      put->prev_kv = false;
    }
  }
  return txn;
}

bool EveryEtcdRefuses(const coord::Command& command, Reason reason, const coord::Machine& machine) {
  if (std::ranges::count(kRefusalsAtApply, reason) == 0) return false;
  const coord::Identity user{command.envelope.principal, command.envelope.auth_revision};
  const coord::Access& access = machine.access();
  const bool is_permitted = access.CheckCommand(user, coord::Plan(command.body)).ok();
  // Older versions check no permissions between an alarm and their next restart. The alarm still stops a put.
  if (!is_permitted && !machine.alarms().empty()) return std::holds_alternative<coord::PutRequest>(command.body);
  // Older versions grant a permission for an empty range.
  if (std::holds_alternative<coord::GrantPermission>(command.body)) return reason != Reason::kInvalidAuthManagement;
  // Newer versions let root revoke a lease with an outdated token.
  if (std::holds_alternative<coord::LeaseRevokeRequest>(command.body))
    return reason != Reason::kAuthRevisionOld || !access.CheckAdmin(user).ok();
  const auto* txn = std::get_if<coord::TxnRequest>(&command.body);
  if (txn == nullptr) return true;
  const coord::CommandBody checked = AlwaysCheckedPart(*txn);
  if (reason == Reason::kNoSpace) return coord::Plan(checked).added_bytes() > 0;
  if (is_permitted) return true;
  const coord::KeyAccesses accesses = coord::Plan(checked).accesses();
  return accesses.begin() != accesses.end() && !access.CheckCommand(user, coord::Plan(checked)).ok();
}

}  // namespace

Status ApplyAsEtcd(coord::Command command, host::OfflineMachine& state) {
  const coord::Machine& machine = state.machine();
  if (const auto* revoke = std::get_if<coord::LeaseRevokeRequest>(&command.body)) {
    const std::optional<coord::LeaseInfo> lease = machine.Lease(revoke->id, /*with_keys=*/true);
    if (!lease || lease->keys.empty())
      command.envelope.auth_revision = coord::kServerAuthRevision;  // etcd checks only keys.
  }
  consensus::Entry entry;
  entry.index = machine.applied().Next();  // Entries are renumbered, because those that change nothing are skipped.
  entry.kind = consensus::EntryKind::kCommand;
  entry.payload = Bytes(coord::EncodeCommand(command));
  ASSIGN_OR_RETURN(const std::unique_ptr<replica::Outcome> outcome, state.ApplyEntry(entry));
  const Status& status = dynamic_cast<const coord::CommandOutcome&>(*outcome).status;
  if (status.ok() || EveryEtcdRefuses(command, status.reason(), machine)) return Status::Ok();
  return {StatusCode::kUnimplemented,
          "etcd may have applied this request, but Quorate refuses it (" + status.message() + ")"};
}

}  // namespace quorate::server::etcd_file
