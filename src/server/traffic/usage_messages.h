// Converts usage tables to and from the messages of quorate.v1.Traffic. The functions may be called from any thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/result.h"
#include "quorate/traffic.pb.h"
#include "requests/request_gate.h"

namespace quorate::server {

inline constexpr std::uint32_t kTopRowsMax = 200;

Status ValidateTopRequest(const v1::TopRequest& request);
// Returns the first rows of each table, in the order that `request` asks for. Text from clients is escaped.
v1::TopResponse MakeTopResponse(requests::UsageTables& tables, const v1::TopRequest& request);
// Adds another node's rows.
void MergeTopResponse(const v1::TopResponse& response, requests::UsageTables* tables);

// Adds up the CPU time of each space over callers and nodes, and keeps the most memory that any node reports.
class SpaceUsageTable {
 public:
  void Add(const v1::SpaceUsage& usage);
  void AddHeaviestTo(const v1::TopRequest& request, v1::TopResponse* response) const;

 private:
  std::map<std::string, v1::SpaceUsage> rows_;
};

}  // namespace quorate::server
