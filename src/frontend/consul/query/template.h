// Functions that check and fill in the template of a prepared query. Any thread.
#pragma once

#include <string_view>

#include "base/result.h"
#include "frontend/consul/options.h"

namespace quorate::frontend::consul {

// Fails if the regular expression is too complex, or if the placeholders would insert more than 1 MiB.
Result<PreparedQuery> FillTemplate(PreparedQuery query, std::string_view name);
// Checks a query before it is stored. If it passes, FillTemplate succeeds for every name.
Status ValidateTemplate(const PreparedQuery& query);

}  // namespace quorate::frontend::consul
