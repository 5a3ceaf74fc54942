// CoreFrame: what one member's consensus core says to another's, taken out of the frame that carries it.
//
// Used by the checkers that read what is sent. Plain functions, no thread rule.
#pragma once

#include <optional>

#include "base/bytes.h"
#include "replica/peer_message.h"

namespace quorate::sim {

// Empty: the frame is something else.
inline std::optional<Bytes> CorePayload(const Bytes& frame) {
  constexpr GroupId kGroup{1};  // GroupOptions' default
  std::optional<replica::PeerMessage> peer = replica::DecodePeerMessage(kGroup, frame);
  auto* message = peer ? std::get_if<replica::CoreMessage>(&*peer) : nullptr;
  return message == nullptr ? std::nullopt : std::optional<Bytes>(std::move(message->payload));
}

}  // namespace quorate::sim
