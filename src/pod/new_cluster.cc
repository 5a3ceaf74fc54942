#include "pod/new_cluster.h"

#include "base/hex.h"
#include "base/log.h"
#include "env/posix/posix_clock.h"

namespace quorate::cli::kubernetes {

server::RestoreOptions OptionsForNewCluster(const Pod& pod, std::optional<Revision> bump, bool accept_loss) {
  server::RestoreOptions options;
  options.bump = bump;
  options.now_ns = env::PosixClock().WallNs();
  options.accept_loss = accept_loss;
  options.progress = LogInfo;
  options.config = pod.config;
  options.config.join.reset();
  options.config.data_dir = pod.volume.Path(Volume::kNext);
  options.config.token += Hex(NewRandomId());
  options.config.members = {{ReplicaId(NewRandomId()), pod.config.name, pod.config.advertise_peer}};
  server::SetIdentities(&options.config);
  return options;
}

ClusterRecord RecordOfNewCluster(const Pod& pod, const ClusterRecord& record, ClusterId old_cluster,
                                 const server::RestoreReport& restored) {
  ClusterRecord result;
  result.cluster = restored.cluster;
  result.pods[pod.names.own_ordinal()] = restored.member;
  result.replaced_clusters = record.replaced_clusters;
  result.replaced_clusters.insert({record.cluster, old_cluster});
  result.replaced_clusters.erase(ClusterId());
  return result;
}

}  // namespace quorate::cli::kubernetes
