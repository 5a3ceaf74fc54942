// ServerList is the part of the server.N lines that decides membership, and ServerListRecord is what a member remembers
// about its list across restarts. Both are plain values. docs/dev/design/011-server-lines.md explains their use.
#pragma once

#include <map>
#include <set>

#include "base/codec.h"
#include "node/config/zookeeper/ensemble_settings.h"

namespace quorate::server::zookeeper {

struct ListedServer {
  env::HostPort peer;  // Includes peerPortOffset. The host of a server's own line may be a wildcard.
  bool observer = false;
  friend bool operator==(const ListedServer&, const ListedServer&) = default;
};
using ServerList = std::map<ServerId, ListedServer>;

// A single line with a wildcard names no address, so it gives an empty list.
ServerList ServerListOf(const EnsembleSettings& ensemble);
// Compares two servers' lists. A wildcard matches any host.
bool SameList(const ServerList& a, const ServerList& b);
ServerList VotersOf(ServerList list);

struct ServerListRecord {
  ServerList latest;   // The list of the last start.
  ServerList applied;  // For each server, the last line that the member table was seen to match.
  // The member joined a running cluster with `latest`, so it has no earlier list to compare with.
  bool joined = false;
  // So many of the voters in `latest` have joined this cluster that the others cannot form a majority.
  bool confirmed = false;
  std::set<ServerId> seen = {};  // The servers in `latest` that were seen in this cluster, even if since removed.

  // The founders' observers are not members yet, so they count as an edit.
  static ServerListRecord OfFounder(const ServerList& list) { return {list, VotersOf(list), false, true}; }
  static ServerListRecord OfJoiner(const ServerList& list) { return {list, list, true, false}; }
  // For a directory that has data but no record, such as one from version 0.6.1 or from a restore.
  static ServerListRecord OfUnrecorded(const ServerList& list) { return {list, list, false, true}; }
  // After `quorate recover`, the other servers count as an edit, so that each is added when it runs again.
  static ServerListRecord OfRecovered(const ServerList& list, ServerId own_id) {
    return {list, {{own_id, list.at(own_id)}}, false, true};
  }

  // Returns the record after a restart with `list`.
  ServerListRecord RestartedWith(const ServerList& list) const;
  // The same if the server has rewritten the file. A line that is again as in `original`, which is the operator's
  // previous list, is not an edit.
  ServerListRecord RestartedWith(const ServerList& list, const ServerList& original) const;
  // Returns the servers whose lines were added, changed or removed, and have yet to take effect.
  std::set<ServerId> Edited() const;

  friend bool operator==(const ServerListRecord&, const ServerListRecord&) = default;
};

void PutServerListRecord(const ServerListRecord& record, Writer* w);
ServerListRecord GetServerListRecord(Reader* r);

}  // namespace quorate::server::zookeeper
