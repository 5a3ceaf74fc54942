#include "net/http/websocket.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include <array>
#include <utility>

#include "base/limits/refusals.h"
#include "net/http/header_fields.h"

namespace quorate::net {
namespace {

constexpr std::uint8_t kLastFragment = 0x80;
constexpr std::uint8_t kMasked = 0x80;
constexpr std::uint8_t kContinuation = 0;
constexpr std::size_t kMaskBytes = 4;
constexpr std::size_t kControlBytesMax = 125;
constexpr std::uint16_t kProtocolError = 1002;
constexpr std::uint16_t kTooBig = 1009;

// That the server has understood: no cache or other protocol's server answers so.
std::string AcceptanceOf(const std::string& key) {
  const std::string text = key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest;
  SHA1(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  std::array<unsigned char, 4 * (SHA_DIGEST_LENGTH + 2) / 3 + 1> encoded;
  const int length = EVP_EncodeBlock(encoded.data(), digest.data(), static_cast<int>(digest.size()));
  return {reinterpret_cast<const char*>(encoded.data()), static_cast<std::size_t>(length)};
}

bool IsControl(std::uint8_t type) {
  return type >= static_cast<std::uint8_t>(WebSocketFrame::kClose);
}

std::uint64_t BigEndian(std::string_view bytes) {
  std::uint64_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

void AppendBigEndian(std::uint64_t number, int bytes, std::string* out) {
  for (int shift = 8 * (bytes - 1); shift >= 0; shift -= 8) out->push_back(static_cast<char>(number >> shift));
}

// Those that may be sent; the others stand for what happened without a frame.
bool IsCloseCode(std::uint16_t code) {
  return (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) || (code >= 3000 && code <= 4999);
}

}  // namespace

bool AsksForWebSocket(const HttpRequest& request) {
  return HasElement(request.headers, "upgrade", "websocket") && HasElement(request.headers, "connection", "upgrade");
}

HttpResponse ShakeHands(const HttpRequest& request) {
  const auto refuse = [](int status, std::string why) {
    return HttpResponse{.status = status, .body = std::move(why), .headers = {{"Sec-WebSocket-Version", "13"}}};
  };
  if (request.method != "GET") return refuse(405, "Method Not Allowed\n");
  const std::string* key = FindHeader(request.headers, "sec-websocket-key");
  if (key == nullptr || key->empty() || !HasElement(request.headers, "sec-websocket-version", "13")) {
    return refuse(400, "Bad Request\n");
  }
  return {
      .status = 101,
      .content_type = "",
      .headers = {{"Upgrade", "websocket"}, {"Connection", "Upgrade"}, {"Sec-WebSocket-Accept", AcceptanceOf(*key)}}};
}

std::string FrameHead(WebSocketFrame type, std::size_t payload_bytes) {
  std::string head(1, static_cast<char>(kLastFragment | static_cast<std::uint8_t>(type)));
  if (payload_bytes <= kControlBytesMax) {
    head.push_back(static_cast<char>(payload_bytes));
  } else if (payload_bytes <= 0xffff) {
    head.push_back(126);
    AppendBigEndian(payload_bytes, 2, &head);
  } else {
    head.push_back(127);
    AppendBigEndian(payload_bytes, 8, &head);
  }
  return head;
}

std::string CloseFrame(const WebSocketEnd& end) {
  std::string payload;
  if (end.code != 0) AppendBigEndian(end.code, 2, &payload);
  payload += end.why;
  return FrameHead(WebSocketFrame::kClose, payload.size()) + payload;
}

std::optional<WebSocketReader::Head> WebSocketReader::ReadHead(std::string_view input) {
  if (input.size() < 2) return std::nullopt;
  const auto first = static_cast<std::uint8_t>(input[0]);
  const auto second = static_cast<std::uint8_t>(input[1]);
  Head head{.last = (first & kLastFragment) != 0,
            .type = static_cast<std::uint8_t>(first & ~kLastFragment),  // a bit of an extension makes it unknown
            .payload_bytes = second & ~std::uint64_t{kMasked}};
  const std::size_t length_bytes = head.payload_bytes == 127 ? 8 : head.payload_bytes == 126 ? 2 : 0;
  head.bytes = 2 + length_bytes + kMaskBytes;
  std::string_view fault = (second & kMasked) == 0 ? "a client must mask its frames" : Fault(head);
  if (!fault.empty()) {
    end_ = {kProtocolError, std::string(fault)};
    return std::nullopt;
  }
  if (input.size() < head.bytes) return std::nullopt;
  if (length_bytes > 0) head.payload_bytes = BigEndian(input.substr(2, length_bytes));
  if (!IsControl(head.type) && head.payload_bytes > max_message_bytes_ - message_.size()) {
    CountRefusal(Limit::kRequestSize, {});
    end_ = {kTooBig, "at most " + std::to_string(max_message_bytes_) + " bytes in a message"};
    return std::nullopt;
  }
  return head;
}

std::string_view WebSocketReader::Fault(const Head& head) const {
  switch (head.type) {
    case kContinuation:
      return in_message_ ? "" : "there is no message to go on with";
    case static_cast<std::uint8_t>(WebSocketFrame::kText):
    case static_cast<std::uint8_t>(WebSocketFrame::kBinary):
      return in_message_ ? "the message before has not ended" : "";
    case static_cast<std::uint8_t>(WebSocketFrame::kClose):
    case static_cast<std::uint8_t>(WebSocketFrame::kPing):
    case static_cast<std::uint8_t>(WebSocketFrame::kPong):
      return head.last && head.payload_bytes <= kControlBytesMax ? "" : "a control frame is short and whole";
    default:
      return "unknown kind of frame";
  }
}

std::optional<WebSocketMessage> WebSocketReader::Next(std::string_view input, std::size_t* at) {
  while (!end_.has_value()) {
    const std::string_view rest = input.substr(*at);
    const std::optional<Head> head = ReadHead(rest);
    if (!head.has_value() || rest.size() - head->bytes < head->payload_bytes) return std::nullopt;
    const std::string_view mask = rest.substr(head->bytes - kMaskBytes, kMaskBytes);
    std::string payload(rest.substr(head->bytes, head->payload_bytes));
    for (std::size_t i = 0; i < payload.size(); ++i) payload[i] = static_cast<char>(payload[i] ^ mask[i % kMaskBytes]);
    *at += head->bytes + payload.size();
    if (head->type == static_cast<std::uint8_t>(WebSocketFrame::kPing))
      return WebSocketMessage{true, std::move(payload)};
    if (head->type == static_cast<std::uint8_t>(WebSocketFrame::kClose)) TakeClose(payload);
    if (IsControl(head->type)) continue;
    in_message_ = !head->last;
    if (message_.empty()) {
      message_ = std::move(payload);
    } else {
      message_ += payload;
    }
    if (head->last) return WebSocketMessage{false, std::exchange(message_, {})};
  }
  return std::nullopt;
}

void WebSocketReader::TakeClose(std::string_view payload) {
  const auto code = static_cast<std::uint16_t>(BigEndian(payload.substr(0, 2)));
  if (payload.empty()) {
    end_ = WebSocketEnd{.code = 0};
  } else if (payload.size() == 1 || !IsCloseCode(code)) {
    end_ = WebSocketEnd{kProtocolError, "no code to close with"};
  } else {
    end_ = WebSocketEnd{code};
  }
}

}  // namespace quorate::net
