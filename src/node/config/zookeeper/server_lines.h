// ServerLine is a parsed line such as "server.1=HOST:2888:3888:participant;2181". ZooKeeper describes a server this way
// in zoo.cfg, in reconfig requests and in /zookeeper/config. It is a plain value.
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
inline constexpr std::size_t kObserversMax = 32;  // The leader replicates to each, and all members interconnect.

struct ServerLine {
  env::HostPort quorum;
  std::uint16_t election_port = 0;  // Only displayed. Elections use the peer port.
  bool observer = false;
  env::HostPort client;  // Port 0 if the line has no client address.
  // The address for TLS clients. FormatServerLines() omits it, because ZooKeeper 3.9's clients cannot parse it.
  env::HostPort secure_client = {};

  const char* role() const { return observer ? "observer" : "participant"; }
};
using ServerLines = std::map<ServerId, ServerLine>;

// Consumes the keys server.N, group.N and weight.N. A server with weight 0 becomes an observer. Groups and weights are
// rejected unless they are equivalent to a simple majority.
ServerLines TakeServerLines(Properties& properties);
std::string FormatServerLine(ServerId id, const ServerLine& line, bool with_role = true);
std::string FormatServerLines(const ServerLines& lines);
std::size_t CountVoters(const ServerLines& lines);

std::optional<ServerId> ParseServerId(std::string_view text);
std::string MemberNameOf(ServerId id);  // Returns "n1" for id 1.
bool IsAnyHost(std::string_view host);

}  // namespace quorate::server::zookeeper
