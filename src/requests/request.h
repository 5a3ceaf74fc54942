// Request describes one client request, and is the one place that admits it and accounts for it. Client describes its
// connection. Both run on the thread of their RequestGate. Every request of every protocol takes these steps:
//
//   1. Begin     The transport has received its start.
//   2. Describe  The frontend names the space and the operation, and then sets the key and the caller.
//   3. Admit     Rate limits and the write queue decide when it may start. The frontend then authorizes and serves it.
//   4. Respond   The response is complete. This updates the metrics, and logs refusals and administrative changes.
//   5. End       The response has been sent. This updates `quorate top`, and logs a slow request.
//
// A request that fails early skips steps 2 or 3. Steps 4 and 5 take effect exactly once. If the client has no gate,
// every request is admitted and none is accounted for.
//
// The writes of a connection are admitted in order, and most are proposed at once. A write that cannot be, for example
// because its response needs buffer space first, keeps its place. Later writes then wait for their turn behind it.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/limits/log_topics.h"
#include "base/result.h"
#include "base/work_times.h"
#include "requests/request_counters.h"
#include "requests/usage_table.h"

namespace quorate::requests {

class Request;
class RequestGate;
struct SpaceQueue;
struct Ticket;

// Returns "10.0.0.1" for both "10.0.0.1:4711" and "[::ffff:10.0.0.1]:4711", which a dual-stack socket reports.
std::string HostOf(std::string_view address);

// Returns the start of `text`, with \xHH for quotes, backslashes, control characters and bytes that are not UTF-8.
std::string EscapeText(std::string_view text, std::size_t bytes_max = 512);
std::string UnescapeText(std::string_view text);

class Client {
 public:
  // `close` closes the connection. It is null for a client without one, such as the sender of a datagram.
  Client(RequestGate* gate, std::string peer, std::function<void()> close = nullptr);
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;
  ~Client() { Detach(); }

  void Detach();  // Call it when the connection has closed and its requests have ended.
  bool has_gate() const { return gate_ != nullptr; }
  std::uint64_t queued_bytes() const { return queued_bytes_; }  // Of its requests that wait to start.
  bool pipelines_writes() const { return pipelines_writes_; }   // A write has once arrived behind an unproposed one.
  // Accounts for a watch event that belongs to no request.
  void CountEvent(std::string_view key, std::size_t bytes);

  std::string address;  // HOST:PORT.
  std::string host;
  bool is_relayed = false;  // Another node has the connection, and has reported its address.
  std::string user_agent;
  std::string certificate_name;
  std::int64_t watches = 0, sessions = 0;

 private:
  friend class Request;
  friend class RequestGate;

  RequestGate* gate_;
  const std::function<void()> close_;
  std::uint64_t id_ = 0;
  // These describe its latest request.
  std::string space_, caller_;
  Protocol protocol_ = Protocol::kHttp;
  bool is_disconnecting_others_ = false;
  std::shared_ptr<SpaceQueue> queue_;  // That of `space_`, or null.

  std::uint64_t queued_bytes_ = 0;
  std::uint64_t queued_writes_ = 0;
  std::list<Request*> unproposed_writes_;  // Those that keep their place, in order.
  bool pipelines_writes_ = false;
  std::uint64_t bytes_beside_window_ = 0;
  std::array<UsageTable::Hint, 3> hints_;
};

enum Trait : unsigned {
  kWrite = 1,         // It keeps its place among the writes of its connection.
  kProbe = 2,         // It may be a health check, so no rate limit applies within a fixed allowance.
  kUnlimited = 4,     // No rate limit applies. Unless it is a write, it never waits.
  kWaits = 8,         // It waits on purpose, so its duration is no latency.
  kStream = 16,       // It stays open. Only its start counts against a limit.
  kLogin = 32,        // A failure is logged as a failed login.
  kAdminChange = 64,  // It is always logged.
  kDisconnect = 128,  // It closes connections, but must keep its own.
};

// The texts that only a request's log lines need. Most requests have none.
struct LogDetails {
  std::string target;            // What a login or an administrative change concerns.
  std::string reported_address;  // The client's address according to an agent.
  std::string trace_id;
};

class Request {
 public:
  Request();
  Request(const Request&) = delete;
  Request& operator=(const Request&) = delete;
  ~Request();  // Calls End.

