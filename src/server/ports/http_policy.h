// The HTTP filters of the etcd port and the admin port. They enforce --host-whitelist, --cors and
// --enable-grpc-gateway, and they keep the JSON gateway off the admin port when clients need certificates. With
// --require-auth, they also close the pages that contain names. The console admits no other origin, despite --cors.
//
// The filters hold copies of their settings and may be called from any thread.
#pragma once

#include "net/http/http_filter.h"
#include "node/config/config.h"

namespace quorate::server {

net::HttpFilter EtcdPortFilter(const ServeConfig& config);
net::HttpFilter AdminPortFilter(const ServeConfig& config);

}  // namespace quorate::server
