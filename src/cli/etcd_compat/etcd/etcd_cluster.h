// EtcdCluster: the members that --initial-cluster names, with the ids that etcd computes. Who replaces an etcd finds
// its members under the same numbers, and all of them agree whatever the order of the list.
//
// Thread rule: pure.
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
  std::vector<EtcdUrl> peers;  // sorted; not empty
};

// "a=http://10.0.0.1:2380,b=http://10.0.0.2:2380"; a name that comes again adds an address.
Result<std::vector<EtcdInitialMember>> ParseEtcdCluster(std::string_view text);

ReplicaId EtcdMemberId(const EtcdInitialMember& initial_member, std::string_view token);
ClusterId EtcdClusterId(std::vector<ReplicaId> members);

// Members, identities and whom to ask for admission, in `config`, whose name, token and TLS are set. `used`: the data
// directory says who the members are, and the flags no longer count. INVALID_ARGUMENT: in etcd's words.
Status SetEtcdCluster(const std::vector<EtcdUrl>& advertised, bool has_data, EtcdSettings* settings,
                      server::ServeConfig* config);

}  // namespace quorate::cli
