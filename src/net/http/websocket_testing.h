// The frames of a websocket's client, for tests. Test support only.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "net/http/websocket.h"

namespace quorate::net {

// One frame, masked; `type` 0 goes on with a message, `last` ends it.
inline std::string MaskedFrame(std::uint8_t type, std::string_view payload, bool last = true) {
  constexpr std::string_view kMask = "\x01\x80\xff\x37";
  std::string frame = FrameHead(WebSocketFrame{type}, payload.size());
  if (!last) frame[0] = static_cast<char>(type);
  frame[1] = static_cast<char>(frame[1] | 0x80);
  frame += kMask;
  for (std::size_t i = 0; i < payload.size(); ++i) frame += static_cast<char>(payload[i] ^ kMask[i % kMask.size()]);
  return frame;
}

inline std::string MaskedFrame(WebSocketFrame type, std::string_view payload) {
  return MaskedFrame(static_cast<std::uint8_t>(type), payload);
}

}  // namespace quorate::net
