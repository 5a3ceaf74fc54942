// Prepared queries: which one a name means, and what it finds.
//
// For the API and for DNS. Thread rule: the store's.
#pragma once

#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/consul/instances.h"
#include "frontend/consul/options.h"

namespace quorate::frontend::consul {

// By id, by name, or the template with the longest prefix of it, filled in. NOT_FOUND: there is none.
Result<PreparedQuery> ResolveQuery(const Store& store, std::string_view name);
Result<PreparedQuery> FillTemplate(PreparedQuery query, std::string_view name);
// The healthy instances that it asks for, by node and id. Rights (its own token's, if it has one) and order are the
// caller's.
std::vector<Instance> RunQuery(const Store& store, const PreparedQuery& query);

}  // namespace quorate::frontend::consul
