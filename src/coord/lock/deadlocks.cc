#include "coord/lock/deadlocks.h"

#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <string_view>

namespace quorate::coord {
namespace {

class WaitGraph {
 public:
  explicit WaitGraph(const Locks& locks) : locks_(locks) {
    for (const auto& [token, id] : locks.holding()) {
      const Locks::Thread thread = Locks::ThreadOf(locks.ticket(id));
      const auto wait = locks.waiting().lower_bound({thread, 0});
      if (wait != locks.waiting().end() && wait->first == thread) threads_[thread].holds.insert(id);
    }
    if (threads_.size() < 2) threads_.clear();
    for (auto& [thread, tickets] : threads_) Add(thread, &tickets);
  }

  // Repeatedly removes the threads whose waits can all be granted, and treats their locks as released.
  void Reduce() {
    std::vector<std::string_view> pending_locks;
    pending_locks.reserve(queues_.size());
    for (const auto& [name, queue] : queues_) pending_locks.push_back(name);
    while (!pending_locks.empty()) {
      Queue& queue = queues_[pending_locks.back()];
      Advance(*locks_.FindLock(pending_locks.back()), &queue);
      pending_locks.pop_back();
      while (!queue.waits.empty() && *queue.waits.begin() < queue.first_blocked) {
        const TicketId served = queue.waits.extract(queue.waits.begin()).value();
        Tickets& thread = ThreadOf(served);
        thread.waits.erase(served);
        if (!thread.waits.empty()) continue;
        for (const TicketId held : thread.holds) {
          QueueOf(held).holds.erase(held);
          pending_locks.push_back(locks_.ticket(held).lock);
        }
      }
    }
  }

  // After Reduce, every remaining waiter is blocked by a holder that waits too, so every walk ends in a cycle.
  std::vector<TicketId> FindCycle() {
    const auto blocked =
        std::find_if(threads_.begin(), threads_.end(), [](const auto& entry) { return !entry.second.waits.empty(); });
    if (blocked == threads_.end()) return {};
    const auto blocking_holder = [this](TicketId waiter) { return *QueueOf(waiter).holds.begin(); };
    const auto next = [&](TicketId waiter) { return *ThreadOf(blocking_holder(waiter)).waits.rbegin(); };
    TicketId in_cycle = *blocked->second.waits.rbegin();
    for (std::set<TicketId> visited; visited.insert(in_cycle).second;) in_cycle = next(in_cycle);
    TicketId youngest = in_cycle;
    for (TicketId waiter = next(in_cycle); waiter != in_cycle; waiter = next(waiter))
      youngest = std::max(youngest, waiter);
    std::vector<TicketId> cycle;
    for (TicketId waiter = youngest; cycle.empty() || waiter != youngest; waiter = next(waiter)) {
      cycle.insert(cycle.end(), {waiter, blocking_holder(waiter)});
    }
    return cycle;
  }

 private:
  // The graph has only threads that both hold and wait. Any other thread finishes once its locks are granted.
  struct Tickets {
    std::set<TicketId> holds, waits;
  };
  struct Queue : Tickets {
    TicketId first_blocked = 0;  // The waiters ahead of this ticket in the lock's queue can be granted.
  };

  Tickets& ThreadOf(TicketId id) { return threads_[Locks::ThreadOf(locks_.ticket(id))]; }
  Queue& QueueOf(TicketId id) { return queues_[locks_.ticket(id).lock]; }

  void Add(const Locks::Thread& thread, Tickets* tickets) {
    std::set<std::string_view> held;
    for (const TicketId id : tickets->holds) held.insert(locks_.ticket(id).lock);
    for (auto it = locks_.waiting().lower_bound({thread, 0}); it != locks_.waiting().end() && it->first == thread;
         ++it) {
      if (held.contains(locks_.ticket(it->second).lock)) continue;
      tickets->waits.insert(it->second);
      QueueOf(it->second).waits.insert(it->second);
    }
    if (tickets->waits.empty()) return;
    for (const TicketId id : tickets->holds) QueueOf(id).holds.insert(id);
  }

  void Advance(const Locks::Lock& lock, Queue* queue) const {
    auto waiter = queue->holds.empty() ? lock.waiters.end() : lock.waiters.lower_bound(queue->first_blocked);
    while (waiter != lock.waiters.end() &&
           IsCompatible(locks_.ticket(*waiter), locks_.ticket(*queue->holds.begin()), queue->holds.size())) {
      ++waiter;
    }
    queue->first_blocked = waiter == lock.waiters.end() ? std::numeric_limits<TicketId>::max() : *waiter;
  }

  const Locks& locks_;
  std::map<Locks::Thread, Tickets> threads_;
  std::map<std::string_view, Queue> queues_;
};

}  // namespace

std::vector<TicketId> FindDeadlock(const Locks& locks) {
  if (locks.waiting().size() < 2) return {};
  WaitGraph graph(locks);
  graph.Reduce();
  return graph.FindCycle();
}

}  // namespace quorate::coord
