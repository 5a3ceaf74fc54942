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

// Returns the query with this id or name, or else the template with the longest prefix of it. NOT_FOUND: there is none.
Result<const PreparedQuery*> FindQuery(const Store& store, std::string_view name);
// Like FindQuery, and fills in a template.
Result<PreparedQuery> ResolveQuery(const Store& store, std::string_view name);
// Fails if the regular expression is too complex, or if the placeholders would insert more than 1 MiB.
Result<PreparedQuery> FillTemplate(PreparedQuery query, std::string_view name);
// Checks a query before it is stored. If it passes, FillTemplate succeeds for every name.
Status ValidateTemplate(const PreparedQuery& query);
// The healthy instances that it asks for, by node and id. Rights (its own token's, if it has one) and order are the
// caller's.
std::vector<Instance> RunQuery(const Store& store, const PreparedQuery& query);

}  // namespace quorate::frontend::consul
