// H1Parser: one request out of the bytes of an HTTP/1.1 connection, as RFC 9112 has it. Where the standard leaves a
// choice, Go's server is followed, which clients of etcd have been tried against. Private to net/.
//
// Made by H1ServerSession for each request. Thread rule: plain code with one owner. Invariants:
//  1. Nothing behind the request is taken: the rest of the input is the next one.
//  2. After a refusal nothing more is taken. Where the next request begins is then unknown, or what would be taken for
//  one may be this one's body: the connection has to end.
//  3. Head and trailers hold at most `header_bytes`, the body `body_bytes`.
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

  H1Parser(std::size_t header_bytes, std::size_t body_bytes)
      : header_bytes_left_(header_bytes), body_bytes_max_(body_bytes) {}

  // Takes what it can use from the front of `input`, and says how much that was. An unfinished line is left there.
  std::size_t Parse(std::string_view input);

  const std::optional<Refusal>& refusal() const { return refusal_; }
  bool started() const { return state_ != State::kRequestLine; }  // more than empty lines has come
  bool has_head() const { return state_ > State::kFields; }
  bool complete() const { return state_ == State::kComplete; }

  // Once it has its head.
  bool expects_continue() const { return expects_continue_; }  // the client may wait with the body until it is told
  bool keep_alive() const { return keep_alive_; }
  bool http10() const { return http10_; }
  // Also of a refused one, as far as it came.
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
  State state_ = State::kRequestLine;
  bool http10_ = false;
  bool keep_alive_ = true;
  bool expects_continue_ = false;
  std::uint64_t body_bytes_left_ = 0;  // of a chunk, if it comes in chunks
  std::string authority_;              // of a target that is a whole URI: it replaces the Host
  HttpRequest request_;
  HttpHeaders trailers_;  // read for their form only
  std::optional<Refusal> refusal_;
};

}  // namespace quorate::net
