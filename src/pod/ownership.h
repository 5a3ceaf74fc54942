// Keeps a pod from running a volume that belongs to another namespace or release.
//
// Problem: a data directory stores its members' peer addresses, which Kubernetes resolves from every namespace. A copy
// of a volume would therefore dial the original cluster, and take the place of the member that it was copied from.
//
// Rule: the member's own stored address names the volume's owner. If that is another StatefulSet, Service or namespace,
// the pod does not start. If either address is not a pod's name in a Service, the owner is unknown and the pod starts.
// The check needs no API server.
//
// An operator who has moved a cluster adopts it by its id. Wherever an address names a pod of the former owner, the
// member then dials the pod with the same ordinal here, and the leader corrects the member table. The member's own
// address may be corrected before the others, so the volume remembers the former owner until no address names it.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "base/result.h"
#include "pod/pod.h"

namespace quorate::cli::kubernetes {

using FormerOwners = std::set<std::string>;  // Each has the form STATEFULSET.SERVICE.NAMESPACE.

// Returns the ordinal of the pod at `peer`, if that pod belongs to one of `owners`.
std::optional<int> OrdinalAmong(const FormerOwners& owners, const env::HostPort& peer);

// Returns the owners whose pods the volume's member must not dial. Returns FAILED_PRECONDITION, with the operator's
// choices, if the volume has another owner and does not hold the cluster `adopted`. Blocks.
Result<FormerOwners> ClaimVolume(Pod& pod, ClusterId adopted);

}  // namespace quorate::cli::kubernetes
