// ServerListWatcher connects ServerListPlanner to a running node that has a zoo.cfg. It collects the other servers'
// reports, stores the planner's record, proposes the planner's membership changes, and logs its problems. It runs on
// the main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "base/lifetime_guard.h"
#include "host/group_host.h"
#include "node/directory/data_directory.h"
#include "node/membership/founder_addresses.h"
#include "node/membership/server_list_planner.h"
#include "server/zookeeper/dynamic_config_file.h"
#include "server/zookeeper/report_collector.h"

namespace quorate::server::zookeeper {

class ServerListWatcher {
 public:
  struct Dependencies {
    const ServeConfig& config;
    DataDirectory& directory;  // REQUIRES: server_list() is set.
    host::GroupHost& host;
    const env::Clock& clock;
    env::Random& random;
    std::function<bool()> has_log;
  };

  explicit ServerListWatcher(Dependencies deps);

  void Tick();  // Call about every 100 ms.
  // Returns this member's report, or nullopt if `request` does not ask for it.
  std::optional<std::string> HandleRequest(std::string_view request);

  // The planner's decisions are those of the last Tick().
  const ServerListPlanner& planner() const { return planner_; }
  const std::string& problem() const { return logged_problem_; }  // Empty if there is none.
  void OnRemoved();  // Records this member's removal in the dynamicConfigFile.
  // Returns true if this server should wait to be added again. That is so if reconfig is enabled, if its file made it
  // an observer, or if it was started again after its removal.
  bool RejoinsAfterRemoval() const;
  // Returns true if this founder has no log entry, and its ids derive from other addresses than they would now.
  bool ShouldFoundAgain() const { return deps_.clock.MonotonicNs() >= found_again_ns_ && HasOutdatedIds(); }
  // Returns the settings for a restart within this process. They have the lines of the rewritten dynamicConfigFile.
  std::shared_ptr<const Settings> CurrentSettings() const;

 private:
  void UpdatePlanner();
  bool IsFounderWithoutLog() const;
  bool HasOutdatedIds() const;
  void UpdateDynamicFile(std::uint64_t now_ns);
  void LogDynamicFileError(const Status& status);
  void ProposeNextChange();
  coord::CommandBody CommandFor(const ServerListPlanner::Change& change) const;
  void LogProblem(std::uint64_t now_ns);

  const Dependencies deps_;
  ServerListPlanner planner_;
  ReportCollector collector_;
  FounderAddresses founders_;
  DynamicConfigFile dynamic_file_;
  std::uint64_t next_rewrite_ns_ = 0;
  std::uint64_t found_again_ns_ = 0;
  bool removed_ = false;
  std::uint64_t next_round_ns_ = 0;
  std::uint64_t edit_announced_until_ns_ = 0;
  bool proposing_ = false;
  std::size_t refused_changes_ = 0;  // Since the last success.
  std::set<std::string> logged_refusals_;
  std::string problem_;
  std::uint64_t problem_since_ns_ = 0;
  std::string logged_problem_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server::zookeeper
