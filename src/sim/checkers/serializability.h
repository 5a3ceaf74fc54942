// The checker `serializability`: whether transactions that append to lists and read them whole could have happened one
// after the other, each between its call and its answer. Since a list shows its own history, their dependencies can be
// read off what clients saw; the anomalies have Adya's names.
//   G1a  a read has what a refused transaction appended        G0   a cycle of appends behind appends (ww)
//   G1b  a read has a part of a transaction's appends to it    G1c  also of reads of appends (wr)
//   G2   also of appends that a read lacks (rw)                -realtime: also of calls after answers (rt)
//
// A plain function of the history. It knows nothing of the protocol.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace quorate::sim {

using Lists = std::map<std::string, std::vector<std::uint64_t>>;  // by name; an element is appended to one once

struct ListTransaction {
  enum class Outcome : std::uint8_t { kCommitted, kRefused, kUnknown };
  Lists appends = {};
  Lists reads = {};  // before its own appends; they count if it is committed
  std::uint64_t called_ns = 0, answered_ns = UINT64_MAX;
  Outcome outcome = Outcome::kCommitted;
};

// The weakest anomaly: its name, a colon, and the transactions. Empty: there is none.
std::string FindAnomaly(const std::vector<ListTransaction>& history);

}  // namespace quorate::sim
