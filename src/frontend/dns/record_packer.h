// Packing: which records go into an answer of bounded size, and in which order.
//
// Owned by Responder, in its thread. Invariants:
//  1. Answers have the room first; the addresses of their targets get what is left.
//  2. Who gets a part of the answers gets the same part again, from any member: those that follow his own place on
//  their ring. One that comes or goes displaces no more than its room. Others get other parts, so all are used.
//  3. Their order is drawn anew each time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "frontend/dns/zone.h"

namespace quorate::frontend::dns {

class RecordPacker {
 public:
  explicit RecordPacker(std::uint64_t seed) : random_(seed) {}

  // Appends to `out`, which has header and question, as long as it stays within `limit` bytes.
  ResponseSummary Pack(const Records& records, const net::IpAddress& client, std::size_t limit, std::string* out);

 private:
  void SelectAnswers(const Records& records, const net::IpAddress& client, std::size_t free_bytes);
  std::size_t AppendGlue(const Records& records, std::size_t limit, std::string* out);

  std::minstd_rand random_;
  // Kept for their memory.
  std::vector<const Records::Answer*> selected_, shuffled_;
  std::vector<std::size_t> glue_name_offsets_;  // where the message has each glue's name; 0 once that is appended
};

}  // namespace quorate::frontend::dns
