#include "coord/serving_state.h"

#include <array>
#include <cstddef>

namespace quorate::coord {
namespace {

constexpr auto kServingRules = std::to_array<ServingRules>({
    {.state = ServingState::kServing,
     .name = "serving",
     .reason = "",
     .fix = "",
     .opens_ports = true,
     .serves_operators = true,
     .keeps_clients = true,
     .stale_reads = true,
     .backups = true,
     .forwarded_requests = true,
     .ready = true},
    {.state = ServingState::kStarting, .name = "starting", .reason = "this member is starting", .fix = ""},
    {.state = ServingState::kAwaitsReplacement,
     .name = "awaits_replacement",
     .reason = "this member waits until the cluster has replaced it",
     .fix = "Start a majority of the other members"},
    // Without the converted data, a member would deny that etcd's keys exist.
    {.state = ServingState::kAwaitsConvertedData,
     .name = "awaits_converted_data",
     .reason = "this member refuses clients until it has a leader and the data from etcd or ZooKeeper",
     .fix = "Start Quorate on the other members of the old cluster",
     .serves_operators = true},
    {.state = ServingState::kServerListConflict,
     .name = "server_list_conflict",
     .reason = "this member refuses clients because of the server lines in its zoo.cfg",
     .fix = "Give all servers the same server lines. The member's log says which lines are wrong",
     .serves_operators = true,
     .backups = true},
    {.state = ServingState::kQuarantined,
     .name = "quarantined",
     .reason = "this member is quarantined because its state has diverged",
     .fix = "Replace the member"},
    // The node may still have to save the space's final snapshot.
    {.state = ServingState::kDeleted,
     .name = "deleted",
     .reason = "this replica's space was deleted",
     .fix = "",
     .backups = true},
    {.state = ServingState::kJoining,
     .name = "joining",
     .reason = "this member is a learner, and has yet to catch up with its leader",
     .fix = "",
     .opens_ports = true,
     .serves_operators = true,
     .keeps_clients = true},
    {.state = ServingState::kNotVoter,
     .name = "not_voter",
     .reason = "this replica is not a voter yet",
     .fix = "",
     .opens_ports = true,
     .serves_operators = true,
     .keeps_clients = true,
     .stale_reads = true,
     .backups = true,
     .ready = true},
    // Every restored lone server begins in this state, and its first clients must not be refused.
    {.state = ServingState::kLoadingSnapshot,
     .name = "loading_snapshot",
     .reason = "this member is loading a snapshot",
     .fix = "",
     .opens_ports = true,
     .serves_operators = true,
     .keeps_clients = true,
     .stale_reads = true,
     .ready = true},
    // The state of a replica that has stepped aside may be arbitrarily old, and its backup would displace good ones.
    {.state = ServingState::kAwaitsSnapshot,
     .name = "awaits_snapshot",
     .reason = "this member is catching up from a snapshot",
     .fix = "",
     .opens_ports = true,
     .serves_operators = true,
     .stale_reads = true},
    {.state = ServingState::kDiskDegraded,
     .name = "disk_degraded",
     .reason = "this member is degraded because of its disk",
     .fix = "Repair its disk. The member then returns automatically, in all spaces",
     .opens_ports = true,
     .serves_operators = true,
     .stale_reads = true},
    {.state = ServingState::kLacksMemory,
     .name = "lacks_memory",
     .reason = "this member lacks memory, and has stopped applying writes",
     .fix = "Give the member as much memory as the others, or delete data. It then catches up automatically",
     .opens_ports = true,
     .serves_operators = true,
     .stale_reads = true},
    {.state = ServingState::kCatchingUp,
     .name = "catching_up",
     .reason = "this member was degraded, and is catching up with its leader",
     .fix = "",
     .opens_ports = true,
     .serves_operators = true,
     .stale_reads = true},
});

constexpr bool HasOneRowForEachState() {
  for (std::size_t i = 0; i < kServingRules.size(); ++i) {
    if (kServingRules[i].state != static_cast<ServingState>(i)) return false;
  }
  return kServingRules.back().state == ServingState::kCatchingUp;
}
static_assert(HasOneRowForEachState(), "RulesOf indexes the table by the state.");

}  // namespace

const ServingRules& RulesOf(ServingState state) {
  return kServingRules[static_cast<std::size_t>(state)];
}

std::vector<ServingState> AllServingStates() {
  std::vector<ServingState> states;
  states.reserve(kServingRules.size());
  for (const ServingRules& rules : kServingRules) states.push_back(rules.state);
  return states;
}

std::optional<ServingState> ServingStateNamed(std::string_view name) {
  for (const ServingRules& rules : kServingRules) {
    if (rules.name == name) return rules.state;
  }
  return std::nullopt;
}

bool HasSteppedAside(ServingState state) {
  return RulesOf(state).opens_ports && !RulesOf(state).keeps_clients;
}

}  // namespace quorate::coord
