// The checks that data from Consul must pass before it replaces a datacenter's data. The live import, the import of a
// snapshot file and PUT /v1/snapshot all use them, so that none of these accepts what another refuses. Any thread.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "frontend/consul/migration/records.h"

namespace quorate::frontend::consul::migration {

// The keys in DroppedFields for the kinds of record that Quorate does not have.
inline constexpr char kDroppedIntentions[] = "intentions";
inline constexpr char kDroppedConfigEntries[] = "configuration entries";
inline constexpr char kDroppedPeerings[] = "peerings";

// A Note with this id exists from an import's first write until it has finished.
inline constexpr char kUnfinishedImportNote[] = "import/unfinished";

struct DatacenterSettings {
  std::string name;
  bool has_acls = false;
  bool denies_by_default = false;  // False if the default policy is unknown, as it is for a snapshot.
};

// Fails if the destination has another name than the source, or would let anyone read what the source protects. No
// flag overrides this, because the operator can always start the members with the source's settings.
Status CheckDestination(const DatacenterSettings& source, const DatacenterSettings& destination);

// A `consul agent -server` deletes the services and checks of its node that it has not registered itself. This function
// reports those of `incoming`. `existing` must have at least the services and checks of the servers' nodes.
void ReportEntriesOfServers(const Rows& existing, const Rows& incoming, DroppedFields* dropped);

// Returns the sentence for one entry of DroppedFields.
std::string DescribeDropped(const std::string& field, const std::vector<std::string>& names);

}  // namespace quorate::frontend::consul::migration
