// AntiEntropy makes the catalog's entries for the agent's node equal to the agent's own. It runs on the agent's thread,
// from the main loop, and blocks while it waits for the servers.
//
// It compares both sets after the node is registered, after an outage, when a server does not know a check, and
// periodically. It restores a missing or changed entry with the token that registered the entry, and deletes an entry
// that the agent does not own with the agent's token. There are three exceptions:
// 1. The catalog's tags win for a service with EnableTagOverride.
// 2. A service that the servers have removed for DeregisterCriticalServiceAfter is dropped rather than restored.
// 3. While AgentState::Header::adopting is set, entries that only the catalog has become local entries.
//
// If the servers deny a deregistration that a client requested during an outage, the entry becomes live again. Deleting
// it with the agent's token would give the client that token's rights. Likewise, a denied registration
// restores the entry that it replaced.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "agent/registry.h"

namespace quorate::cli::consul {

class AntiEntropy {
 public:
  using CatalogEntries = std::map<EntryKey, LocalEntry>;

  struct Options {
    std::string node;
    std::uint64_t interval_ns = 0;
    bool inherits_results = false;  // At the first comparison, a check without a result takes the catalog's.
    // Called with the catalog's record of the node, which is empty if there is none. False ends the comparison.
    std::function<bool(const coord::consul::Node&)> verify_node;
  };

  AntiEntropy(ServerLink& link, AgentState& state, LocalChecks& checks, Registry& registry, Options options);

  void RequestComparison() { comparison_due_ns_ = 0; }
  void OnJoined();       // Call after the node has been registered.
  void RetryRejected();  // Call after a registration, which may have added the service of a rejected check.
  bool has_rejected() const { return !rejected_.empty(); }
  // Compares if that is due, and sends the pending entries. A rejected entry does not block the others. It is logged,
  // and the last such error is returned as ABORTED.
  Status Run();
  // Makes the decisions of one comparison: it updates the agent's own entries, and marks as pending those that the
  // catalog must get or lose. Run calls it with the node's entries in the catalog.
  void CompareWith(const CatalogEntries& catalog);

 private:
  Status Compare();
  void Adopt(const CatalogEntries& catalog);
  void AdoptCheck(const EntryKey& key, LocalEntry entry);
  void DropOutdated(const CatalogEntries& catalog);
  void InheritResults(const CatalogEntries& catalog);
  void CompareEntry(const EntryKey& key, const LocalEntry* in_catalog);
  Status Send(const EntryKey& key);
  Status SendRemoval(const EntryKey& key);
  Status SendService(const EntryKey& key);

  ServerLink& link_;
  AgentState& state_;
  LocalChecks& checks_;
  Registry& registry_;
  const Options options_;
  bool has_compared_ = false;
  std::uint64_t comparison_due_ns_ = 0, next_comparison_allowed_ns_ = 0;
  bool sent_all_ = false;                     // All entries were sent to servers that refuse a comparison.
  std::map<EntryKey, std::string> rejected_;  // The last error of each rejected entry.
};

}  // namespace quorate::cli::consul
