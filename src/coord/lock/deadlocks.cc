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

  void Reduce() {
    std::vector<std::string_view> open;
    open.reserve(queues_.size());
    for (const auto& [name, queue] : queues_) open.push_back(name);
    while (!open.empty()) {
      Queue& queue = queues_[open.back()];
      Advance(*locks_.FindLock(open.back()), &queue);
      open.pop_back();
      while (!queue.waits.empty() && *queue.waits.begin() < queue.first_stuck) {
        const TicketId served = queue.waits.extract(queue.waits.begin()).value();
        Tickets& thread = ThreadOf(served);
        thread.waits.erase(served);
        if (!thread.waits.empty()) continue;
        for (const TicketId held : thread.holds) {
          QueueOf(held).holds.erase(held);
          open.push_back(locks_.ticket(held).lock);
        }
      }
    }
  }

  // After the reduction every waiter has a holder before it, and every holder waits: any walk comes round.
  std::vector<TicketId> Cycle() {
    const auto stuck =
        std::find_if(threads_.begin(), threads_.end(), [](const auto& one) { return !one.second.waits.empty(); });
    if (stuck == threads_.end()) return {};
    const auto holder_before = [this](TicketId waiter) { return *QueueOf(waiter).holds.begin(); };
    const auto next = [&](TicketId waiter) { return *ThreadOf(holder_before(waiter)).waits.rbegin(); };
    TicketId within = *stuck->second.waits.rbegin();
    for (std::set<TicketId> seen; seen.insert(within).second;) within = next(within);
    TicketId youngest = within;
    for (TicketId waiter = next(within); waiter != within; waiter = next(waiter)) youngest = std::max(youngest, waiter);
    std::vector<TicketId> cycle;
    for (TicketId waiter = youngest; cycle.empty() || waiter != youngest; waiter = next(waiter)) {
      cycle.insert(cycle.end(), {waiter, holder_before(waiter)});
    }
    return cycle;
  }

 private:
  // Of threads that both hold and wait; all others finish when they are let.
  struct Tickets {
    std::set<TicketId> holds, waits;
  };
  struct Queue : Tickets {
    TicketId first_stuck = 0;  // who is before it in the lock's queue can be served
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
    auto waiter = queue->holds.empty() ? lock.waiters.end() : lock.waiters.lower_bound(queue->first_stuck);
    while (waiter != lock.waiters.end() &&
           FitsBeside(locks_.ticket(*waiter), locks_.ticket(*queue->holds.begin()), queue->holds.size())) {
      ++waiter;
    }
    queue->first_stuck = waiter == lock.waiters.end() ? std::numeric_limits<TicketId>::max() : *waiter;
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
  return graph.Cycle();
}

}  // namespace quorate::coord
