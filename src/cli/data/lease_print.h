// Leases as etcdctl prints them. Shared by `quorate lease` and the program called etcdctl. Pure functions.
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
