// Defines the digest with which an import verifies the copied tree. The digest of a tree is the sum of the digests of
// its znodes, so their order does not matter. It detects accidental differences and is not cryptographic.
//
// The server and `quorate import zookeeper` both compute it and may have different versions, so it must never change.
// The functions may be called from any thread.
#pragma once

#include <cstdint>

#include "coord/znode/types.h"

namespace quorate::coord {

std::uint64_t DigestOf(const ImportedZnode& node);

// Returns true if `step` changes nothing. The response to such a step has the tree's digest instead of its size.
inline bool IsDigestRequest(const ImportZnodes& step) {
  return !step.is_first_step && step.erase.empty() && step.put.empty() && step.final_zxid == 0;
}

}  // namespace quorate::coord
