// EtcdPorts: where etcd's flags have a member listen, and what it tells others to dial.
//
// Thread rule: plain values.
#pragma once

#include <vector>

#include "base/result.h"
#include "cli/etcd_compat/etcd/etcd_settings.h"
#include "cli/etcd_compat/etcd/etcd_urls.h"

namespace quorate::cli {

struct EtcdPorts {
  std::vector<EtcdUrl> client;  // those for HTTP alone too
  std::vector<EtcdUrl> metrics;
  std::vector<EtcdUrl> peer;
  std::vector<EtcdUrl> advertised_client;
  std::vector<EtcdUrl> advertised_peer;
};

// INVALID_ARGUMENT: in etcd's words.
Result<EtcdPorts> ReadEtcdPorts(const EtcdSettings& settings);

// The one of `ports.peer` that the other members are told of, if it can be told.
const EtcdUrl& ChoosePeerListenUrl(const EtcdPorts& ports);

}  // namespace quorate::cli
