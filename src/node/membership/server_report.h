// ServerReport is what a server with a zoo.cfg says about itself when another one asks on its peer port. The question
// and the answer travel like a join request (join.h), so they also work between clusters, and before a server has an
// identity. The types are plain values, and the functions are pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "node/config/zookeeper/server_list.h"

namespace quorate::server::zookeeper {

struct ServerReport {
  ServerId id = 0;
  ClusterId cluster;     // Zero if the server is empty and has yet to choose a cluster.
  ReplicaId member;      // An empty server reports the id that it would have as a founder.
  bool has_log = false;  // The log of the system group has entries.
  bool caught_up = false;
  ServerListRecord record;
  std::uint64_t mark = 0;  // Of the cluster's token (lifecycle/lineage.h). Random for an empty server.
  bool unused = false;     // The server is the only member of its cluster, and has no data of any client.
  friend bool operator==(const ServerReport&, const ServerReport&) = default;
};
using ServerReports = std::map<std::string, ServerReport>;  // By the HOST:PORT that was asked.

struct ReportRequest {
  std::string token;
  bool has_edit = false;  // The sender has edited lines, so a leader should collect reports too.
};

std::string EncodeReportRequest(const ReportRequest& request);
// Returns nullopt also if the request's token is unrelated to `own_token`. Such a sender must learn no ids.
std::optional<ReportRequest> DecodeReportRequest(std::string_view input, std::string_view own_token);
std::string EncodeServerReport(const ServerReport& report);
std::optional<ServerReport> DecodeServerReport(std::string_view input);

}  // namespace quorate::server::zookeeper
