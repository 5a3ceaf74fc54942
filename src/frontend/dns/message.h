// DNS messages as bytes (RFC 1035, EDNS of RFC 6891): a query is read, the parts of an answer are written.
//
// Used within frontend/dns. Thread rule: plain functions. Invariant: no pointer in a query is ever followed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::frontend::dns {

inline constexpr std::size_t kHeaderBytes = 12;
inline constexpr std::size_t kOptBytes = 11;        // EDNS's record, without options
inline constexpr std::size_t kPlainUdpBytes = 512;  // of a message without EDNS
inline constexpr std::size_t kMessageBytesMax = 65'535;
inline constexpr std::size_t kPointerBytes = 2;
inline constexpr std::size_t kPointerOffsetLimit = 0x4000;

enum class Type : std::uint16_t {
  kA = 1,
  kNs = 2,
  kCname = 5,
  kSoa = 6,
  kPtr = 12,
  kTxt = 16,
  kAaaa = 28,
  kSrv = 33,
  kOpt = 41,
  kIxfr = 251,
  kAxfr = 252,
  kAny = 255,
};

enum class Code : std::uint8_t {
  kNoError = 0,
  kFormatError = 1,
  kServerFailure = 2,
  kNoSuchName = 3,
  kNotImplemented = 4,
  kRefused = 5,
  kBadVersion = 16,
};

// It points into the message.
struct Query {
  std::uint16_t id = 0, flags = 0;
  Code refusal = Code::kNoError;  // by its form alone
  std::string_view question;      // name, type and class; empty if they cannot be read
  std::string_view name;
  Type type = Type::kA;
  std::optional<std::uint16_t> edns_bytes;  // that its sender takes in a datagram
  bool dnssec_ok = false;
};

// Nothing for what gets no answer: less than a header, or an answer itself.
std::optional<Query> ParseQuery(std::string_view message);

// "web.consul" or "web.consul." as it is sent; nothing if it is no name.
std::optional<std::string> EncodeName(std::string_view text);
// REQUIRES a name of ReadQuery or EncodeName.
std::vector<std::string_view> SplitLabels(std::string_view name);

std::uint16_t Read16(std::string_view bytes);  // REQUIRES two
void Append16(std::size_t value, std::string* out);
void Append32(std::uint32_t value, std::string* out);
void AppendPointer(std::size_t offset, std::string* out);  // in place of the name that stands there
// What follows a record's name.
std::string RecordBody(Type type, std::uint32_t ttl, std::string_view data);

struct ResponseSummary {
  Code code = Code::kNoError;
  bool truncated = false;
  std::size_t answers = 0, authorities = 0, additionals = 0;
};
// Records are appended between these two. `udp_bytes` is what EDNS says that this server takes.
void BeginResponse(const Query& query, std::string* out);
void EndResponse(const Query& query, const ResponseSummary& summary, std::size_t udp_bytes, std::string* out);

}  // namespace quorate::frontend::dns
