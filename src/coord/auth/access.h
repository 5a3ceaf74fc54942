// Access: who may do what: etcd's rules for every command and every read.
//
// Owned by Machine. Admission asks it about each command when that is executed, and about each read when that is
// answered; frontends ask it about what is neither. Thread rule: the owner's thread. For commands deterministic: tables
// and command, nothing else.
//
// Unless auth is enabled, everything is allowed.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/result.h"
#include "coord/auth/auth.h"
#include "coord/plan.h"
#include "coord/session/sessions.h"

namespace quorate::coord {

class Fencing;

class Access {
 public:
  Access(const Auth& auth, const Sessions& sessions, const Fencing& fencing)
      : auth_(auth), sessions_(sessions), fencing_(fencing) {}

  bool open() const { return !auth_.enabled(); }  // to everybody, for everything
  Status CheckCommand(const Identity& who, const Plan& plan) const;
  Status CheckRead(const Identity& who, std::string_view key, std::string_view end) const {
    return auth_.CheckKeys(who, key, end, Permission::Type::kRead);
  }
  Status CheckReadTxn(const Identity& who, const TxnRequest& txn) const;
  Status CheckUser(const Identity& who) const { return auth_.CheckUser(who); }
  Status CheckAdmin(const Identity& who) const { return auth_.CheckAdmin(who); }
  // What is attached to a lease, or to any: who may not read all of it must not be told.
  Status CheckLeaseKeys(const Identity& who, std::int64_t lease) const;
  Status CheckAllLeases(const Identity& who) const;
  // Its holders and tokens are told to who may read or write the key of its name.
  Status CheckSeesLock(const Identity& who, std::string_view lock) const;

 private:
  Status CheckTouches(const Identity& who, const KeyAccesses& touches) const;
  Status CheckWritesKeysOf(const Identity& who, std::int64_t session) const;

  const Auth& auth_;
  const Sessions& sessions_;
  const Fencing& fencing_;
};

}  // namespace quorate::coord
