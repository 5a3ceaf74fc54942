// Functions that resolve and execute prepared queries for the HTTP API and for DNS. They run on the main thread.
#pragma once

#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/consul/instances.h"
#include "frontend/consul/options.h"
#include "frontend/consul/query/template.h"

namespace quorate::frontend::consul {

// Returns the query with this id or name, or else the template whose name is the longest prefix of `name`. Fails with
// NOT_FOUND if there is none.
Result<const PreparedQuery*> FindQuery(const Store& store, std::string_view name);
// Like FindQuery, but also fills in the placeholders if the query is a template.
Result<PreparedQuery> ResolveQuery(const Store& store, std::string_view name);
// Returns the healthy instances that match the query, ordered by node and id. The caller must filter them by ACL, using
// the query's own token if it has one, and apply any other ordering.
std::vector<Instance> RunQuery(const Store& store, const PreparedQuery& query);

}  // namespace quorate::frontend::consul
