// LockClients simulates clients that acquire a few locks in random order and modes, and write to guarded keys with
// puts, deletes and transactions. The clients also pause past their TTL and continue with stale tokens, and resend old
// requests.
//
// Model checks every command. In addition, the `locks` checker verifies what the clients are told: a ticket has the
// right token, and no lock is granted while a conflicting holder is still within its TTL in real time. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coord/command.h"
#include "sim/core/random.h"
#include "sim/faults/scenario.h"
#include "sim/world/cluster.h"

namespace quorate::sim {

class LockClients {
 public:
  LockClients(std::uint64_t seed, const Scenario& scenario, Cluster& cluster);
  void Start();
  void Stop() { stopped_ = true; }

 private:
  // One acquire request, as seen by its client.
  struct Claim {
    coord::AcquireLock request;
    coord::TicketId ticket = 0;
    Revision token = 0;
    std::uint64_t safe_until_ns = 0;  // The client may rely on the lock until then, given its last successful renewal.
    bool ended = false;               // The client released the claim or learned that it ended.
  };
  struct Client {
    std::int64_t lease = 0;  // Zero if the client has no lease.
    std::uint64_t calls = 0;
    std::vector<std::shared_ptr<Claim>> claims;  // The most recent claims.
  };
  using ResponseCallback = std::function<void(Member& member, const coord::CommandOutcome& outcome)>;

  void ScheduleNextStep(Client& client);
  void DoRandomAction(Client& client);
  void GrantLease(Client& client);
  void RevokeLease(Client& client);
  void Acquire(Client& client);
  void SendAcquire(const std::shared_ptr<Claim>& claim);
  void Renew(const std::shared_ptr<Claim>& claim);
  void Release(Claim& claim);
  void Write(const Claim& claim);
  void RunAdminCommand();
  void OnTicketState(Claim& claim, const coord::TicketState& state);
  void CheckExclusion(const Claim& claim);
  // Proposes `command` on a random member. `on_response` runs only if the proposal returns an outcome.
  void Propose(const coord::Command& command, const ResponseCallback& on_response = {});

  const Span count_;
  Cluster& cluster_;
  SeededRandom random_;
  bool stopped_ = false;
  std::vector<Client> clients_;
  std::int64_t last_session_;
};

}  // namespace quorate::sim
