// Disarms all alarms of a cluster, as `etcdctl alarm disarm` does. The call blocks and is not thread-safe.
#pragma once

#include "client/etcd_client.h"

namespace quorate::cli {

// Returns the alarms that were disarmed. Stops at the first request that fails, and returns its error.
Result<etcdserverpb::AlarmResponse> DisarmAll(client::EtcdClient& client);

}  // namespace quorate::cli
