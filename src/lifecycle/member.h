// Member is a member of the cluster as a node dials it, and as its data directory lists it. The functions are pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "coord/cluster/types.h"
#include "env/posix/host_port.h"
#include "env/random.h"

namespace quorate::server {

using env::HostPort;
// Parses "HOST:PORT", or an etcd-style URL such as "http://HOST:PORT" or "https://HOST:PORT".
Result<HostPort> ParseAddress(std::string_view text);

struct Member {
  ReplicaId id;
  std::string name;
  HostPort peer;
  friend bool operator==(const Member&, const Member&) = default;
};

// Converts rows of the member table. Leaves out a member that has no address which this build can dial.
std::vector<Member> AddressesOf(const std::vector<coord::MemberInfo>& members);

ReplicaId RandomMemberId(env::Random& random);

}  // namespace quorate::server
