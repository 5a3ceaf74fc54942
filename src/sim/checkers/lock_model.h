// LockModel: what locks and guards must do, written the simplest way: one list of tickets, searched for each question.
//
// A part of Model, which has the sessions and keys. Thread rule: one thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coord/command.h"

namespace quorate::sim {

class Model;

class LockModel {
 public:
  explicit LockModel(Model& model) : model_(model) {}

  Result<coord::TicketState> Run(const coord::AcquireLock& acquire);
  Result<coord::TicketState> Run(const coord::RenewLock& renew);
  Result<coord::LocksChanged> Run(const coord::ReleaseLock& release);
  Result<coord::LocksChanged> Run(const coord::BreakLock& request);
  Result<coord::LocksChanged> Run(const coord::AddGuard& add);
  Result<coord::LocksChanged> Run(const coord::RemoveGuard& remove);
  Result<coord::LocksChanged> Run(const coord::ExpireLockWaits&);
  Result<coord::LocksChanged> Run(const coord::ResolveDeadlock& end);
  // After each command: tickets end with their sessions, and what is free is granted.
  void AfterCommand();

  static std::optional<coord::Fence> FenceOf(const coord::Compare& compare);  // clients here ask "mod revision equals"
  std::vector<coord::Fence> FencesOf(std::int64_t session) const;
  const coord::Ticket* HolderOf(const coord::Fence& fence) const;
  bool MayWrite(const coord::Envelope& envelope, std::vector<coord::Fence> fences, const std::string& key,
                const std::string& end) const;
  Revision TokenOf(coord::TicketId ticket) const;  // also when it has ended; 0: it was not granted
  bool WasBroken(coord::TicketId ticket) const { return broken_.contains(ticket); }

 private:
  const coord::Ticket* Find(const coord::TicketRef& name) const;
  bool IsGrantable(const coord::Ticket& waiter) const;
  bool WaitExpired(const coord::Ticket& ticket) const;
  void Grant(coord::Ticket* ticket, Revision token);
  void EndTicket(coord::TicketId id);

  Model& model_;
  std::map<coord::TicketId, coord::Ticket> tickets_;
  std::set<std::pair<std::int64_t, std::uint64_t>> calls_;  // session, number
  std::set<std::pair<std::string, std::string>> guards_;    // lock, prefix
  std::map<coord::TicketId, Revision> tokens_;
  std::set<coord::TicketId> broken_;
};

}  // namespace quorate::sim
