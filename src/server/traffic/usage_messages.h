// Converts usage tables to and from the messages of quorate.v1.Traffic. The functions may be called from any thread.
#pragma once

#include <cstdint>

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

}  // namespace quorate::server
