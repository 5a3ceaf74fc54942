// ServerLine: "server.1=HOST:2888:3888:participant;2181", as zoo.cfg, reconfig and /zookeeper/config name a server.
//
// For server/zookeeper. Plain values, no thread rule.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "env/posix/host_port.h"
#include "node/config/zookeeper/properties.h"

namespace quorate::server::zookeeper {

using ServerId = std::uint64_t;

inline constexpr char kAnyHost[] = "0.0.0.0";
inline constexpr std::size_t kObserversMax = 32;  // the leader feeds each, and all members are linked

struct ServerLine {
  env::HostPort quorum;
  std::uint16_t election_port = 0;  // only shown: elections need none of their own
  bool observer = false;
  env::HostPort client;  // port 0: the line does not say

  const char* role() const { return observer ? "observer" : "participant"; }
};
using ServerLines = std::map<ServerId, ServerLine>;

// Takes server.N, group.N and weight.N. Weight 0 makes an observer; a quorum that is no plain majority is refused.
ServerLines TakeServerLines(Properties& properties);
std::string FormatServerLines(const ServerLines& lines);
std::size_t CountVoters(const ServerLines& lines);

std::optional<ServerId> ParseServerId(std::string_view text);
std::string MemberNameOf(ServerId id);  // "n1"
bool IsAnyHost(std::string_view host);

}  // namespace quorate::server::zookeeper
