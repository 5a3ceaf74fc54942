// ServerInfo describes this member in ZooKeeper's terms. It is the data source for the four-letter words, the
// AdminServer commands and the metrics. It runs on the main thread, and uses only local state.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/znode/tree.h"
#include "frontend/zookeeper/service.h"
#include "node/config/zookeeper/settings.h"
#include "server/zookeeper/election_stats.h"
#include "server/zookeeper/ensemble_view.h"
#include "server/zookeeper/quota_monitor.h"

namespace quorate::server::zookeeper {

inline constexpr char kNotServing[] = "This ZooKeeper instance is not currently serving requests";

using Fields = std::vector<std::pair<std::string, std::string>>;
using PathsBySession = std::map<std::uint64_t, std::vector<std::string_view>>;

std::string AverageMs(const frontend::zookeeper::SampleStats& ns);  // Formatted as in Java: "0.0", "1.25".

class ServerInfo {
 public:
  struct Client {
    std::string peer;
    int interest_ops = 0;  // Java's SelectionKey bits: 1 is read, 4 is write.
    std::uint64_t queued = 0, session = 0, timeout_ms = 0;
    frontend::zookeeper::ConnectionStats traffic;
    std::string_view last_operation;
    std::uint64_t established_ms = 0;  // Unix time.
    std::uint64_t average_ms = 0;
  };
  struct Load {
    std::uint64_t connections = 0, outstanding = 0, watching_connections = 0;
  };
  // `connected` counts all connected members. The other fields include only those that have caught up.
  struct Followers {
    std::uint64_t connected = 0, voting = 0, not_yet_voting = 0;
    std::vector<ServerId> observers;
  };
  struct Directory {
    std::string path;
    std::uint64_t Bytes() const;
  };

  ServerInfo(const Port::Context& context, frontend::zookeeper::Service& service, const EnsembleView& ensemble);

  const Settings& settings() const { return *context_.config.zookeeper; }
  const EnsembleView& ensemble() const { return ensemble_; }
  const coord::ZnodeTree& tree() const { return context_.host.machine().znodes().tree(); }
  const frontend::zookeeper::Watches& watches() const { return service_.watches(); }
  frontend::zookeeper::PortStats& traffic() const { return service_.traffic(); }
  coord::ClusterView cluster() const { return context_.backend.cluster(); }
  std::uint64_t zxid() const { return static_cast<std::uint64_t>(cluster().revision); }
  const ElectionStats& elections() const { return elections_; }
  const QuotaMonitor& quota() const { return quota_; }
  coord::MachineStats machine_stats() const { return context_.host.machine().stats(); }
  // A starting member accepts connections while it waits for its first leader, but has no role to report yet.
  bool is_serving() const {
    return read_only() ||
           (service_.mode() == frontend::zookeeper::Service::Mode::kServing && elections_.HasSeenLeader());
  }
  bool refuses_writes() const { return read_only() || quota_.IsAlarmActive(); }
  bool read_only() const { return service_.mode() == frontend::zookeeper::Service::Mode::kReadOnly; }
  std::uint64_t uptime_ms() const { return NsToMs(context_.clock.MonotonicNs() - started_ns_); }
  int client_port() const { return settings().listen.empty() ? -1 : settings().listen.front().port; }
  const std::string& version() const { return version_; }
  const Fields& environment() const { return environment_; }
  const Directory& data_dir() const { return data_dir_; }
  const Directory& log_dir() const { return log_dir_; }
  std::int64_t& trace_mask() { return trace_mask_; }  // Only stored and echoed. Nothing is traced.

  std::string_view State() const;  // "leader", "follower", "observer", "standalone", "read-only"
  ServerLine OwnLine() const;      // Has the actual peer address, including any peerPortOffset.
  std::uint64_t ZnodeCount() const;
  Load CountLoad() const;
  Followers CountFollowers() const;  // Meaningful only on the leader.
  std::vector<Client> Clients() const;
  PathsBySession Ephemerals() const;
  // As in ZooKeeper, these two omit child watches.
  PathsBySession WatchesBySession() const;
  std::map<std::string_view, std::vector<std::uint64_t>> WatchesByPath() const;

  void ResetServerStats();
  void ResetClientStats();

 private:
  const Port::Context& context_;
  frontend::zookeeper::Service& service_;
  const EnsembleView& ensemble_;
  const std::uint64_t started_ns_;
  const std::string version_;
  const Fields environment_;
  const Directory data_dir_, log_dir_;
  ElectionStats elections_{context_};
  QuotaMonitor quota_{context_, service_.traffic()};
  std::int64_t trace_mask_ = 306;  // ZooKeeper's default.
};

}  // namespace quorate::server::zookeeper
