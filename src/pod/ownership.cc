#include "pod/ownership.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/quantities.h"

namespace quorate::cli::kubernetes {
namespace {

struct PodAddress {
  std::string owner;
  int ordinal = 0;
};

// Parses STATEFULSET-N.SERVICE.NAMESPACE.svc. The cluster's domain may follow, and does not count. Without "svc", only
// the name of the manifests' Service tells a pod from any other host.
std::optional<PodAddress> ParsePodAddress(const env::HostPort& peer) {
  const std::vector<std::string> labels = absl::StrSplit(peer.host, '.');
  const bool is_in_service =
      labels.size() > 3 ? labels[3] == "svc" : labels.size() == 3 && labels[1].ends_with("-peers");
  const std::size_t dash = labels[0].rfind('-');
  if (!is_in_service || dash == std::string::npos) return std::nullopt;

  const std::optional<int> ordinal = ParseInteger<int>(labels[0].substr(dash + 1));
  if (!ordinal) return std::nullopt;
  return PodAddress{absl::StrCat(labels[0].substr(0, dash), ".", labels[1], ".", labels[2]), *ordinal};
}

Status ForeignVolumeError(const Pod& pod, const env::HostPort& stored, ClusterId cluster) {
  const std::string id = Hex(cluster.value);
  return Status::FailedPrecondition(absl::StrCat(
      "this volume belongs to another namespace or release: its member is ", stored.host, ", but this pod is ",
      pod.config.advertise_peer.host, ". Nothing was changed, and no member was dialled. If the volumes are copies, ",
      "set QUORATE_RECOVER_CLUSTER=", id, " (chart value recoverCluster) to make a new cluster from them. If you have ",
      "moved the cluster here and its old pods are gone, set QUORATE_ADOPT_CLUSTER=", id,
      " (chart value adoptCluster). See docs/guide/kubernetes.md"));
}

}  // namespace

std::optional<int> OrdinalAmong(const FormerOwners& owners, const env::HostPort& peer) {
  const std::optional<PodAddress> address = ParsePodAddress(peer);
  if (!address || !owners.contains(address->owner)) return std::nullopt;
  return address->ordinal;
}

Result<FormerOwners> ClaimVolume(Pod& pod, ClusterId adopted) {
  ASSIGN_OR_RETURN(const server::ClusterFile file, pod.volume.ReadClusterFile(Volume::kMember));
  ASSIGN_OR_RETURN(const FormerOwners remembered, pod.volume.ReadFormerOwners());
  const std::optional<PodAddress> own = ParsePodAddress(pod.config.advertise_peer);

  FormerOwners owners;
  for (const server::Member& member : file.members) {
    const std::optional<PodAddress> stored = ParsePodAddress(member.peer);
    if (!own || !stored || stored->owner == own->owner) continue;
    if (member.id == file.self) {
      if (adopted != file.cluster) return ForeignVolumeError(pod, member.peer, file.cluster);
      LogInfo(pod.config.name + " adopts the volume of " + member.peer.host);
    }
    // Any other foreign address is that of a member which an operator has added.
    if (member.id == file.self || remembered.contains(stored->owner)) owners.insert(stored->owner);
  }

  if (owners != remembered) RETURN_IF_ERROR(pod.volume.WriteFormerOwners(owners));
  return owners;
}

}  // namespace quorate::cli::kubernetes
