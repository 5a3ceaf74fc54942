// Refuses the conventions of Bitnami's etcd image where its start scripts are missing. Those scripts, and not etcd, put
// the data on the volume /bitnami/etcd, enable authentication and restore snapshots. Without them, a compose file for
// that image would start an empty and open store whose data vanishes with the container. Inside that image, the scripts
// do their work with Quorate's `etcd` and `etcdctl`, and nothing is refused.
#pragma once

#include <map>
#include <string>

#include "base/result.h"
#include "cli/etcd_compat/etcd/etcd_settings.h"

namespace quorate::cli {

// `variables` are the environment variables that are not empty. Returns FAILED_PRECONDITION with the name of each
// convention that would be ignored, and what to do instead, unless QUORATE_ACCEPT_IGNORED lists that name. Blocks.
Status RefuseBitnamiConventions(const std::map<std::string, std::string>& variables, const EtcdSettings& settings);

}  // namespace quorate::cli
