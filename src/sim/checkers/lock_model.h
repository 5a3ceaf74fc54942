// LockModel is a simple reference implementation of locks, partitions and guards. It keeps all tickets in one map and
// scans the map for every operation. It is part of Model, which holds the sessions and keys. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coord/command.h"
#include "coord/lock/rows.h"

namespace quorate::sim {

class Model;

class LockModel {
 public:
  explicit LockModel(Model& model) : model_(model) {}

  Result<coord::TicketState> Run(const coord::AcquireLock& acquire);
  Result<coord::TicketState> Run(const coord::RenewLock& renew);
  Result<coord::LocksChanged> Run(const coord::ReleaseLock& release);
  Result<coord::LocksChanged> Run(const coord::ReleasePartitions& release);
  Result<coord::LocksChanged> Run(const coord::BreakLock& request);
  Result<coord::LocksChanged> Run(const coord::AddGuard& add);
  Result<coord::LocksChanged> Run(const coord::RemoveGuard& remove);
  Result<coord::LocksChanged> Run(const coord::ExpireLockWaits&);
  Result<coord::LocksChanged> Run(const coord::ResolveDeadlock& end);
  // Removes the tickets of ended sessions and grants the locks that became free. Call it after each command.
  void AfterCommand();

  // Returns the fence that `compare` expresses, if it is on a fence key. Assumes the form "mod revision equals token",
  // the only one that simulated clients use.
  static std::optional<coord::Fence> FenceOf(const coord::Compare& compare);
  std::vector<coord::Fence> FencesOf(std::int64_t session) const;
  // Returns the granted ticket that matches `fence`, or null.
  const coord::Ticket* HolderOf(const coord::Fence& fence) const;
  // Returns whether a write to `key`, or to [key, end), is allowed. Every fence in `envelope` must be held. Unless the
  // write is forced, each guard on the range also needs a fence of its lock, in `envelope` or `fences`, that admits
  // the range.
  bool MayWrite(const coord::Envelope& envelope, std::vector<coord::Fence> fences, const std::string& key,
                const std::string& end) const;
  Revision TokenOf(coord::TicketId ticket) const;  // Also works for ended tickets. Zero if never granted.
  // Returns the worker and number of the partition that was granted with `token`, even if that grant has ended.
  std::optional<coord::PartitionOwner> GrantOf(Revision token) const;
  coord::Assignment AssignmentOf(coord::TicketId worker) const;
  std::vector<coord::TicketId> WorkersOf(const std::string& lock) const;  // Oldest first, without the leaving ones.
  bool HasLeavingWorker() const;
  bool WasBroken(coord::TicketId ticket) const { return broken_.contains(ticket); }

 private:
  const coord::Ticket* Find(const coord::TicketRef& name) const;
  bool IsGrantable(const coord::Ticket& waiter) const;
  bool WaitExpired(const coord::Ticket& ticket) const;
  void Grant(coord::Ticket* ticket, Revision token);
  void EndTicket(coord::TicketId id);
  void AssignPartitions(const std::string& lock);
  std::size_t QuotaOf(const coord::Ticket& worker) const;
  bool Admits(const coord::Fence& fence, const std::string& prefix, const std::string& key,
              const std::string& end) const;

  Model& model_;
  std::map<coord::TicketId, coord::Ticket> tickets_;
  std::set<std::pair<std::int64_t, std::uint64_t>> calls_;  // (session, call number)
  std::set<std::pair<std::string, std::string>> guards_;    // (lock, prefix)
  std::map<coord::TicketId, Revision> tokens_;
  std::set<coord::TicketId> broken_;
  std::set<coord::TicketId> leaving_;
  std::map<Revision, coord::PartitionOwner> partitions_;  // The current grants, by token.
  std::map<Revision, coord::PartitionOwner> all_grants_;
};

}  // namespace quorate::sim
