// AdmissionQueue holds the client requests of one node that may not start yet. A request waits if a rate limit is used
// up, or if it is a write and its space's WriteWindow is full. Any thread may call it.
//
// Each space has its own queue and window, so a space that cannot commit delays no other. Within a space, connections
// get equal shares of bytes, by self-clocked fair queueing. Under a rate limit, callers get equal shares of it.
//
// Requests wait in lanes. Each connection has one lane for its writes, and one for its other requests.
//
// Invariants:
//  1. The requests of one lane start in the order of their arrival, whatever their spaces.
//  2. A request waits only for a limit, for the window, and for its own lane. It never waits until another request has
//     ended, because that may depend on a client.
//  3. A refused or cancelled request never starts, so it has no effect.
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
  // By caller. While its allowance lasts, a health check pays that instead of the limiters.
  std::map<std::string, std::shared_ptr<RateLimiter>> probe_allowances;
  WriteWindow window;
  std::set<std::pair<std::uint64_t, std::uint64_t>> turns;  // The tag and the lane of each ticket that heads a lane.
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
  std::uint64_t lane = 0;
  std::uint64_t bytes = 0;
  bool is_limitable = false, is_write = false, is_probe = false, needs_window = false;
  std::uint64_t start_anyway_after_ns = 0;  // If not zero, no limit or window delays the request for longer.

  // ---- Set by Enter
  bool is_under_limit = false;  // An enforced limit covers the request.

  // ---- Results. Read them only after the ticket has started, was taken from its inbox, or has left.
  bool refused = false;
  bool over_limit = false;

  // ---- For AdmissionQueue
  State state = State::kTaken;
  std::list<Ticket*>::iterator position;
  std::uint64_t arrival_ns = 0, tag = 0;
  std::string caller;
  std::vector<Charge> charges;
  WriteWindow::Slot slot;
};

class AdmissionQueue {
 public:
  static constexpr std::uint64_t kLimitWaitMaxNs = kSecond;
  static constexpr std::uint64_t kQueuedBytesMax = 256 << 20;

  enum class Outcome : std::uint8_t { kSucceeded, kFailed, kNoCredentials };

  void SetElectionTimeout(std::uint64_t timeout_ns);  // A write may queue for as long as a proposal may take.
  void SetMemoryLimit(std::uint64_t limit_bytes);     // Lowers the bound on the queued bytes on a small node.
  std::shared_ptr<SpaceQueue> SpaceNamed(std::string_view name);
  void SetLimits(const std::vector<RateLimit>& limits);  // Also forgets the spaces that are no longer in use.

  // Returns true if the request may start at once. Otherwise the ticket appears in its inbox later. `must_queue` says
  // that an earlier request of the lane has not started yet.
  bool Enter(Ticket& ticket, std::string_view caller, std::string_view host, bool must_queue, std::uint64_t now_ns);
  // Starts or refuses the requests whose time has come. Call it every few milliseconds while any ticket waits.
  void Poll(std::uint64_t now_ns);
  Ticket* Take(Inbox& inbox);  // Returns null if the inbox is empty.
  // Takes a started write out of the window, so that other connections do not wait for its client.
  void LeaveWindow(Ticket& ticket, std::uint64_t now_ns);
  // Call it once for each ticket, in any state, when its request has ended.
  void Leave(Ticket& ticket, Outcome outcome, std::uint64_t response_bytes, std::uint64_t now_ns);

 private:
  void Enqueue(Ticket& ticket);
  void Dequeue(Ticket& ticket);
  // Serves the lanes in turn. Unless `visit_all` is set, it stops when the window is full.
  void Serve(SpaceQueue& space, bool visit_all, std::uint64_t now_ns);
  void ReleaseSlot(Ticket& ticket, bool succeeded, std::uint64_t now_ns);

  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<SpaceQueue>, std::less<>> spaces_;
  std::map<std::string_view, std::shared_ptr<SpaceQueue>> busy_spaces_;  // Those with turns, by their names.
  std::map<std::uint64_t, std::list<Ticket*>> lanes_;
  std::uint64_t wait_max_ns_ = 7 * kSecond;
  std::uint64_t queued_bytes_ = 0;
  std::atomic<std::uint64_t> queued_bytes_max_ = kQueuedBytesMax;
};

}  // namespace quorate::requests
