// Predicts whether Consul can compile the template of a prepared query. Consul compiles each template when it restores
// a snapshot, and panics if that fails. Any thread.
#pragma once

#include "coord/consul/records.h"

namespace quorate::cli {

// Returns true if `query` is no template, or if every version of Consul from 1.8 on accepts it. In doubt, returns
// false.
bool ConsulCompilesTemplate(const coord::consul::PreparedQuery& query);

}  // namespace quorate::cli
