#include "net/server/h1_parser.h"

#include <algorithm>
#include <array>
#include <system_error>
#include <utility>
#include <vector>

#include "base/quantities.h"
#include "net/http/header_fields.h"

namespace quorate::net {
namespace {

constexpr std::size_t kChunkDigitsMax = 16;
constexpr std::size_t kTypicalHeaders = 6;
constexpr std::string_view kNoRequestLine = "this is no request line";
constexpr std::size_t kReserveMax = 64 * 1024;  // The most to reserve for a body that has not arrived yet.

constexpr bool IsDigit(char c) {
  return c >= '0' && c <= '9';
}
bool IsBlank(char c) {
  return c == ' ' || c == '\t';
}

enum CharacterClass : std::uint8_t { kToken = 1, kHost = 2, kTarget = 4, kFieldValue = 8 };

// The classes of each byte. kHost is for a URI's host and port (RFC 3986, section 3.2).
constexpr auto kClasses = [] {
  std::array<std::uint8_t, 256> classes{};
  for (std::size_t byte = 0; byte < classes.size(); ++byte) {
    const auto c = static_cast<char>(byte);
    if (byte >= 0x20 && byte != 0x7f) classes[byte] |= kTarget | kFieldValue;
    if (IsDigit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')) classes[byte] |= kToken | kHost;
  }
  classes['\t'] |= kFieldValue;
  for (const unsigned char c : std::string_view("!#$%&'*+-.^_`|~")) classes[c] |= kToken;
  for (const unsigned char c : std::string_view("!$%&'()*+,-.:;=[]_~")) classes[c] |= kHost;
  return classes;
}();

bool AllAre(CharacterClass wanted, std::string_view text) {
  std::uint8_t common = wanted;
  for (const unsigned char c : text) common &= kClasses[c];
  return common != 0;
}

bool IsToken(std::string_view text) {
  return !text.empty() && AllAre(kToken, text);
}

bool IsFieldValue(std::string_view text) {
  return AllAre(kFieldValue, text);
}

bool IsHost(std::string_view text) {
  return AllAre(kHost, text);
}

// Checks that two hex digits follow each '%'.
bool IsPath(std::string_view text) {
  const auto is_hex = [](char c) { return IsDigit(c) || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F'); };
  for (std::size_t at = text.find('%'); at != std::string_view::npos; at = text.find('%', at + 1)) {
    if (text.size() < at + 3 || !is_hex(text[at + 1]) || !is_hex(text[at + 2])) return false;
  }
  return true;
}

}  // namespace

std::size_t H1Parser::Parse(std::string_view input) {
  std::size_t consumed = 0;
  while (consumed < input.size() && !complete() && !refusal_.has_value()) {
    const std::string_view rest = input.substr(consumed);
    const bool in_body = state_ == State::kBody || state_ == State::kChunk;
    const std::size_t used = in_body                      ? ParseBody(rest)
                             : state_ == State::kChunkEnd ? ParseChunkEnd(rest)
                                                          : ParseLine(rest);
    if (used == 0) break;
    consumed += used;
  }
  return consumed;
}

void H1Parser::Refuse(int status, std::string_view reason) {
  if (!refusal_.has_value()) refusal_ = Refusal{status, reason};
}

void H1Parser::RefuseLongLine() {
  if (state_ == State::kRequestLine) return Refuse(414, "the target is too long");
  if (state_ == State::kFields || state_ == State::kTrailers) return Refuse(431, "the headers are too long");
  Refuse(400, "the chunks say too much besides their data");
}

// Lines of the head may end with a bare LF (section 2.2). Chunk size lines may not, because a proxy in front might not
// treat a bare LF as a line end.
std::size_t H1Parser::ParseLine(std::string_view input) {
  const std::size_t end = input.find('\n');
  if (std::min(end, input.size()) > header_bytes_left_ + (state_ == State::kChunkHead ? kChunkDigitsMax : 0)) {
    RefuseLongLine();
    return 0;
  }
  if (end == std::string_view::npos) {
    // Refuse other protocols early. A TLS client, for example, may never send a line end and would wait for a response.
    const std::string_view method = input.substr(0, input.find(' '));
    if (state_ == State::kRequestLine && input != "\r" && !IsToken(method)) Refuse(400, kNoRequestLine);
    return 0;
  }
  std::string_view line = input.substr(0, end);
  const bool ends_with_crlf = line.ends_with('\r');
  if (ends_with_crlf) line.remove_suffix(1);
  switch (state_) {
    case State::kChunkHead:
      ends_with_crlf ? ParseChunkHead(line) : Refuse(400, "a chunk's size ends with CR LF");
      return end + 1;
    case State::kRequestLine:
      if (!line.empty()) ParseRequestLine(line);
      break;
    default:
      ParseField(line);
  }
  header_bytes_left_ -= std::min(end + 1, header_bytes_left_);
  return end + 1;
}

std::size_t H1Parser::ParseBody(std::string_view input) {
  const auto part = static_cast<std::size_t>(std::min<std::uint64_t>(input.size(), body_bytes_left_));
  request_.body.append(input.substr(0, part));
  body_bytes_left_ -= part;
  if (body_bytes_left_ == 0) state_ = state_ == State::kChunk ? State::kChunkEnd : State::kComplete;
  return part;
}

std::size_t H1Parser::ParseChunkEnd(std::string_view input) {
  constexpr std::string_view kEnd = "\r\n";
  if (!kEnd.starts_with(input.substr(0, kEnd.size()))) Refuse(400, "a chunk is longer than its size");
  if (refusal_.has_value() || input.size() < kEnd.size()) return 0;
  state_ = State::kChunkHead;
  return kEnd.size();
}

// Section 3: the method, target and version are separated by single spaces.
void H1Parser::ParseRequestLine(std::string_view line) {
  const std::size_t first = std::min(line.find(' '), line.size());
  const std::size_t second = line.find(' ', first + 1);
  if (!IsToken(line.substr(0, first)) || second == std::string_view::npos) return Refuse(400, kNoRequestLine);
  request_.method = line.substr(0, first);
  request_.headers.reserve(kTypicalHeaders);
  ParseVersion(line.substr(second + 1));
  ParseTarget(line.substr(first + 1, second - first - 1));
  state_ = State::kFields;
}

void H1Parser::ParseVersion(std::string_view version) {
  constexpr std::string_view kName = "HTTP/";
  const std::string_view number = version.substr(std::min(kName.size(), version.size()));
  if (!version.starts_with(kName) || number.size() != 3 || !IsDigit(number[0]) || number[1] != '.' ||
      !IsDigit(number[2])) {
    return Refuse(400, "this is no version of HTTP");
  }
  if (number[0] != '1') return Refuse(505, "this version of HTTP is not spoken here");
  http10_ = number[2] == '0';
}

// Section 3.2: the target is a path or an absolute URI, whose host overrides the Host header. CONNECT takes a host and
// port, and OPTIONS may take "*".
void H1Parser::ParseTarget(std::string_view target) {
  constexpr std::string_view kInvalidTarget = "this is no target";
  if (target.empty() || !AllAre(kTarget, target)) return Refuse(400, kInvalidTarget);
  request_.target = target;
  if (request_.method == "CONNECT" && target[0] != '/') {
    return IsHost(target) ? void() : Refuse(400, kInvalidTarget);
  }
  if (target == "*" && request_.method == "OPTIONS") return;
  if (target[0] != '/') {
    constexpr std::string_view kSchemeSeparator = "://";
    const std::size_t scheme = target.find(kSchemeSeparator);
    if (scheme == std::string_view::npos || !IsToken(target.substr(0, scheme))) return Refuse(400, kInvalidTarget);
    target.remove_prefix(scheme + kSchemeSeparator.size());
    const std::size_t path = std::min(target.find_first_of("/?"), target.size());
    authority_ = target.substr(0, path);
    authority_.erase(0, authority_.rfind('@') + 1);
    if (authority_.empty() || !IsHost(authority_)) return Refuse(400, kInvalidTarget);
    request_.target = target.substr(path);
    if (!request_.target.starts_with('/')) request_.target.insert(0, 1, '/');
  }
  if (!IsPath(std::string_view(request_.target).substr(0, request_.target.find('?')))) Refuse(400, kInvalidTarget);
}

// Section 5: parses a header or trailer line. A line that starts with whitespace continues the previous field.
[[gnu::flatten]] void H1Parser::ParseField(std::string_view line) {
  const bool in_head = state_ == State::kFields;
  if (line.empty()) {
    if (in_head) return EndHead();
    state_ = State::kComplete;
    return;
  }
  HttpHeaders& fields = in_head ? request_.headers : trailers_;
  if (!IsFieldValue(line)) return Refuse(400, "a header has a control character");
  if (IsBlank(line[0])) {
    if (fields.empty()) return Refuse(400, "the first header begins with a blank");
    std::string& value = fields.back().second;
    const std::string_view continuation = TrimWhitespace(line);
    if (!value.empty() && !continuation.empty()) value += ' ';
    value += continuation;
    return;
  }
  const std::size_t colon = std::min(line.find(':'), line.size());
  if (colon == line.size() || !IsToken(line.substr(0, colon))) return Refuse(400, "this is no header");
  fields.emplace_back(LowerCase(line.substr(0, colon)), TrimWhitespace(line.substr(colon + 1)));
}

void H1Parser::EndHead() {
  CheckHost();
  const HttpHeaders& headers = request_.headers;
  const bool close = HasElement(headers, "connection", "close");
  keep_alive_ = !close && (!http10_ || HasElement(headers, "connection", "keep-alive"));
  request_.goes_on = service_ != nullptr && service_->StreamsBody(request_);
  FrameBody();
  if (state_ == State::kFields) state_ = State::kComplete;
  // RFC 9110, section 10.1.1. Only an HTTP/1.1 client with a body to send waits for "100 Continue".
  const std::vector<std::string> expected = ListElements(headers, "expect");
  const bool has_continue = std::find(expected.begin(), expected.end(), "100-continue") != expected.end();
  if (!expected.empty() && !has_continue) Refuse(417, "only 100-continue can be expected");
  expects_continue_ = has_continue && !http10_ && !complete();
}

// Section 3.2.
void H1Parser::CheckHost() {
  int hosts = 0;
  for (auto& [name, value] : request_.headers) {
    if (name != "host") continue;
    ++hosts;
    if (!IsHost(value)) Refuse(400, "malformed Host header");
    if (!authority_.empty()) value = authority_;
  }
  if (hosts > 1) Refuse(400, "too many Host headers");
  if (hosts == 0 && !http10_) Refuse(400, "missing required Host header");
}

void H1Parser::ExpectBody(std::uint64_t body_bytes, State next_state) {
  if (!request_.goes_on && body_bytes > body_bytes_max_ - request_.body.size())
    return Refuse(413, "the body is too long");
  body_bytes_left_ = body_bytes;
  if (body_bytes > 0) state_ = next_state;
}

// Section 6.3: determines the body's length. Ambiguous framing is refused, because leftover body bytes would be run as
// requests.
void H1Parser::FrameBody() {
  const HttpHeaders& headers = request_.headers;
  if (FindHeader(headers, "transfer-encoding") == nullptr) return FrameByLength();
  const std::vector<std::string> codings = ListElements(headers, "transfer-encoding");
  if (http10_) return Refuse(400, "a request of version 1.0 has no Transfer-Encoding");
  if (codings.empty() || codings.back() != "chunked" || std::count(codings.begin(), codings.end(), "chunked") > 1) {
    return Refuse(400, "Transfer-Encoding has to end with chunked");
  }
  if (codings.size() > 1) return Refuse(501, "unsupported transfer encoding");
  // Content-Length is ignored. If both headers are present, an intermediary may have framed the request differently, so
  // close the connection after it (section 6.1).
  if (FindHeader(headers, "content-length") != nullptr) keep_alive_ = false;
  state_ = State::kChunkHead;
}

void H1Parser::FrameByLength() {
  const std::string* first = nullptr;
  for (const auto& [name, value] : request_.headers) {
    if (name != "content-length") continue;
    if (first != nullptr && value != *first) return Refuse(400, "several values of Content-Length");
    first = &value;
  }
  if (first == nullptr) return;
  const std::optional<std::uint64_t> length = ParseInteger<std::uint64_t>(*first);
  if (!length.has_value()) return Refuse(400, "Content-Length is no number");
  ExpectBody(*length, State::kBody);
  if (!refusal_.has_value()) request_.body.reserve(std::min<std::uint64_t>(*length, kReserveMax));
}

// Section 7.1: parses the chunk size and ignores any chunk extensions.
void H1Parser::ParseChunkHead(std::string_view line) {
  const std::string_view size = line.substr(0, line.find_first_of("; \t"));
  const std::string_view rest = TrimWhitespace(line.substr(size.size()));
  const std::optional<std::uint64_t> bytes = ParseInteger<std::uint64_t>(size, 16);
  if (!bytes.has_value() || size.size() > kChunkDigitsMax || !(rest.empty() || rest[0] == ';') || !IsFieldValue(rest)) {
    return Refuse(400, "this is no chunk's size");
  }
  header_bytes_left_ -= std::min(line.size() - size.size(), header_bytes_left_);
  if (*bytes == 0) {
    state_ = State::kTrailers;
  } else {
    ExpectBody(*bytes, State::kChunk);
  }
}

}  // namespace quorate::net
