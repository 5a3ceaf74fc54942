// Scenario: a file of TOML that says what a run is made of: the cluster, its network, disks and clocks, what clients
// ask for, and which faults strike how often. What it does not say is drawn from the seed as ever; the built-in
// scenario "drawn" says nothing at all. docs/dev/testing.md has the keys.
//
// Those of tests/scenarios are compiled in. Read by sim/draw and sim_command. Plain values, no thread rule.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "consensus/core.h"

namespace quorate::sim {

// A value is drawn from [low, high].
struct Span {
  std::uint64_t low = 0;
  std::uint64_t high = 0;
  friend bool operator==(const Span&, const Span&) = default;
};

struct Scenario {
  std::string name = "drawn";
  std::string about = "everything is drawn from the seed";

  std::optional<Span> chaos_ms;        // how long faults strike
  std::vector<std::uint64_t> members;  // how many there may be at the beginning; empty = drawn
  bool by_table = false;               // the members follow the member table, as those of a server do
  Span spaces;                         // beside the default one, with an operator and clients (sim/fleet)
  Span reactors;                       // of each member, to which it lends spaces
  bool sites = false;                  // zones, a tie-breaker, a read replica and a standby (sim/workloads/sites)
  bool small_steps = false;            // every size at which the code goes another way is drawn small
  std::optional<Span> quota_kib;       // of the keyspace; an operator makes room when it was met
  std::uint64_t older_permille = 0;    // of the first members, whose build knows a feature level less at first
  std::uint64_t phase1_quorum = 0;     // of Paxos, as consensus::Options; 0 = a majority
  std::uint64_t phase2_quorum = 0;
  std::optional<std::uint64_t> alpha;
  std::optional<std::uint64_t> skew_permille;
  std::optional<std::uint64_t> lost_permille;  // frames; where links keep their order the link breaks instead
  std::optional<std::uint64_t> doubled_permille;
  std::optional<std::uint64_t> stray_permille;
  std::optional<std::uint64_t> reset_per_million;
  std::optional<std::uint64_t> far_permille;  // pairs
  std::uint64_t congested_permille = 0;       // The share of the time for which a link has a long queue.
  std::optional<std::uint64_t> delay_max_us;
  std::optional<std::uint64_t> sync_max_us;
  std::optional<std::uint64_t> flush_max_us;
  std::optional<Span> clients;
  std::optional<Span> keys;
  std::optional<Span> sessions;  // clients that pipeline the commands of a session
  Span lockers;                  // clients that take locks
  Span workers;                  // clients that share the partitions of a lock
  Span zookeeper;                // clients of ZooKeeper's port
  Span consul;                   // and of Consul's
  Span transactions;             // clients of transactions across spaces, in the place of each space's own
  bool classic = false;          // those take two rounds
  std::optional<std::uint64_t> think_max_ms;
  std::map<std::string, std::uint64_t> operations;  // weights of get, put, swap, delete; empty = drawn
  std::map<std::string, std::uint64_t> workloads;   // what else clients do, in turns of each kind per 1,000 s
  std::map<std::string, std::uint64_t> faults;      // weights by kind; empty = drawn
  std::optional<Span> gap_ms;                       // the longest time from one fault to the next
  std::optional<std::uint64_t> storm_permille;
  bool lasting = false;  // The run ends with a fault that never heals (sim/workloads/sites/lasting_fault.h).
  bool partial = false;  // The run ends with links that stay cut (sim/workloads/sites/partial_partition.h).
  bool limits = false;   // The run ends with rate limits and frozen clients (sim/workloads/admission).

  bool has_spaces() const { return spaces.high != 0 || transactions.high != 0 || sites || lasting || partial; }
  // Only members that follow the member table detect these faults.
  bool LosesDirectories() const {
    return faults.contains("set-back") || faults.contains("lost-disk") || faults.contains("copied-directory");
  }
  bool needs_flexible_quorums() const { return phase1_quorum != 0 || phase2_quorum != 0; }
};

// `file` names the text in errors, which say file, line and reason.
Result<Scenario> ParseScenario(std::string_view text, const std::string& file);
// The text of a file, or one that is compiled in by its name; "drawn" and "" too.
Result<Scenario> LoadScenario(const std::string& file_or_name);
// "drawn", then those compiled in by name.
std::vector<Scenario> BuiltInScenarios();
bool AppliesTo(const Scenario& scenario, const consensus::Traits& traits);

const std::vector<std::string>& WorkloadKinds();  // of Scenario::workloads

// A file of tests/scenarios.
struct ScenarioText {
  std::string_view file;
  std::string_view text;
};
const std::vector<ScenarioText>& ScenarioTexts();  // made by src/sim/CMakeLists.txt

}  // namespace quorate::sim
