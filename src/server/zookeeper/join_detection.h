// Decides whether an empty node that has server.N lines founds a cluster or joins one. The file looks the same in both
// cases, so the node asks the other servers. If one of them has the data of another cluster, the node waits until it
// has been added as a member. docs/dev/design/011-server-lines.md has the rules.
#pragma once

#include "node/config/config.h"
#include "node/config/zookeeper/server_list.h"

namespace quorate::server::zookeeper {

// Like AskToJoin(), but first sets config->join if the node must join an existing cluster, and waits until the node has
// been added. Also agrees with the others on the spelling of the addresses. REQUIRES: config->zookeeper is set.
Status FoundOrJoinEnsemble(ServeConfig* config);

// If this member's own line was edited, makes it listen at the new address. The leader then updates the member table.
// The line's address is also used if this host cannot listen at the one in the table, as behind a NAT.
void ChoosePeerListenAddress(const ServerListRecord& record, ServeConfig* config);

}  // namespace quorate::server::zookeeper
