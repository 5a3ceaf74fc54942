// Partitions shares the partitions of a lock among its workers. A worker is a ticket that holds the lock in mode
// kPartitioned, so it joins, renews and ends like any other holder. Each grant of a partition has its own fencing
// token. Grants, and the marks of leaving workers, are rows in Table::kLock. Everything else is derived from them.
//
// The rules are:
// 1. The workers of a lock are ranked by ticket id. With N partitions and W workers, each worker's quota is N / W, and
//    the N % W oldest workers get one more. A new worker therefore raises no other quota, and the end of a worker
//    lowers none. No partition moves between two workers that both stay.
// 2. A worker above its quota is asked to stop its newest partitions. It keeps them until it gives them back or ends.
//    The request is not stored. If the quota rises again first, a partition that comes back simply gets a new token.
// 3. A free partition goes to the oldest worker below its quota. The quotas add up to N, so no partition is free
//    between commands, unless all workers are leaving.
// 4. A leaving worker, which waits for its last functions, has no rank and no quota. Otherwise one function that hangs
//    would keep a whole share idle, and its worker would collect the partitions of each worker that ends meanwhile.
//
// A change of workers costs one step for each worker that has a quota, and one for each partition that moves.
//
// Locks owns this class, which runs on the space's strand.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "coord/lock/rows.h"
#include "coord/lock/types.h"

namespace quorate::coord {

// A restore's placeholder for a worker has no places. It gets no partitions, and makes new workers wait.
inline bool IsWorker(const Ticket& ticket) {
  return ticket.mode == LockMode::kPartitioned && ticket.token != 0 && ticket.places != 0;
}

class Partitions {
 public:
  explicit Partitions(Tables& tables) : rows_(tables), leaving_rows_(tables) {}
  // Reads the rows. Call it once, after AddWorker for each stored worker.
  void Load(const std::map<TicketId, Ticket>& tickets);

  // ---- Changes. Each REQUIRES IsWorker(worker), and a call of Assign before the command ends.
  void AddWorker(const Ticket& worker);
  void MarkLeaving(const Ticket& worker);  // Idempotent.
  void RemoveWorker(const Ticket& worker);
  // Frees the partition that has `token`. Returns false if the worker does not hold that token.
  bool GiveBack(const Ticket& worker, Revision token);
  // Grants the free partitions of `lock`. Returns the workers that have more to start or to stop.
  std::vector<TicketId> Assign(const std::string& lock, const std::function<Revision()>& next_token);

  // ---- Reads
  const PartitionOwner* Find(Revision token) const;  // Null unless a partition has the token now.
  // Lists the partitions whose tokens are above `after_token`. The result is empty if the ticket is not a worker.
  Assignment AssignmentOf(const Ticket& ticket, Revision after_token = 0) const;

 private:
  struct Worker {
    bool leaving = false;
    std::size_t quota = 0;
    absl::btree_map<Revision, std::uint32_t> partitions;  // By token.
  };
  struct Pool {
    std::uint32_t size = 0;
    std::map<TicketId, Worker> workers;
    std::size_t leaving_count = 0;
    bool workers_changed = false;
    absl::btree_set<std::uint32_t> free;
    absl::btree_set<TicketId> below_quota;
  };

  // Returns the workers whose quota has fallen below what they hold.
  static std::vector<TicketId> UpdateQuotas(Pool* pool);

  LockRows<LockRow::kPartition, PartitionOwner> rows_;
  LockRows<LockRow::kLeavingWorker, bool> leaving_rows_;
  std::map<std::string, Pool> pools_;                 // By lock.
  absl::btree_map<Revision, PartitionOwner> owners_;  // By token.
};

}  // namespace quorate::coord
