// H1Parser incrementally parses one HTTP/1.1 request according to RFC 9112. Where the standard allows a choice, it
// mostly follows Go's server, against which etcd clients are tested. Internal to net/, and not thread-safe.
//
// Invariants:
// 1. It consumes no input beyond the end of the request. The rest belongs to the next request.
// 2. After a refusal it consumes nothing more, and the caller must close the connection. The start of the next request
//    is then unknown, and body bytes could be mistaken for a request.
// 3. The head and trailers together hold at most `header_bytes`, and the body at most `body_bytes`. If `service`
//    streams the body, the caller bounds it by taking it from request().
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "net/http/http_server.h"

namespace quorate::net {

class H1Parser {
 public:
  struct Refusal {
    int status = 400;
    std::string_view reason;
  };

  H1Parser(std::size_t header_bytes, std::size_t body_bytes, const HttpService* service = nullptr)
      : header_bytes_left_(header_bytes), body_bytes_max_(body_bytes), service_(service) {}

  // Parses a prefix of `input` and returns its length. An incomplete line is not consumed.
  std::size_t Parse(std::string_view input);

  const std::optional<Refusal>& refusal() const { return refusal_; }
  bool started() const { return state_ != State::kRequestLine; }  // A request line has been parsed.
  bool has_head() const { return state_ > State::kFields; }
  bool complete() const { return state_ == State::kComplete; }

  // These three are valid once has_head() is true.
  bool expects_continue() const { return expects_continue_; }  // The client may wait for "100 Continue".
  bool keep_alive() const { return keep_alive_; }
  bool http10() const { return http10_; }
  // After a refusal, the request holds the parts parsed so far.
  HttpRequest& request() { return request_; }

 private:
  enum class State : std::uint8_t { kRequestLine, kFields, kBody, kChunkHead, kChunk, kChunkEnd, kTrailers, kComplete };

  std::size_t ParseLine(std::string_view input);
  std::size_t ParseBody(std::string_view input);
  std::size_t ParseChunkEnd(std::string_view input);
  void ParseRequestLine(std::string_view line);
  void ParseVersion(std::string_view version);
  void ParseTarget(std::string_view target);
  void ParseField(std::string_view line);
  void ParseChunkHead(std::string_view line);
  void EndHead();
  void CheckHost();
  void FrameBody();
  void FrameByLength();
  void Refuse(int status, std::string_view reason);
  void RefuseLongLine();
  void ExpectBody(std::uint64_t body_bytes, State next_state);

  std::size_t header_bytes_left_;
  const std::size_t body_bytes_max_;
  const HttpService* const service_;
  State state_ = State::kRequestLine;
  bool http10_ = false;
  bool keep_alive_ = true;
  bool expects_continue_ = false;
  std::uint64_t body_bytes_left_ = 0;  // In the body or the current chunk.
  std::string authority_;              // From an absolute-form target. Overrides the Host header.
  HttpRequest request_;
  HttpHeaders trailers_;  // Validated but not used.
  std::optional<Refusal> refusal_;
};

}  // namespace quorate::net