  void Begin(Client& client);
  // `name` must be a constant. `counters` names the space, and may be null.
  void Describe(Protocol source, std::string_view name, unsigned trait_bits,
                const std::shared_ptr<RequestCounters>& counters);
  // Returns true if the request may start now. Otherwise the caller must set `on_admission`.
  bool Admit();
  // `code` counts only if the frontend has not set `outcome`.
  void Respond(StatusCode code);
  void End();

  // ---- For a write, between its admission and its proposal. These require active().
  bool has_turn() const;  // Returns true if no earlier write of the connection keeps its place.
  void KeepPlace();       // Holds back the later writes until OnProposed or Respond.
  // Keeps the place, and runs `proceed` from the event loop once the write has its turn. REQUIRES !has_turn().
  void AwaitTurn(std::function<void()> proceed);
  void OnProposed();

  // ---- Between Begin and End
  void OnWaitingForClient();       // The request cannot go on until its client has read earlier responses.
  void CountAs(std::size_t type);  // Makes the request count in the metrics of its space.
  void SetKey(std::string_view text) { key_size_ = text.copy(key_.data(), key_.size()); }
  LogDetails& log_details();
  void SetTraceParent(std::string_view header);
  void AddInput(std::size_t bytes);
  void AddOutput(std::size_t bytes);
  void AddWork(const WorkTimes& times);
  void CountMessage();  // For each message of a stream after the first.
  void CountEvents(std::size_t events) { unreported_.watch_events += static_cast<double>(events); }
  void HoldLease(std::uint64_t id, std::uint64_t ttl_ns);  // A TTL of zero means that the lease has ended.
  void Discard() { client_ = nullptr; }                    // Before Admit, if another Request accounts for this one.

  bool active() const { return client_ != nullptr && client_->has_gate(); }
  bool is_queued() const { return is_queued_; }
  bool is_queued_under_limit() const;
  Client& client() const { return *client_; }  // REQUIRES active().
  std::string_view key() const { return {key_.data(), key_size_}; }
  std::string_view caller_name() const;
  // Returns true if even an ordinary write must name its client in the log, because the change journal records it.
  bool journals_all_writes() const;
  bool Has(Trait trait) const { return (traits & trait) != 0; }
  // Describes the request for the log. It has no value and no secret, and users' text is escaped and shortened.
  std::string ToString() const;

  Protocol protocol = Protocol::kHttp;
  std::string_view space;
  std::string_view method;  // Only for HTTP.
  std::string_view operation = "unknown";
  unsigned traits = 0;
  std::string caller;  // If empty, the connection's certificate names the caller.
  std::optional<StatusCode> outcome;
  bool denied = false;                      // For a refusal whose status code does not say so.
  std::uint64_t start_anyway_after_ns = 0;  // For ZooKeeper, which cannot refuse. Bounds the delay instead.
  // Runs from the event loop, unless the request has been answered before. A refused request has had no effect.
  std::function<void(bool admitted)> on_admission;

 private:
  friend class RequestGate;

  std::uint64_t cost() const;
  bool NeedsWindow();
  void LeaveWindow();
  void UpdateClient();
  void OnAdmission();
  void StopWaiting(std::uint64_t now_ns);
  void LeaveQueue(std::uint64_t now_ns);
  void Report();
  void LogOutcome() const;
  void LogTimes(LogTopic topic, std::uint64_t end_ns) const;
  std::string OperationText() const;

  Client* client_ = nullptr;
  std::shared_ptr<RequestCounters> counters_;
  RequestCounter* counter_ = nullptr;
  std::unique_ptr<Ticket> ticket_;
  std::unique_ptr<LogDetails> log_details_;
  std::optional<std::list<Request*>::iterator> place_;  // In Client::unproposed_writes_.
  std::function<void()> on_turn_;
  std::uint64_t held_bytes_ = 0;  // Its share of Client::queued_bytes_.
  std::uint64_t begin_ns_ = 0, admitted_ns_ = 0, first_output_ns_ = 0;
  std::uint64_t bytes_in_ = 0, bytes_out_ = 0, bytes_beside_window_ = 0;
  std::array<char, kKeyBytesMax> key_;
  std::size_t key_size_ = 0;
  WorkTimes work_;
  Traffic unreported_;
  bool is_queued_ = false, responded_ = false, over_limit_ = false, client_updated_ = false;
  bool waits_for_client_ = false;
};

}  // namespace quorate::requests
