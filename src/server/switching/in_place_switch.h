// InPlaceSwitch prepares the data directory of a member before the member starts. If an etcd or a ZooKeeper has left
// its data there, it waits for a majority of that cluster, agrees with it on one log, and converts that log. It also
// implements etcd's --force-new-cluster. docs/dev/design/012-switch-in-place.md describes the steps and why they are
// safe.
//
// Runs on the main thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/restore/scratch_directory.h"
#include "base/result.h"
#include "node/config/config.h"
#include "server/switching/key_comparison.h"
#include "server/switching/old_server.h"
#include "server/switching/state_exchange.h"

namespace quorate::server::switching {

class InPlaceSwitch {
 public:
  // The callbacks run only if there is data to convert. `on_start` runs first, and its error stops the switch.
  // `on_status` receives a description of what the member waits for, whenever that changes.
  InPlaceSwitch(const ServeConfig& config, std::function<Status()> on_start,
                std::function<void(const std::string&)> on_status)
      : config_(config), on_start_(std::move(on_start)), on_status_(std::move(on_status)) {}

  // Blocks until the directory is Quorate's, or is empty. Without etcd's flags, returns FAILED_PRECONDITION and advice
  // for an etcd directory. The destructor may block for a few seconds, so keep the object while the member runs.
  Status PrepareDirectory();

 private:
  using Contacts = std::map<std::string, StateExchange::Contact>;

  // Returns true if the directory was converted before.
  Result<bool> ResumeConversion(env::Disk& disk, const std::optional<SwitchState>& saved);
  Status PrepareFiles(env::Disk& disk, const std::optional<SwitchState>& saved);
  Status OpenOldLog(const std::optional<SwitchState>& saved);
  bool SeesConvertedMember() const;  // Waits briefly for a first answer.
  std::vector<SwitchState> StatesOfOthers(const Contacts& contacts) const;
  std::string TrialPath() const;
  Status RunTrial();
  // Makes the last checks before the old server is locked out. Returns false if the member must wait.
  Result<bool> MayCommit(const Contacts& contacts);
  Status ForceNewCluster(env::Disk& disk);
  // Takes the next step. Returns true once Quorate's files are prepared.
  Result<bool> Step(env::Disk& disk);
  Result<bool> Elect(env::Disk& disk, std::vector<SwitchState> states, const Contacts& contacts);
  Status Lock(env::Disk& disk);
  Status Save(env::Disk& disk, const SwitchState& next);
  Status CheckNothingIsLost(const LogEnd& chosen) const;
  std::string DescribeWait(const std::vector<SwitchState>& states, const Contacts& contacts) const;
  void SetStatus(const std::string& status);

  const ServeConfig& config_;
  const std::function<Status()> on_start_;
  const std::function<void(const std::string&)> on_status_;
  std::unique_ptr<OldServer> old_server_ = OldServerOf(config_);  // Null after the switch.
  const OldServer::Description old_ = old_server_->Describe();
  LogEnd committed_;
  std::uint64_t needed_bytes_ = 0;
  std::optional<ScratchDirectory> trial_files_;
  std::unique_ptr<KeyComparison> comparison_;  // Null until the trial has succeeded.
  SwitchState state_;
  std::string status_;
  bool locked_ = false;
  std::unique_ptr<StateExchange> exchange_;
};

}  // namespace quorate::server::switching
