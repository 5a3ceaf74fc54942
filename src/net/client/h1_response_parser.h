// H1ResponseParser incrementally parses one HTTP/1.1 response (RFC 9112). Whatever the server sends, the parser stores
// at most kHeadBytesMax of headers and `body_bytes_max` of body, and finishes after a bounded amount of input. Internal
// to net/, and not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "net/client/http_client.h"

namespace quorate::net {

class H1ResponseParser {
 public:
  static constexpr std::size_t kHeadBytesMax = 64 * 1024;

  H1ResponseParser(bool is_head_request, std::size_t body_bytes_max)
      : is_head_request_(is_head_request), body_bytes_max_(body_bytes_max) {}

  Status Parse(std::string_view input);  // Fails if the input is not HTTP or the headers are too long.
  void OnEof();                          // Call when the connection has closed.

  bool has_head() const { return state_ > State::kFields; }
  bool done() const { return state_ == State::kDone; }
  bool reusable() const { return reply_.complete && keep_alive_; }  // The connection can carry another request.
  HttpReply& reply() { return reply_; }
  std::string TakeBody();  // Removes the body received so far. The limits then apply to the rest.

 private:
  enum class State : std::uint8_t {
    kStatus,
    kFields,
    kBody,
    kBodyUntilEof,
    kChunkHead,
    kChunk,
    kChunkEnd,
    kTrailers,
    kDone
  };

  bool ParseLine(std::string_view line);
  bool ParseStatusLine(std::string_view line);
  bool ParseField(std::string_view line);
  bool EndHead();
  std::size_t ParseBody(std::string_view input);
  void Complete();

  const bool is_head_request_;
  const std::size_t body_bytes_max_;
  State state_ = State::kStatus;
  bool keep_alive_ = false;
  std::string line_;                   // The incomplete current line.
  std::size_t line_bytes_ = 0;         // The total of all lines, including chunk framing.
  std::uint64_t body_bytes_left_ = 0;  // In the body or the current chunk.
  HttpReply reply_;
};

}  // namespace quorate::net
