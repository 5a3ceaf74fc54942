// Declares the rule for service names that /v1/quorate/instance shares with `quorate credentials`. Any thread.
#pragma once

#include <string_view>

#include "base/result.h"

namespace quorate::frontend::consul {

// Fails with INVALID_ARGUMENT unless processes may register themselves as instances of the service `name`.
Status CheckInstanceService(std::string_view name);

}  // namespace quorate::frontend::consul
