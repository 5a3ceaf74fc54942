// Service implements the ZooKeeper client port of one member, apart from its sockets. It holds the state that
// connections share: the attached sessions, the watches, the limits, and the serving mode. It runs on the main thread,
// and reads the tree of the local replica directly.
//
// Invariant: a watch event is added to a connection's output before any response that reflects the same change.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/accounts.h"
#include "base/lifetime_guard.h"
#include "base/limits/refusals.h"
#include "coord/backend.h"
#include "coord/znode/feed.h"
#include "env/random.h"
#include "frontend/zookeeper/connection.h"
#include "frontend/zookeeper/read_scheduler.h"
#include "frontend/zookeeper/session_renewer.h"
#include "requests/request_counters.h"

namespace quorate::frontend::zookeeper {

class Service final : private coord::ZnodeListener {
 public:
  // The mode is kServing while a leader is known, and for Options::leaderless_grace_ns afterwards. Then it is kReadOnly
  // if that is enabled, or else kDown. It is also kDown during an import.
  enum class Mode : std::uint8_t { kServing, kReadOnly, kDown };
  struct Context {
    coord::Backend& backend;
    coord::ZnodeFeed& feed;
    env::Executor& executor;
    const env::Clock& clock;
    env::Random& random;  // For session ids and passwords.
    std::shared_ptr<RequestCounters> requests = nullptr;
    quorate::requests::RequestGate* gate = nullptr;
  };
  using Connections = std::map<ConnectionId, std::shared_ptr<Connection>>;

  Service(Options options, Hooks hooks, const Context& context);
  ~Service() override;  // Drops every connection.

  // Creates a connection for `peer`, given as "HOST:PORT". Returns null if a connection limit has been reached.
  std::shared_ptr<Connection> Accept(const std::string& peer, std::function<void()> wake);
  void CloseAll();

  Mode mode() const { return mode_; }
  const Options& options() const { return options_; }
  const Connections& connections() const { return connections_; }
  const Watches& watches() const { return watches_; }
  PortStats& traffic() { return traffic_; }
  Accounts accounts() const;  // Returns counters for leak checks. All are zero without connections.

 private:
  friend class Connection;
  using CountByAddress = std::map<std::string, std::uint64_t>;  // Has no entries with a count of zero.

  std::size_t OnEvent(const coord::ZnodeEvent& event) override;
  void OnExecuted(SessionId session, std::uint64_t sequence, const coord::CommandOutcome& outcome) override;
  void OnDetached(SessionId session) override;
  void OnSnapshotInstalled() override;

  void Tick();
  void MaintainWaitingReads();
  void WakeAfterLongCommand(ConnectionId id);
  void UpdateMode();
  std::shared_ptr<Connection> FindConnection(ConnectionId id) const;
  void RemoveConnection(const Connection& connection);
  bool AdmitSession(SessionId session, const std::string& address);
  void ForgetSessionIfEnded(SessionId session);
  void ReleaseWriteBytes(std::uint64_t bytes);
  void EnforceMemoryLimits();
  template <class Measure>
  void DropLargest(Limit limit, Measure measure, const char* reason);
  void LogClose(const std::string& peer, std::string_view reason);

  const Options options_;
  const Hooks hooks_;
  const Context context_;
  SessionRenewer renewer_;
  ReadScheduler read_scheduler_;
  Mode mode_ = Mode::kDown;
  std::uint64_t serves_until_ns_ = 0;  // Extended whenever a leader is known.
  env::TimerId timer_ = 0;
  std::uint64_t ticks_ = 0;
  int warnings_left_ = 0;

  ConnectionId last_id_ = 0;
  Connections connections_;
  std::unordered_map<std::uint64_t, Connection*> by_session_;
  CountByAddress connections_per_address_, sessions_per_address_;
  std::map<SessionId, std::string> session_addresses_;
  Watches watches_;
  SharedNotifications shared_notifications_;
  std::uint64_t buffered_bytes_ = 0, inflight_write_bytes_ = 0;
  absl::btree_set<ConnectionId> waiting_to_write_;
  absl::btree_set<ConnectionId> waiting_for_command_;
  PortStats traffic_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::frontend::zookeeper
