#include "lifecycle/member.h"

#include "base/quantities.h"

namespace quorate::server {

Result<HostPort> ParseAddress(std::string_view text) {
  text = Trim(text);
  for (const std::string_view scheme : {"http://", "https://", "tcp://"}) {
    if (text.starts_with(scheme)) text.remove_prefix(scheme.size());
  }
  if (text.ends_with('/')) text.remove_suffix(1);
  return env::ParseHostPort(text);
}

std::vector<Member> AddressesOf(const std::vector<coord::MemberInfo>& members) {
  std::vector<Member> out;
  for (const coord::MemberInfo& info : members) {
    for (const std::string& url : info.peer_urls) {
      const Result<HostPort> peer = ParseAddress(url);
      if (!peer.ok()) continue;
      out.push_back({info.id, info.name, *peer});
      break;
    }
  }
  return out;
}

ReplicaId RandomMemberId(env::Random& random) {
  return ReplicaId((random.Next() >> 1) | 1);  // Some etcd clients print ids as signed numbers.
}

}  // namespace quorate::server
