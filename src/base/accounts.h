// Accounts is a set of named counters of the resources, such as bytes, slots and handles, that a component holds for
// pending requests. With no request pending, every counter must be zero. The simulator checks this at the end of each
// run to find leaks.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace quorate {

using Accounts = std::map<std::string, std::uint64_t>;

}  // namespace quorate
