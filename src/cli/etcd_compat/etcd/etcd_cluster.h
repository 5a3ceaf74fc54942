// Derives the initial membership from etcd's --initial-cluster flag. Member and cluster ids are computed as etcd
// computes them, so a cluster that replaces etcd has the same ids, and all members agree on them regardless of the
// order of the list. The functions do no I/O and may run on any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "cli/etcd_compat/etcd/etcd_settings.h"
#include "cli/etcd_compat/etcd/etcd_urls.h"
#include "node/config/config.h"

namespace quorate::cli {

struct EtcdInitialMember {
  std::string name;
  std::vector<EtcdUrl> peers;  // Sorted and not empty.
};

// Parses for example "a=http://10.0.0.1:2380,b=http://10.0.0.2:2380". A repeated name adds a URL to that member.
Result<std::vector<EtcdInitialMember>> ParseEtcdCluster(std::string_view text);

ReplicaId EtcdMemberId(const EtcdInitialMember& initial_member, std::string_view token);
ClusterId EtcdClusterId(std::vector<ReplicaId> members);

// Sets the members, the ids and the peers to join through in `config`, whose name, token and TLS options must already
// be set. `has_data` means that the data directory already records the membership, which then overrides the flags.
// Returns INVALID_ARGUMENT for inconsistent flags, with etcd's message where it has one.
Status SetEtcdCluster(const std::vector<EtcdUrl>& advertised, bool has_data, EtcdSettings* settings,
                      server::ServeConfig* config);

}  // namespace quorate::cli
