// AdmissionQueue holds the client requests of one node that may not start yet. A request waits if a rate limit is used
// up, or if it is a write and its space's WriteWindow is full. Any thread may call it.
//
// Each space has its own queue and window, so a space that cannot commit delays no other. Within a space, connections
// get equal shares of bytes, by self-clocked fair queueing. Under a rate limit, callers get equal shares of it.
//
// Invariants:
//  1. The requests of one connection in one space start in the order of their arrival, apart from releases.
//  2. A release starts only after the writes that its connection or caller has queued earlier have ended. Otherwise
//     such a write could land under the next holder of the lock. A caller belongs to one space, and anonymous clients
//     on one host count as one caller. A waiting release holds back no later request, or a busy connection would stay
//     at one release per commit.
//  3. A write that may be a release keeps its place in its connection. It also waits for the earlier writes of its
//     caller that were queued during congestion. If it waited for all, such waits could keep each other going.
//  4. A refused or cancelled request never starts, so it has no effect.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "requests/rate_limiter.h"
#include "requests/write_window.h"

namespace quorate::requests {

inline constexpr std::string_view kAnonymous = "(anonymous)";
// Counted for each request in addition to its size, so that a bound on bytes also bounds the number of requests.
inline constexpr std::uint64_t kRequestOverheadBytes = 512;

class Request;
struct Ticket;

// The tickets of one thread that have left the queue. `notify` runs on any thread, and must only schedule work.
struct Inbox {
  std::function<void()> notify;
  std::list<Ticket*> tickets = {};
};

struct SpaceQueue {
  std::atomic<bool> has_limits = false;  // The only field that may be used outside AdmissionQueue.
  std::string name;
  std::vector<std::shared_ptr<RateLimiter>> limiters;
  WriteWindow window;
  std::map<std::uint64_t, std::list<Ticket*>> by_connection;
  std::set<std::pair<std::uint64_t, std::uint64_t>> turns;  // The tag of each connection's first ticket, and its id.
  std::uint64_t current_tag = 0;
  std::map<std::string, std::uint64_t> caller_tags;  // The latest tag of each caller that a limit covers.
};

// The place of one request in the queue, and what the request holds once it has started.
struct Ticket {
  enum class State : std::uint8_t { kQueued, kInInbox, kTaken };
  struct Charge {
    std::shared_ptr<RateLimiter> limiter;
    double advance = 0;
    bool paid = false;
  };

  // ---- Set before Enter
  Request* request = nullptr;
  Inbox* inbox = nullptr;
  std::shared_ptr<SpaceQueue> space;
  std::uint64_t connection = 0;
  std::uint64_t bytes = 0;
  bool is_limitable = false, is_write = false, is_release = false, may_release = false, needs_window = false;
  std::uint64_t start_anyway_after_ns = 0;  // If not zero, no limit or window delays the request for longer.

  // ---- Results. Read them only after the ticket has started, was taken from its inbox, or has left.
  bool refused = false;
  bool over_limit = false;

  // ---- For AdmissionQueue
  State state = State::kTaken;
  std::list<Ticket*>::iterator position;
  std::uint64_t arrival_ns = 0, sequence = 0, tag = 0;
  std::string caller;
  // Name sets of writes, for invariants 2 and 3: those that the ticket waits for, and those that it belongs to.
  std::vector<std::string> awaited_sets, joined_sets;
  std::vector<Charge> charges;
  WriteWindow::Slot slot;
};

class AdmissionQueue {
 public:
  static constexpr std::uint64_t kLimitWaitMaxNs = kSecond;
  static constexpr std::uint64_t kQueuedBytesMax = 256 << 20;

  enum class Outcome : std::uint8_t { kSucceeded, kFailed, kNoCredentials };

  void SetElectionTimeout(std::uint64_t timeout_ns);  // A write may queue for as long as a proposal may take.
  std::shared_ptr<SpaceQueue> SpaceNamed(std::string_view name);
  void SetLimits(const std::vector<RateLimit>& limits);  // Also forgets the spaces that are no longer in use.

  // Returns true if the request may start at once. Otherwise the ticket appears in its inbox later. `must_queue` says
  // that an earlier request of the connection has not started yet.
  bool Enter(Ticket& ticket, std::string_view caller, std::string_view host, bool must_queue, std::uint64_t now_ns);
  // Starts or refuses the requests whose time has come. Call it every few milliseconds while any ticket waits.
  void Poll(std::uint64_t now_ns);
  Ticket* Take(Inbox& inbox);  // Returns null if the inbox is empty.
  // Call it once for each ticket, in any state, when its request has ended.
  void Leave(Ticket& ticket, Outcome outcome, std::uint64_t response_bytes, std::uint64_t now_ns);

 private:
  enum class Obstacle : std::uint8_t { kNone, kEarlierWrite, kLimit, kWindow };

  Obstacle FindObstacle(Ticket& ticket, std::uint64_t now_ns) const;
  void Enqueue(Ticket& ticket);
  void Dequeue(Ticket& ticket);
  // Serves the connections in turn. Unless `visit_all` is set, it stops when the window is full.
  void Serve(SpaceQueue& space, bool visit_all, std::uint64_t now_ns);

  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<SpaceQueue>, std::less<>> spaces_;
  std::set<std::shared_ptr<SpaceQueue>> busy_spaces_;
  std::set<std::pair<std::string, std::uint64_t>> unfinished_writes_;  // Pairs of a set and a ticket's sequence.
  std::uint64_t wait_max_ns_ = 7 * kSecond;
  std::uint64_t last_sequence_ = 0;
  std::uint64_t queued_bytes_ = 0;
};

}  // namespace quorate::requests
