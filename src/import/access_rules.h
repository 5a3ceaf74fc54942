// Compares the users, roles and authentication of two clusters. A live import cannot copy them, because etcd does not
// reveal passwords. The function blocks.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "import/pages.h"

namespace quorate::cli {

// Describes what `source` has and `destination` lacks. Users and roles are compared by name, and only if
// `compare_names` is true.
Result<std::vector<std::string>> ListMissingAccessRules(client::EtcdClient& source, client::EtcdClient& destination,
                                                        const Patience& patience, bool compare_names);

}  // namespace quorate::cli
