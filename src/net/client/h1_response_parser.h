// H1ResponseParser: one answer out of the bytes that an HTTP/1.1 server sends (RFC 9112). Private to net/.
//
// Made by HttpClient for each request. Thread rule: plain code with one owner. Invariant: whatever the server sends,
// this holds a head of kHeadBytesMax and a body of `body_bytes_max`, and is over after a bounded number of bytes.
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

  Status Parse(std::string_view input);  // not ok: it is no HTTP
  void OnEof();                          // of the connection

  bool has_head() const { return state_ > State::kFields; }
  bool done() const { return state_ == State::kDone; }
  bool reusable() const { return reply_.complete && keep_alive_; }  // the connection
  HttpReply& reply() { return reply_; }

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
  std::string line_;                   // unfinished
  std::size_t line_bytes_ = 0;         // of all lines, those around chunks too
  std::uint64_t body_bytes_left_ = 0;  // of the body or the chunk
  HttpReply reply_;
};

}  // namespace quorate::net
