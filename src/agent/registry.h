// Registry makes all changes to the agent's services and checks. It updates AgentState and LocalChecks together, and
// tracks the entries that AntiEntropy has yet to send to the servers. It runs on the agent's thread.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "agent/local_change.h"
#include "agent/local_checks.h"
#include "toolkit/consul/definitions.h"

namespace quorate::cli::consul {

class Registry {
 public:
  // kInCatalog means that the catalog has the change already.
  enum class Sync : std::uint8_t { kInCatalog, kPending };

  Registry(AgentState& state, LocalChecks& checks);

  // The change is durable when this returns. It fails only if AgentState cannot be saved.
  Status Apply(const LocalChange& change, const std::string& token, Sync sync);
  // Replaces the entries that came from files. A definition without a token uses `fallback_token`. If the disk
  // is full, the entries are saved later, because each start reads the files again.
  Status SetFiles(const std::vector<AgentDefinition>& files, const std::string& fallback_token);

  // The caller of these four saves AgentState. Removing a service also removes its checks.
  void Put(const EntryKey& key, LocalEntry entry, Sync sync);
  void Remove(const EntryKey& key, const EntryToken& token, Sync sync);
  void UndoRemoval(const EntryKey& key);
  // Call when the servers have accepted or denied an entry. A denial restores what a client has replaced during an
  // outage, unless the agent has restarted since. A service's checks that were sent with it are settled too.
  void SettleReplacement(const EntryKey& key, bool accepted);

  std::set<EntryKey>& pending() { return pending_; }  // May also name entries that only the catalog has.

 private:
  void PutFromClient(const EntryKey& key, LocalEntry entry, Sync sync);
  void PutFromFile(const EntryKey& key, LocalEntry entry);

  AgentState& state_;
  LocalChecks& checks_;
  std::set<EntryKey> pending_;
  std::map<EntryKey, LocalEntry> replaced_;
};

}  // namespace quorate::cli::consul
