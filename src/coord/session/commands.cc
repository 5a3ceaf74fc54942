#include "coord/session/commands.h"

#include "coord/execution.h"
#include "coord/plan.h"
#include "coord/txn/participant.h"

namespace quorate::coord {
namespace {

constexpr std::uint64_t kLeaseBytes = 64;  // etcd's estimate.

// Calls `end`, which ends some of the sessions in `ids` and deletes their keys in one revision. Then deletes the
// ephemeral znodes of the ended sessions, and grants their locks to the next waiters.
template <typename End>
auto EndSessions(const std::vector<std::int64_t>& ids, const Execution& run, End end) {
  run.state.timeline->Begin();
  auto response = end();
  run.CommitKeys();
  for (const std::int64_t id : ids) {
    if (run.state.sessions.Exists(id)) continue;
    EndZnodeSession(SessionId(static_cast<std::uint64_t>(id)), run);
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
  return EndSessions({revoke.id}, run, [&] { return run.state.sessions.Revoke(revoke); });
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
  return EndSessions(expire.leases, run, [&] { return run.state.sessions.Expire(expire, run.now_ns()); });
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
  return EndSessions({id}, run, [&] { return run.state.sessions.Close(close); });
}

Result<RenewSessionsResponse> Execute(const RenewSessionsRequest& renew, const Execution& run) {
  return run.state.sessions.Renew(renew, run.now_ns());
}

}  // namespace quorate::coord
