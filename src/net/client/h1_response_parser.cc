#include "net/client/h1_response_parser.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "net/http/header_fields.h"

namespace quorate::net {
namespace {

constexpr std::size_t kFramingPerBodyByte = 5;  // "1\r\n" and "\r\n" around the smallest chunk

bool ParseUnsigned(std::string_view text, int base, std::uint64_t* number) {
  const auto [end, error] = std::from_chars(text.begin(), text.end(), *number, base);
  return error == std::errc() && end == text.end();
}

}  // namespace

Status H1ResponseParser::Parse(std::string_view input) {
  while (!input.empty() && !done()) {
    if (state_ == State::kBody || state_ == State::kBodyUntilEof || state_ == State::kChunk) {
      input.remove_prefix(ParseBody(input));
      continue;
    }
    const std::size_t size = std::min(input.find('\n'), input.size() - 1) + 1;
    line_.append(input.substr(0, size));
    input.remove_prefix(size);
    line_bytes_ += size;
    if (line_.size() > kHeadBytesMax || line_bytes_ > kHeadBytesMax + kFramingPerBodyByte * reply_.body.size()) {
      return Status::Unavailable("the answer's headers are too long");
    }
    if (!line_.ends_with('\n')) break;
    line_.resize(line_.size() - (line_.ends_with("\r\n") ? 2 : 1));
    if (!ParseLine(line_)) return Status::Unavailable("the answer is not HTTP");
    line_.clear();
  }
  if (!input.empty()) keep_alive_ = false;
  return Status::Ok();
}

std::string H1ResponseParser::TakeBody() {
  line_bytes_ = 0;
  return std::exchange(reply_.body, {});
}

void H1ResponseParser::OnEof() {
  keep_alive_ = false;
  if (state_ == State::kBodyUntilEof) Complete();
}

bool H1ResponseParser::ParseLine(std::string_view line) {
  switch (state_) {
    case State::kStatus:
      return ParseStatusLine(line);
    case State::kFields:
      return line.empty() ? EndHead() : ParseField(line);
    case State::kChunkHead:
      if (!ParseUnsigned(TrimWhitespace(line.substr(0, line.find(';'))), 16, &body_bytes_left_)) return false;
      state_ = body_bytes_left_ == 0 ? State::kTrailers : State::kChunk;
      return true;
    case State::kChunkEnd:
      state_ = State::kChunkHead;
      return line.empty();
    default:
      if (line.empty()) Complete();
      return true;
  }
}

bool H1ResponseParser::ParseStatusLine(std::string_view line) {
  const std::size_t space = line.find(' ');
  if (!line.starts_with("HTTP/1.") || space == std::string_view::npos) return false;
  const std::string_view status_text = TrimWhitespace(line.substr(space));
  std::uint64_t status = 0;
  if (!ParseUnsigned(status_text.substr(0, status_text.find(' ')), 10, &status) || status < 100 || status > 999)
    return false;
  reply_ = {.status = static_cast<int>(status),
            .status_text = std::string(status_text),
            .version = std::string(line.substr(0, space))};
  keep_alive_ = line.starts_with("HTTP/1.1");
  state_ = State::kFields;
  return true;
}

bool H1ResponseParser::ParseField(std::string_view line) {
  if (line.front() == ' ' || line.front() == '\t') return true;  // Ignore the continuation of a folded header.
  const std::size_t colon = line.find(':');
  if (colon == std::string_view::npos || line.find('\r') != std::string_view::npos) return false;
  reply_.headers.emplace_back(LowerCase(line.substr(0, colon)), TrimWhitespace(line.substr(colon + 1)));
  reply_.raw_header_names.emplace_back(line.substr(0, colon));
  return true;
}

bool H1ResponseParser::EndHead() {
  if (HasElement(reply_.headers, "connection", "close")) keep_alive_ = false;
  if (reply_.status < 200) {
    state_ = State::kStatus;
  } else if (is_head_request_ || reply_.status == 204 || reply_.status == 304) {
    Complete();
  } else if (HasElement(reply_.headers, "transfer-encoding", "chunked")) {
    state_ = State::kChunkHead;
  } else if (const std::string* length = FindHeader(reply_.headers, "content-length")) {
    if (!ParseUnsigned(*length, 10, &body_bytes_left_)) return false;
    state_ = State::kBody;
    if (body_bytes_left_ == 0) Complete();
  } else {
    state_ = State::kBodyUntilEof;
    body_bytes_left_ = UINT64_MAX;
  }
  return true;
}

std::size_t H1ResponseParser::ParseBody(std::string_view input) {
  const std::size_t size = std::min<std::uint64_t>(body_bytes_left_, input.size());
  const std::size_t capacity = body_bytes_max_ - reply_.body.size();
  reply_.body.append(input.substr(0, std::min(size, capacity)));
  body_bytes_left_ -= size;
  if (size > capacity) {
    state_ = State::kDone;
  } else if (body_bytes_left_ == 0 && state_ == State::kChunk) {
    state_ = State::kChunkEnd;
  } else if (body_bytes_left_ == 0) {
    Complete();
  }
  return size;
}

void H1ResponseParser::Complete() {
  state_ = State::kDone;
  reply_.complete = true;
}

}  // namespace quorate::net
