// ServingState says whether the local replica of a group serves clients, and if not, why.
//
// host::GroupBackend computes the state (host/serving_rule.h), and ClusterView carries it to the frontends. Every port,
// probe and backup asks RulesOf what the state allows, so that none of them combines the reasons on its own. The state
// never limits voting, or the proposals and read barriers of the node's own tasks.
//
// The functions may be called on any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace quorate::coord {

// The numbers are neither stored nor sent. Health reports carry the names.
enum class ServingState : std::uint8_t {
  kServing,

  // States of the whole node. The first two exist only before any group runs.
  kStarting,
  kAwaitsReplacement,
  kAwaitsConvertedData,
  kServerListConflict,

  // States of one replica.
  kQuarantined,
  kDeleted,          // A peer knows that the space was deleted, and this node's table does not yet.
  kJoining,          // A learner of the system group that has yet to catch up for the first time.
  kNotVoter,         // Any other replica that neither votes nor is a read replica.
  kLoadingSnapshot,  // No other replica leads, so requests wait for the end of the load.

  // The replica has stepped aside for others that can serve (replica/step_aside.h).
  kAwaitsSnapshot,
  kDiskDegraded,
  kLacksMemory,
  kCatchingUp,
};

struct ServingRules {
  ServingState state = ServingState::kServing;
  std::string_view name;    // For health reports, such as "lacks_memory".
  std::string_view reason;  // A sentence without a period, such as "this member ...". Empty for kServing.
  std::string_view fix;     // The doctor's advice. Empty if the state ends automatically.

  bool opens_ports = false;       // The client ports accept connections.
  bool serves_operators = false;  // The admin socket serves data, and the ZooKeeper port answers four-letter words.
  // If false, watches and sessions are sent away at once, without the grace period that an election gets.
  bool keeps_clients = false;
  // Consul, DNS and ZooKeeper may answer from the local state without a read barrier, if their settings allow that.
  bool stale_reads = false;
  bool backups = false;
  bool forwarded_requests = false;  // The routes of a space may choose this replica.
  bool ready = false;               // If false, readiness probes fail without asking the leader.
};

const ServingRules& RulesOf(ServingState state);
std::vector<ServingState> AllServingStates();
// Returns nullopt for a name that this version does not know.
std::optional<ServingState> ServingStateNamed(std::string_view name);

// Returns true if the replica has sent its clients to other replicas because of its disk, its memory or its lag.
bool HasSteppedAside(ServingState state);

}  // namespace quorate::coord
