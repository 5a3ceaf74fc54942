// A websocket as its server reads and writes it (RFC 6455): the handshake and the frames, without a socket.
//
// Used by WebSocketExchange. Thread rule: plain functions; a reader has one owner. Invariants:
//  1. A reader holds at most `max_message_bytes` of a message; one that will be longer is refused at its frame's head.
//  2. After end() has a value nothing more is read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "net/http/http_server.h"

namespace quorate::net {

bool AsksForWebSocket(const HttpRequest& request);
// Its answer: status 101, or what is wrong with the request.
HttpResponse ShakeHands(const HttpRequest& request);

enum class WebSocketFrame : std::uint8_t { kText = 1, kBinary = 2, kClose = 8, kPing = 9, kPong = 10 };
// What stands before the payload of a whole message; a server does not mask.
std::string FrameHead(WebSocketFrame type, std::size_t payload_bytes);

struct WebSocketEnd {
  std::uint16_t code = 1000;  // 0: none was given
  std::string why = {};       // at most 123 bytes
};
std::string CloseFrame(const WebSocketEnd& end);

struct WebSocketMessage {
  bool ping = false;  // else data: text or binary is all the same
  std::string payload;
};

class WebSocketReader {
 public:
  explicit WebSocketReader(std::size_t max_message_bytes) : max_message_bytes_(max_message_bytes) {}

  // The next message that is whole in `input` from `*at` on; `*at` moves behind what was read. Nothing: more has to
  // come, or this is the end.
  std::optional<WebSocketMessage> Next(std::string_view input, std::size_t* at);
  // The client has closed, or has sent what no client may: what to answer.
  const std::optional<WebSocketEnd>& end() const { return end_; }
  bool in_message() const { return in_message_; }  // some, but not all fragments of one have come

 private:
  struct Head {
    bool last = false;
    std::uint8_t type = 0;
    std::size_t bytes = 0;  // of the head itself
    std::uint64_t payload_bytes = 0;
  };
  std::optional<Head> ReadHead(std::string_view input);
  // What is wrong with it; empty: nothing.
  std::string_view Fault(const Head& head) const;
  void TakeClose(std::string_view payload);

  const std::size_t max_message_bytes_;
  std::string message_;  // its fragments so far
  bool in_message_ = false;
  std::optional<WebSocketEnd> end_;
};

}  // namespace quorate::net
