// A lease's id as etcdctl prints and reads it. Thread rule: pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::cli {

std::string LeaseHex(std::int64_t lease);  // without leading zeros, as it stands in the names of keys
std::string LeaseHex16(std::int64_t lease);
Result<std::int64_t> ParseLeaseId(std::string_view text);

}  // namespace quorate::cli
