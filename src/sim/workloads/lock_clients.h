// LockClients: clients that take a few locks in any order and mode, write below their guards by every door, fall asleep
// past their TTL and go on with their old tokens, repeat old requests, and lose their members.
//
// The model judges each of their commands. What they check themselves, as `locks`, is what they are told: the right
// token, no news that a member keeps to itself, and never a grant while a holder whom it excludes counts on its TTL in
// true time. Used by sim/run. Thread rule: one thread.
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
  // One acquire, as its client sees it.
  struct Claim {
    coord::AcquireLock request;
    coord::TicketId ticket = 0;
    Revision token = 0;
    std::uint64_t safe_until_ns = 0;  // by the last renewal that was answered
    bool ended = false;               // given up, or told to have ended
  };
  struct Client {
    std::int64_t lease = 0;  // 0: has none
    std::uint64_t calls = 0;
    std::vector<std::shared_ptr<Claim>> claims;  // the last few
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
  // To any member; what has no outcome is not answered.
  void Propose(const coord::Command& command, const ResponseCallback& on_response = {});

  const Span count_;
  Cluster& cluster_;
  SeededRandom random_;
  bool stopped_ = false;
  std::vector<Client> clients_;
  std::int64_t last_session_;
};

}  // namespace quorate::sim
