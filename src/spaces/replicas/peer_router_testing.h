// Helpers for tests that capture the frames of a PeerRouter.
#pragma once

#include "base/bytes.h"
#include "spaces/replicas/peer_router.h"

namespace quorate::spaces {

// Returns true for the frames that the router sends on its own, including those that carry a host::PeerStatus.
inline bool IsHeartbeat(const Bytes& frame) {
  return frame.view().starts_with(PeerRouter::NewFrame(Channel::kHeartbeat).view());
}

}  // namespace quorate::spaces
