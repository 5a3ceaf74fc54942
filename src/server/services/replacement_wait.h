// Keeps a node that has lost data waiting, and reports the loss to its peers (node/membership/loss_report.h). It runs
// on the main thread, before the node has opened its log or its peer port.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/disk.h"
#include "node/config/config.h"

namespace quorate::server {

struct ReplacementHooks {
  std::function<void(const std::string&)> set_status;
  std::function<bool()> keep_waiting;                 // Called once per round.
  std::function<std::vector<Member>()> seen_members;  // Finds peers that have moved. May be empty.
};

// Blocks until the cluster no longer counts on this member, and then returns true. Returns false if the hook ends the
// wait. `loss` describes what is lost, for the log.
Result<bool> AwaitReplacement(const ServeConfig& config, env::Disk& disk, const std::string& loss,
                              const ReplacementHooks& hooks);

}  // namespace quorate::server
