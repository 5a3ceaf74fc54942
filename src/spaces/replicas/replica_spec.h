// CopySpec: what a copy begins with. It stands in the node's log ("group begins"), so that a start asks nobody.
//
// Made by Copies. Plain values, no thread rule. These bytes are on disk.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "coord/space/types.h"

namespace quorate::spaces {

struct ReplicaSpec {
  GroupId group;
  std::string name;  // of the space, for people
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  ReplicaId self;
  // Whom it takes for the voters while its log says nothing. A copy that comes later is not among them.
  std::vector<ReplicaId> voters;
};

ReplicaSpec MakeReplicaSpec(const coord::Space& space, ReplicaId replica);
Bytes EncodeReplicaSpec(const ReplicaSpec& spec);
std::optional<ReplicaSpec> DecodeReplicaSpec(const Bytes& encoded);

}  // namespace quorate::spaces
