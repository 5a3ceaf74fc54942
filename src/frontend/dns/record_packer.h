// RecordPacker chooses which records fit into a response of limited size, and in which order. It is not thread-safe.
//
// Invariants:
// 1. Answers take priority. Glue records, which hold the addresses of the answers' targets, use the remaining space.
// 2. If not all answers fit, they are chosen by consistent hashing: the client gets those that follow the hash of its
//    address on a ring. It thus gets the same subset each time and from every member, and adding or removing an
//    instance barely changes that subset. Different clients get different subsets, so all instances are used.
// 3. The chosen answers are shuffled for each response, except that an answer on a near host stays first.
// 4. An alias, and the few answers that Records::answers_max allows, are chosen at random for each response. Many
//    clients may share one resolver, and a choice by its address would send them all to one instance.
#pragma once

#include <cstddef>
#include <cstdint>
#include <random>
#include <span>
#include <string>
#include <vector>

#include "frontend/dns/zone.h"

namespace quorate::frontend::dns {

class RecordPacker {
 public:
  explicit RecordPacker(std::uint64_t seed) : random_(seed) {}

  // REQUIRES that `records` has aliases.
  const Records::Answer& ChooseAlias(const Records& records, const net::IpAddress& client);
  // Appends records to `out`, which already holds the header and the question, without exceeding `limit` bytes.
  // `aliases` is the chain of CNAME records from the queried name to the name that has `records`.
  ResponseSummary Pack(std::span<const Records::Answer* const> aliases, const Records& records,
                       const net::IpAddress& client, std::size_t limit, std::string* out);

 private:
  std::size_t RandomBelow(std::size_t count) {
    return std::uniform_int_distribution<std::size_t>(0, count - 1)(random_);
  }
  void SelectAnswers(const Records& records, const net::IpAddress& client, std::size_t free_bytes);
  std::size_t AppendGlue(const Records& records, std::size_t limit, std::string* out);

  std::minstd_rand random_;
  // Scratch buffers, kept to avoid allocations.
  std::vector<const Records::Answer*> selected_, shuffled_;
  // The offset of each glue name in the message. Zero once it is appended.
  std::vector<std::size_t> glue_name_offsets_;
};

}  // namespace quorate::frontend::dns
