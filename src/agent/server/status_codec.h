// Converts a ServerStatus to and from the JSON that servers exchange. The functions are pure.
#pragma once

#include <string>
#include <string_view>

#include "agent/server/founding.h"
#include "base/result.h"

namespace quorate::cli::consul {

std::string EncodeServerStatus(const ServerStatus& status);
Result<ServerStatus> DecodeServerStatus(std::string_view json);

}  // namespace quorate::cli::consul
