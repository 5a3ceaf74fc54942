// The frames of a websocket's client. The first byte: how much arrives at a time.
#include "fuzz/target.h"
#include "net/http/websocket.h"
#include "net/http/websocket_testing.h"

namespace quorate::fuzz {
namespace {

constexpr std::size_t kMessageBytesMax = 300;

struct Found {
  std::string frames;  // the messages, written again
  std::optional<net::WebSocketEnd> end;
};

Found Read(std::string_view input, std::size_t piece) {
  net::WebSocketReader reader(kMessageBytesMax);
  Found found;
  std::string buffer;
  while (!input.empty()) {
    const std::size_t count = std::min(piece, input.size());
    buffer += input.substr(0, count);
    input.remove_prefix(count);
    std::size_t at = 0;
    while (const auto message = reader.Next(buffer, &at)) {
      CHECK(message->payload.size() <= kMessageBytesMax) << message->payload.size();
      found.frames +=
          net::MaskedFrame(message->ping ? net::WebSocketFrame::kPing : net::WebSocketFrame::kText, message->payload);
    }
    buffer.erase(0, at);
    CHECK(buffer.size() < kMessageBytesMax + 14 + piece || reader.end()) << buffer.size() << " bytes wait";
  }
  found.end = reader.end();
  return found;
}

}  // namespace

std::vector<std::string> Seeds() {
  const std::string ping = net::MaskedFrame(net::WebSocketFrame::kPing, "p");
  return {"\x7f" + net::MaskedFrame(1, "{}") + ping + net::MaskedFrame(2, std::string(200, 'x')),
          "\x03" + net::MaskedFrame(1, "{", false) + ping + net::MaskedFrame(0, "}"),
          "\x01" + net::MaskedFrame(net::WebSocketFrame::kPong, "") +
              net::MaskedFrame(8,
                               "\x03\xe8"
                               "bye")};
}

void Run(std::string_view input) {
  if (input.empty()) return;
  const std::size_t piece = static_cast<unsigned char>(input[0]) + 1u;
  input.remove_prefix(1);
  const Found found = Read(input, piece);
  const Found whole = Read(input, input.size() + 1);
  CHECK(found.frames == whole.frames && found.end.has_value() == whole.end.has_value()) << "pieces change the meaning";
  const Found again = Read(found.frames, piece);
  CHECK(again.frames == found.frames && !again.end.has_value()) << "what was read cannot be written";
  if (found.end.has_value()) CHECK(net::CloseFrame(*found.end).size() <= 2 + 125) << found.end->why;
}

}  // namespace quorate::fuzz
