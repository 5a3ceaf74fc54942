// Implements `quorate kubernetes serve` and `restore`. Both block the calling thread until they have ended.
#pragma once

#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"

namespace quorate::cli::kubernetes {

struct PodArguments {
  std::string config_file;
  std::string account_dir = "/var/run/secrets/kubernetes.io/serviceaccount";
  std::string listen_probes;
  std::string backup;
  std::optional<Revision> bump;
  bool accept_loss = false;
  ClusterId adopt_cluster;    // See ownership.h.
  ClusterId recover_cluster;  // See volume_recovery.h.
};

// Runs the pod's member. If that member leaves the cluster, the pod bootstraps its volume again and runs a new one.
Status ServeInPod(const PodArguments& arguments);
// Creates a new cluster from `arguments.backup` on this pod's volume.
Status RestoreInPod(const PodArguments& arguments);

}  // namespace quorate::cli::kubernetes
