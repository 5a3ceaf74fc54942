// The digest by which an import checks its copy. A tree's is the sum of its znodes', so their order does not matter.
// It finds accidents, not forgeries.
//
// For import.cc and `quorate import zookeeper`, whose versions may differ: it must not change. Any thread.
#pragma once

#include <cstdint>

#include "coord/znode/types.h"

namespace quorate::coord {

std::uint64_t DigestOf(const ImportedZnode& node);

// Such a step is answered with the tree's digest in place of its size.
inline bool IsDigestRequest(const ImportZnodes& step) {
  return !step.is_first_step && step.erase.empty() && step.put.empty() && step.final_zxid == 0;
}

}  // namespace quorate::coord
