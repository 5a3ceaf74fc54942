#include "coord/session/commands.h"

#include <set>

#include "base/hex.h"
#include "base/limits/sliced_task.h"
#include "coord/execution.h"
#include "coord/plan.h"
#include "coord/txn/participant.h"

namespace quorate::coord {
namespace {

// Lists the keys of a session that this command is about to end.
void AddKeysOfSession(std::int64_t id, const char* operation, const Execution& run) {
  const Sessions& sessions = run.state.sessions;
  if (!run.changes.enabled() || !sessions.Exists(id)) return;
  const bool is_lease = sessions.record(id).kind == SessionRecord::Kind::kLease;
  const std::string owner = (is_lease ? "lease " : "session ") + Hex(id, 16);
  for (const std::string_view key : sessions.KeysOf(id)) {
    SlicedTask::CountWork(kCopyWork);
    run.changes.Add({kKeyKind, operation, std::string(key), owner, run.keys().revision() + 1});
  }
}

// Calls `end`, which ends some of the sessions in `ids` and deletes their keys in one revision. Then deletes the
// ephemeral znodes of the ended sessions, and grants their locks to the next waiters.
template <typename End>
auto EndSessions(const std::vector<std::int64_t>& ids, bool expired, const Execution& run, End end) {
  run.state.timeline->Begin();
  auto response = end();
  run.CommitKeys();
  for (const std::int64_t id : ids) {
    if (run.state.sessions.Exists(id)) continue;
    EndZnodeSession(SessionId(static_cast<std::uint64_t>(id)), expired, run);
    run.state.locks.OnSessionEnded(id);
  }
  run.GrantFreedLocks();
  return response;
}

// Succeeds if there is no such session of this kind, so that the command itself reports the missing session.
Status AuthorizeSessionEnd(std::int64_t id, SessionRecord::Kind kind, const Execution& run) {
  const Sessions& sessions = run.state.sessions;
  return sessions.Exists(id) && sessions.record(id).kind == kind ? AuthorizeSessionRelease(id, run) : Status();
}

}  // namespace

void AddKeyAccesses(const LeaseRevokeRequest& revoke, KeyAccesses* accesses) {
  accesses->DeletesSessionKeys(revoke.id);
}
void AddKeyAccesses(const LeaseRenewRequest& renew, KeyAccesses* accesses) {
  accesses->KeepsSessionKeys(renew.id);
}
void AddKeyAccesses(const ExpireRequest& expire, KeyAccesses* accesses) {
  for (const std::int64_t lease : expire.leases) accesses->DeletesSessionKeys(lease);
}
void AddKeyAccesses(const CloseSessionRequest& close, KeyAccesses* accesses) {
  accesses->DeletesSessionKeys(static_cast<std::int64_t>(close.id.value));
}
void AddKeyAccesses(const RenewSessionsRequest& renew, KeyAccesses* accesses) {
  for (const SessionId id : renew.ids) accesses->KeepsSessionKeys(static_cast<std::int64_t>(id.value));
}

std::uint64_t AddsBytes(const LeaseGrantRequest&) {
  return kLeaseBytes;
}

Result<LeaseGrantResponse> Execute(const LeaseGrantRequest& grant, const Execution& run) {
  return run.state.sessions.Grant(grant, run.now_ns());
}

Result<LeaseRevokeResponse> Execute(const LeaseRevokeRequest& revoke, const Execution& run) {
  RETURN_IF_ERROR(AuthorizeSessionEnd(revoke.id, SessionRecord::Kind::kLease, run));
  AddKeysOfSession(revoke.id, "delete", run);
  return EndSessions({revoke.id}, /*expired=*/false, run, [&] { return run.state.sessions.Revoke(revoke); });
}

Result<LeaseRenewResponse> Execute(const LeaseRenewRequest& renew, const Execution& run) {
  return run.state.sessions.Renew(renew, run.now_ns());
}

Result<ExpireResponse> Execute(const ExpireRequest& due, const Execution& run) {
  ExpireRequest expire = due;
  if (cross_space::Participant& participant = *run.state.participant; !participant.idle()) {
    std::erase_if(expire.leases, [&](std::int64_t id) { return !participant.AdmitExpiry(id); });
  }
  for (const std::int64_t id : expire.leases) {
    if (run.state.guards.empty() || !run.state.sessions.IsOverdue(id, run.now_ns())) continue;
    run.state.fencing.OnKeysExpire(run.envelope, id, run.state.sessions.KeysOf(id));
  }
  if (run.changes.wants_all_writes()) {
    for (const std::int64_t id : std::set(expire.leases.begin(), expire.leases.end())) {
      if (run.state.sessions.IsOverdue(id, run.now_ns())) AddKeysOfSession(id, "expire", run);
    }
  }
  return EndSessions(expire.leases, /*expired=*/true, run,
                     [&] { return run.state.sessions.Expire(expire, run.now_ns()); });
}

// The command exists only to carry a timestamp, which Machine applies for every command.
Result<AdvanceTimeResponse> Execute(const AdvanceTime&, const Execution&) {
  return AdvanceTimeResponse{};
}

Result<OpenSessionResponse> Execute(const OpenSessionRequest& open, const Execution& run) {
  return run.state.sessions.Open(open, run.now_ns());
}

Result<CloseSessionResponse> Execute(const CloseSessionRequest& close, const Execution& run) {
  const auto id = static_cast<std::int64_t>(close.id.value);
  RETURN_IF_ERROR(AuthorizeSessionEnd(id, SessionRecord::Kind::kNative, run));
  AddKeysOfSession(id, "delete", run);
  return EndSessions({id}, /*expired=*/false, run, [&] { return run.state.sessions.Close(close); });
}

Result<RenewSessionsResponse> Execute(const RenewSessionsRequest& renew, const Execution& run) {
  return run.state.sessions.Renew(renew, run.now_ns());
}

}  // namespace quorate::coord
