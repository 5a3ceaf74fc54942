// ReplicaSpec holds what a replica needs in order to start. It is stored in the node's log (wal::Log::Begin), so a
// restart does not depend on the space table. Its encoding is part of the disk format.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "coord/space/types.h"

namespace quorate::spaces {

struct ReplicaSpec {
  GroupId group;
  std::string name;  // The space's name, for messages.
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  ReplicaId self;
  // The voters that the replica assumes until its log has a membership. A replica that joins later omits itself.
  std::vector<ReplicaId> voters;
};

ReplicaSpec MakeReplicaSpec(const coord::Space& space, ReplicaId replica);
Bytes EncodeReplicaSpec(const ReplicaSpec& spec);
std::optional<ReplicaSpec> DecodeReplicaSpec(const Bytes& encoded);

}  // namespace quorate::spaces
