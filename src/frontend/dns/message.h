// Functions that parse DNS queries and encode responses (RFC 1035, with EDNS from RFC 6891). They may be called on any
// thread. The parser never follows a compression pointer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::frontend::dns {

inline constexpr std::size_t kHeaderBytes = 12;
inline constexpr std::size_t kOptBytes = 11;        // The size of an EDNS OPT record without options.
inline constexpr std::size_t kPlainUdpBytes = 512;  // The UDP size limit without EDNS.
inline constexpr std::size_t kMessageBytesMax = 65'535;
inline constexpr std::size_t kRecordHeaderBytes = 10;  // The type, class, TTL and size that precede a record's data.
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

// A parsed query. Its views point into the message.
struct Query {
  std::uint16_t id = 0, flags = 0;
  Code refusal = Code::kNoError;  // The error to return if the query is malformed or unsupported.
  std::string_view question;      // Name, type and class. Empty if they cannot be parsed.
  std::string_view name;
  Type type = Type::kA;
  std::optional<std::uint16_t> edns_bytes;  // The largest UDP response that the client accepts.
  bool dnssec_ok = false;
};

// Returns nullopt if the message must not be answered, because it is shorter than a header or is itself a response.
std::optional<Query> ParseQuery(std::string_view message);

// Converts a name such as "web.consul" or "web.consul." to wire format. Returns nullopt if the name is invalid.
std::optional<std::string> EncodeName(std::string_view text);
// REQUIRES a wire-format name from ParseQuery or EncodeName.
std::vector<std::string_view> SplitLabels(std::string_view name);

std::uint16_t Read16(std::string_view bytes);  // REQUIRES at least two bytes.
void Append16(std::size_t value, std::string* out);
void Append32(std::uint32_t value, std::string* out);
void AppendPointer(std::size_t offset, std::string* out);  // Appends a compression pointer to the name at `offset`.
// Encodes the part of a record that follows its name.
std::string RecordBody(Type type, std::uint32_t ttl, std::string_view data);

struct ResponseSummary {
  Code code = Code::kNoError;
  bool truncated = false;
  std::size_t answers = 0, authorities = 0, additionals = 0;
};
// Append the records between these two calls. `udp_bytes` is the UDP size that this server advertises through EDNS.
void BeginResponse(const Query& query, std::string* out);
void EndResponse(const Query& query, const ResponseSummary& summary, std::size_t udp_bytes, std::string* out);

}  // namespace quorate::frontend::dns
