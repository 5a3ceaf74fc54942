#include "spaces/replicas/replica_spec.h"

#include <algorithm>

#include "base/bug.h"
#include "coord/rows.h"

template <>
inline constexpr auto quorate::coord::kFields<quorate::spaces::ReplicaSpec> =
    std::tuple(&spaces::ReplicaSpec::group, &spaces::ReplicaSpec::name, &spaces::ReplicaSpec::protocol,
               &spaces::ReplicaSpec::self, &spaces::ReplicaSpec::voters);

namespace quorate::spaces {

ReplicaSpec MakeReplicaSpec(const coord::Space& space, ReplicaId replica) {
  ReplicaSpec spec{space.group, space.name, space.protocol, replica, space.initial_voters};
  if (std::ranges::binary_search(space.initial_voters, replica)) return spec;
  spec.voters = space.desired;
  spec.voters.insert(spec.voters.end(), space.leaving.begin(), space.leaving.end());
  std::erase(spec.voters, replica);
  std::ranges::sort(spec.voters);
  if (QUORATE_BUG(spaces_added_replica_bootstraps_a_group)) spec.voters = space.desired;
  return spec;
}

Bytes EncodeReplicaSpec(const ReplicaSpec& spec) {
  return Bytes(coord::EncodeFieldsRow(spec));
}

std::optional<ReplicaSpec> DecodeReplicaSpec(const Bytes& encoded) {
  return coord::DecodeFieldsRow<ReplicaSpec>(encoded.view());
}

}  // namespace quorate::spaces
