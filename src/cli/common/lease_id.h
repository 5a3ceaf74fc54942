// A lease's id as etcdctl reads it. Thread rule: pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::cli {

Result<std::int64_t> ParseLeaseId(std::string_view text);

}  // namespace quorate::cli
