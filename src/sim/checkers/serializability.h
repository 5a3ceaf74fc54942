// The `serializability` checker verifies that a history of list-append transactions is strictly serializable:
// equivalent to a serial order in which each transaction takes effect between its call and its response. Transactions
// append to lists and read whole lists. A list records the order of its appends, so the dependencies between
// transactions follow from what the clients read. The check is a pure function of the history and knows nothing of the
// commit protocol.
//
// Anomalies use Adya's names:
// - G1a: a read contains an element that a refused transaction appended.
// - G1b: a read contains only some of one transaction's appends to a list.
// - G0: a cycle of write-write (ww) dependencies.
// - G1c: a cycle that also has write-read (wr) dependencies.
// - G2: a cycle that also has read-write (rw) dependencies, where a read misses an append.
// - The suffix "-realtime": a cycle that also has real-time (rt) edges, from a response to a later call.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace quorate::sim {

// Lists by name. No element is appended to the same list twice.
using Lists = std::map<std::string, std::vector<std::uint64_t>>;

struct ListTransaction {
  enum class Outcome : std::uint8_t { kCommitted, kRefused, kUnknown };
  Lists appends = {};
  Lists reads = {};  // The lists without this transaction's appends. Checked only if it committed.
  std::uint64_t called_ns = 0, answered_ns = UINT64_MAX;
  Outcome outcome = Outcome::kCommitted;
};

// Returns the weakest anomaly as "name: transactions involved", or an empty string if there is none.
std::string FindAnomaly(const std::vector<ListTransaction>& history);

}  // namespace quorate::sim
