#include "coord/auth/access.h"

#include <set>

#include "base/limits/sliced_task.h"
#include "base/prefix.h"
#include "coord/errors.h"
#include "coord/lock/fencing.h"

namespace quorate::coord {

Status Access::CheckCommand(const Identity& who, const Plan& plan) const {
  if (open()) return {};
  switch (plan.kind().auth_rule) {
    case AuthRule::kInternal:
      return {};
    case AuthRule::kAdmin:
      return auth_.CheckAdmin(who);
    case AuthRule::kAuthenticated:
      RETURN_IF_ERROR(auth_.CheckUser(who));
      return CheckTouches(who, plan.accesses());
    case AuthRule::kKeyPermission:
      return CheckTouches(who, plan.accesses());
  }
  return errors::PermissionDenied();
}

Status Access::CheckReadTxn(const Identity& who, const TxnRequest& txn) const {
  if (open()) return {};
  RETURN_IF_ERROR(auth_.CheckUser(who));  // an empty one reads the revision
  return CheckTouches(who, KeyAccessesOf(txn));
}

// In all branches: whether the compares hold is for those to know who may do either.
Status Access::CheckTouches(const Identity& who, const KeyAccesses& touches) const {
  std::set<std::int64_t> checked_sessions;
  for (const KeyAccess& touch : touches) {
    switch (touch.type) {
      case KeyAccess::Type::kReads:
        RETURN_IF_ERROR(auth_.CheckKeys(who, touch.key, touch.end, Permission::Type::kRead));
        break;
      case KeyAccess::Type::kWrites:
        RETURN_IF_ERROR(auth_.CheckKeys(who, touch.key, touch.end, Permission::Type::kWrite));
        break;
      case KeyAccess::Type::kCompares: {
        const std::optional<std::string_view> lock = fencing_.LockNameOf(touch.key, touch.end);
        RETURN_IF_ERROR(lock ? CheckSeesLock(who, *lock) : CheckRead(who, touch.key, touch.end));
        break;
      }
      case KeyAccess::Type::kGuards:
        RETURN_IF_ERROR(auth_.CheckKeys(who, touch.key, PrefixEnd(std::string(touch.key)), Permission::Type::kWrite));
        break;
      case KeyAccess::Type::kKeepsSessionKeys:
      case KeyAccess::Type::kDeletesSessionKeys:
        if (checked_sessions.insert(touch.session).second) RETURN_IF_ERROR(CheckWritesKeysOf(who, touch.session));
    }
  }
  return {};
}

// Who keeps a lease, or attaches a key to it, has a say in the lives of all keys that are attached.
Status Access::CheckWritesKeysOf(const Identity& who, std::int64_t session) const {
  if (auth_.CheckAdmin(who).ok()) return {};
  RETURN_IF_ERROR(auth_.CheckUser(who));
  if (sessions_.KeyCount(session) == 0) return {};
  // Usually one permission covers all the keys. Then a put or a renewal does not visit them.
  const auto [first, last] = sessions_.KeyBoundsOf(session);
  if (auth_.CheckKeys(who, first, std::string(last) + '\0', Permission::Type::kWrite).ok()) return {};
  for (const std::string_view key : sessions_.KeysOf(session)) {
    SlicedTask::CountWork(kCopyWork);
    RETURN_IF_ERROR(auth_.CheckKeys(who, key, {}, Permission::Type::kWrite));
  }
  return {};
}

Status Access::CheckLeaseKeys(const Identity& who, std::int64_t lease) const {
  if (!auth_.enabled() || auth_.CheckAdmin(who).ok()) return {};
  RETURN_IF_ERROR(auth_.CheckUser(who));
  for (const std::string_view key : sessions_.KeysOf(lease)) {
    SlicedTask::CountWork(kVisitWork);
    RETURN_IF_ERROR(CheckRead(who, key, {}));
  }
  return {};
}

Status Access::CheckSeesLock(const Identity& who, std::string_view lock) const {
  return CheckRead(who, lock, {}).ok() ? Status() : auth_.CheckKeys(who, lock, {}, Permission::Type::kWrite);
}

Status Access::CheckAllLeases(const Identity& who) const {
  if (!auth_.enabled() || auth_.CheckAdmin(who).ok()) return {};
  RETURN_IF_ERROR(auth_.CheckUser(who));
  for (const std::int64_t lease : sessions_.All()) RETURN_IF_ERROR(CheckLeaseKeys(who, lease));
  return {};
}

}  // namespace quorate::coord
