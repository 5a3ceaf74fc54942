// Formats lease responses as etcdctl does. The functions may run on any thread.
#pragma once

#include <string>

#include "etcd/rpc.pb.h"

namespace quorate::cli {

std::string LeaseEtcdJson(const etcdserverpb::LeaseGrantResponse& granted);
std::string LeaseEtcdJson(const etcdserverpb::LeaseKeepAliveResponse& renewed);
std::string LeaseEtcdJson(const etcdserverpb::LeaseTimeToLiveResponse& lease);
std::string LeaseEtcdJson(const etcdserverpb::LeaseLeasesResponse& leases);

std::string TimeToLiveText(const etcdserverpb::LeaseTimeToLiveResponse& lease, bool with_keys);

}  // namespace quorate::cli
