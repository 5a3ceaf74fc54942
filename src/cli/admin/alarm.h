// Alarms taken back, as etcdctl does it: each that there is. Thread rule: one thread.
#pragma once

#include "client/etcd_client.h"

namespace quorate::cli {

// Those that were active; the failure is that of the first that could not be taken back.
Result<etcdserverpb::AlarmResponse> DisarmAll(client::EtcdClient& client);

}  // namespace quorate::cli
