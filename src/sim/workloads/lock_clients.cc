#include "sim/workloads/lock_clients.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "coord/lock/fencing.h"
#include "sim/core/history.h"

namespace quorate::sim {
namespace {

constexpr std::int64_t kFirstLockSession = std::int64_t{1} << 44;  // Far from the session ids of other workloads.
constexpr std::uint64_t kLockCount = 3;
constexpr std::uint32_t kSemaphorePermits = 2;
constexpr std::size_t kClaimsKept = 4;
constexpr std::uint64_t kLockTtlMs = 2'000;
constexpr std::uint64_t kSafeNs = kLockTtlMs * kMillisecond * 94 / 100;  // A leader's clock may run 5% fast.

std::string GuardedPrefix(const std::string& lock) {
  return "G/" + lock + "/";  // Sorts before the keys of all other workloads.
}

}  // namespace

LockClients::LockClients(std::uint64_t seed, const Scenario& scenario, Cluster& cluster)
    : count_(scenario.lockers),
      cluster_(cluster),
      random_(SeededRandom::ForPurpose(seed, "locks")),
      last_session_(kFirstLockSession) {}

void LockClients::Start() {
  clients_.resize(random_.Between(count_.low, count_.high));
  for (Client& client : clients_) ScheduleNextStep(client);
}

void LockClients::ScheduleNextStep(Client& client) {
  const std::uint64_t pause_ms = random_.Below(random_.Chance(10) ? 2 * kLockTtlMs : 100);
  cluster_.scheduler().After(pause_ms * kMillisecond, kSimulator, [this, &client] {
    if (stopped_) return;
    DoRandomAction(client);
    ScheduleNextStep(client);
  });
}

void LockClients::DoRandomAction(Client& client) {
  if (client.lease == 0) return GrantLease(client);
  const auto open = std::count_if(client.claims.begin(), client.claims.end(),
                                  [](const auto& candidate) { return !candidate->ended; });
  if (open == 0 || (open == 1 && random_.Chance(100))) return Acquire(client);
  const std::shared_ptr<Claim> claim = random_.Chance(500) ? client.claims.back() : random_.Pick(client.claims);
  const std::uint64_t draw = random_.Below(100);
  if (draw < 3) return RevokeLease(client);
  if (draw < 10) return RunAdminCommand();
  if (draw < 18 && claim->request.call != 0) return SendAcquire(claim);
  if (draw < (claim->token == 0 ? 22 : 40)) return Release(*claim);
  if (draw < 60 || claim->token == 0) return Renew(claim);
  Write(*claim);
}

void LockClients::GrantLease(Client& client) {
  client.lease = ++last_session_;
  client.calls = 0;
  Propose({{}, coord::LeaseGrantRequest{client.lease, kLockTtlMs / 1'000}});
}

void LockClients::RevokeLease(Client& client) {
  for (const auto& claim : client.claims) claim->ended = claim->ended || claim->request.session == client.lease;
  Propose({{}, coord::LeaseRevokeRequest{std::exchange(client.lease, 0)}});
}

void LockClients::Acquire(Client& client) {
  if (client.claims.size() == kClaimsKept) {
    if (!client.claims.front()->ended) Release(*client.claims.front());
    client.claims.erase(client.claims.begin());
  }
  coord::AcquireLock& request = client.claims.emplace_back(std::make_shared<Claim>())->request;
  const std::uint64_t number = random_.Below(kLockCount);
  request.lock = Numbered("L", number);
  request.mode = static_cast<coord::LockMode>(random_.Chance(600) ? number : random_.Below(3));
  request.places = request.mode == coord::LockMode::kSemaphore ? kSemaphorePermits : 0;
  request.no_wait = random_.Chance(150);
  if (random_.Chance(300)) request.wait_ms = random_.Between(1, 1'000);
  if (random_.Chance(200)) {
    request.session = ++last_session_;
    request.ttl_ms = kLockTtlMs;
  } else {
    request.session = client.lease;
    request.call = ++client.calls;
    Propose({{}, coord::LeaseRenewRequest{client.lease}},
            [&client, lease = client.lease](Member&, const auto& outcome) {
              if (client.lease == lease && std::get<coord::LeaseRenewResponse>(outcome.body).ttl == 0) client.lease = 0;
            });
  }
  SendAcquire(client.claims.back());
}

// The AwaitTicket request is never cancelled. If a member fails to answer it, Machine::accounts shows the leftover
// listener at the end of the run.
void LockClients::SendAcquire(const std::shared_ptr<Claim>& claim) {
  Propose({{}, claim->request}, [this, claim](Member& member, const coord::CommandOutcome& outcome) {
    if (!outcome.status.ok()) return OnTicketState(*claim, {outcome.status, {}});
    const auto& state = std::get<coord::TicketState>(outcome.body);
    OnTicketState(*claim, state);
    if (!state.end_status.ok()) return;
    member.backend().Read({}, coord::AwaitTicket{state.ticket.lock, state.ticket.id, state.ticket.token == 0},
                          [this, claim](const Result<coord::Answer>& update) {
                            OnTicketState(*claim, std::get<coord::TicketState>(update->body));
                          });
  });
}

void LockClients::Renew(const std::shared_ptr<Claim>& claim) {
  if (claim->ticket == 0) return;
  Propose({{}, coord::RenewLock{{claim->request.lock, claim->request.session, claim->ticket}}},
          [this, claim, sent_ns = cluster_.scheduler().now()](Member&, const coord::CommandOutcome& outcome) {
            if (!outcome.status.ok()) return OnTicketState(*claim, {outcome.status, {}});
            claim->safe_until_ns = std::max(claim->safe_until_ns, sent_ns + kSafeNs);
            OnTicketState(*claim, std::get<coord::TicketState>(outcome.body));
          });
}

void LockClients::Release(Claim& claim) {
  coord::TicketRef name{claim.request.lock, claim.request.session, claim.ticket,
                        claim.ticket == 0 ? claim.request.call : 0};
  if (name.ticket != 0 && random_.Chance(50)) {
    ++name.session;  // Try to release the ticket from another session.
  } else {
    claim.ended = true;
  }
  if (name.ticket != 0 || name.call != 0) Propose({{}, coord::ReleaseLock{std::move(name)}});
}

void LockClients::Write(const Claim& claim) {
  const std::string& lock = claim.request.lock;
  coord::PutRequest put;
  put.key = GuardedPrefix(lock) + std::to_string(random_.Below(3));
  put.value = Bytes(std::to_string(claim.token));
  if (random_.Chance(400)) put.lease = claim.request.session;
  const coord::DeleteRangeRequest erase{random_.Chance(500) ? "G" : GuardedPrefix(lock), put.key};
  coord::TxnRequest txn;
  txn.success = {put};
  if (random_.Chance(500)) txn.success = {std::make_shared<const coord::TxnRequest>(txn)};
  if (random_.Chance(500)) txn.failure = {erase};
  if (random_.Chance(600)) {
    txn.compares = {{coord::Compare::Result::kEqual, coord::Compare::Target::kMod,
                     std::string(coord::kFenceKeyPrefix) + lock, "", claim.token, ""}};
  }
  coord::Command command{{}, random_.Pick(std::vector<coord::CommandBody>{put, erase, txn})};
  if (random_.Chance(700)) command.envelope.fences = {{0, random_.Chance(700) ? lock : "", claim.token}};
  if (random_.Chance(30)) command.envelope.force = {"operator", "it has to be"};
  Propose(command);
}

void LockClients::RunAdminCommand() {
  const std::string lock = Numbered("L", random_.Below(kLockCount));
  if (random_.Chance(100)) return Propose({{}, coord::BreakLock{lock, 0, "operator", "it hangs"}});
  if (random_.Chance(100)) return Propose({{}, coord::RemoveGuard{lock, GuardedPrefix(lock), "", ""}});
  Propose({{}, coord::AddGuard{lock, GuardedPrefix(lock)}});
}

void LockClients::OnTicketState(Claim& claim, const coord::TicketState& state) {
  if (!state.end_status.ok()) {
    claim.ended = true;
    return;
  }
  const coord::Ticket& ticket = state.ticket;
  const Revision expected_token = cluster_.monitor().model().locks().TokenOf(ticket.id);
  if ((claim.ticket != 0 && claim.ticket != ticket.id) || (ticket.token != 0 && ticket.token != expected_token)) {
    cluster_.monitor().Report("locks", "the client with ticket " + std::to_string(claim.ticket) + " received ticket " +
                                           std::to_string(ticket.id) + " with token " + std::to_string(ticket.token) +
                                           "; its token is " + std::to_string(expected_token));
  }
  claim.ticket = ticket.id;
  claim.token = std::max(claim.token, ticket.token);
  if (claim.token != 0) CheckExclusion(claim);
}

void LockClients::CheckExclusion(const Claim& claim) {
  std::uint32_t holders = 1;
  for (const Client& client : clients_) {
    for (const auto& other : client.claims) {
      const bool assumes_held = other->token != 0 && !other->ended && other->safe_until_ns > cluster_.scheduler().now();
      if (!assumes_held || other->request.lock != claim.request.lock || other->ticket >= claim.ticket) continue;
      if (cluster_.monitor().model().locks().WasBroken(other->ticket)) continue;
      const coord::LockMode mode = claim.request.mode;
      if (mode == other->request.mode && (mode == coord::LockMode::kShared || ++holders <= claim.request.places))
        continue;
      cluster_.monitor().Report("locks", "ticket " + std::to_string(claim.ticket) + " was granted " +
                                             claim.request.lock + " within the TTL of ticket " +
                                             std::to_string(other->ticket));
    }
  }
}

void LockClients::Propose(const coord::Command& command, const ResponseCallback& on_response) {
  const std::vector<Member*> members = cluster_.WithStanding(Standing::kMember);
  Member* member = members.empty() ? nullptr : random_.Pick(members);
  if (member == nullptr || !member->running()) return;
  cluster_.scheduler().After(0, member->process(), [member, command, on_response] {
    member->backend().Propose({}, coord::Command(command),
                              [member, on_response](const Result<coord::CommandOutcome>& outcome) {
                                if (outcome.ok() && on_response) on_response(*member, *outcome);
                              });
  });
}

}  // namespace quorate::sim
