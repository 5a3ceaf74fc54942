#include "frontend/dns/message.h"

#include <algorithm>

namespace quorate::frontend::dns {
namespace {

constexpr std::uint16_t kIsResponse = 0x8000, kOpcode = 0x7800, kAuthoritative = 0x0400, kTruncated = 0x0200;
constexpr std::uint16_t kRecursionDesired = 0x0100, kCheckingDisabled = 0x0010;
constexpr std::uint16_t kDnssecOk = 0x8000;  // An EDNS flag.
constexpr std::uint16_t kClassInternet = 1, kClassAny = 255;
constexpr unsigned kPointerMark = 0xc0;
constexpr std::size_t kLabelBytesMax = 63, kNameBytesMax = 255;
constexpr std::size_t kTypeAndClassBytes = 4;

// Returns the length of the wire-format name at the start of `bytes`, or 0 if there is no valid name.
std::size_t NameBytes(std::string_view bytes, bool allow_pointer) {
  for (std::size_t pos = 0; pos < std::min(bytes.size(), kNameBytesMax);) {
    const auto size = static_cast<unsigned char>(bytes[pos]);
    if (size == 0) return pos + 1;
    if (size > kLabelBytesMax) return allow_pointer && size >= kPointerMark ? pos + kPointerBytes : 0;
    pos += 1 + size;
  }
  return 0;
}

// Parses the records after the question, and ignores all but the EDNS record.
Code ReadRecords(std::string_view bytes, std::size_t count, Query* query) {
  Code code = Code::kNoError;
  for (; count > 0; --count) {
    const std::size_t name_bytes = NameBytes(bytes, true);
    if (name_bytes == 0 || bytes.size() < name_bytes + kRecordHeaderBytes) return Code::kFormatError;
    bytes.remove_prefix(name_bytes);
    if (Type{Read16(bytes)} == Type::kOpt) {
      if (name_bytes != 1 || query->edns_bytes) return Code::kFormatError;
      query->edns_bytes = Read16(bytes.substr(2));
      if (const char version = bytes[5]; version != 0) code = Code::kBadVersion;
      query->dnssec_ok = (Read16(bytes.substr(6)) & kDnssecOk) != 0;
    }
    const std::size_t body_bytes = kRecordHeaderBytes + Read16(bytes.substr(8));
    if (bytes.size() < body_bytes) return Code::kFormatError;
    bytes.remove_prefix(body_bytes);
  }
  return code;
}

Code ReadSections(std::string_view message, Query* query) {
  const auto count = [&](std::size_t section) -> std::size_t { return Read16(message.substr(4 + 2 * section)); };
  const std::string_view rest = message.substr(kHeaderBytes);
  const std::size_t name_bytes = NameBytes(rest, false);
  if (count(0) != 1 || name_bytes == 0 || rest.size() < name_bytes + kTypeAndClassBytes) return Code::kFormatError;
  query->question = rest.substr(0, name_bytes + kTypeAndClassBytes);
  query->name = rest.substr(0, name_bytes);
  query->type = Type{Read16(rest.substr(name_bytes))};
  const Code records_code = ReadRecords(rest.substr(query->question.size()), count(1) + count(2) + count(3), query);
  if (records_code != Code::kNoError) return records_code;
  if (query->type == Type::kAxfr || query->type == Type::kIxfr) return Code::kNotImplemented;
  const std::uint16_t query_class = Read16(rest.substr(name_bytes + 2));
  return query_class == kClassInternet || query_class == kClassAny ? Code::kNoError : Code::kRefused;
}

}  // namespace

std::optional<Query> ParseQuery(std::string_view message) {
  if (message.size() < kHeaderBytes) return std::nullopt;
  Query query;
  query.id = Read16(message);
  query.flags = Read16(message.substr(2));
  if ((query.flags & kIsResponse) != 0) return std::nullopt;
  query.refusal = ReadSections(message, &query);
  if ((query.flags & kOpcode) != 0) query.refusal = Code::kNotImplemented;
  return query;
}

std::optional<std::string> EncodeName(std::string_view text) {
  std::string name;
  do {
    const std::string_view label = text.substr(0, text.find('.'));
    if (label.empty() || label.size() > kLabelBytesMax) return std::nullopt;
    name.append(1, static_cast<char>(label.size())).append(label);
    text.remove_prefix(std::min(text.size(), label.size() + 1));
  } while (!text.empty());
  if (name.size() >= kNameBytesMax) return std::nullopt;
  return name + '\0';
}

std::vector<std::string_view> SplitLabels(std::string_view name) {
  std::vector<std::string_view> labels;
  for (; name.front() != 0; name.remove_prefix(1 + labels.back().size())) {
    labels.push_back(name.substr(1, static_cast<unsigned char>(name.front())));
  }
  return labels;
}

std::uint16_t Read16(std::string_view bytes) {
  return static_cast<std::uint16_t>(static_cast<unsigned char>(bytes[0]) << 8 | static_cast<unsigned char>(bytes[1]));
}

void Append16(std::size_t value, std::string* out) {
  out->push_back(static_cast<char>(value >> 8));
  out->push_back(static_cast<char>(value));
}

void Append32(std::uint32_t value, std::string* out) {
  Append16(value >> 16, out);
  Append16(value, out);
}

void AppendPointer(std::size_t offset, std::string* out) {
  Append16(kPointerMark << 8 | offset, out);
}

std::string RecordBody(Type type, std::uint32_t ttl, std::string_view data) {
  std::string body;
  Append16(static_cast<std::size_t>(type), &body);
  Append16(kClassInternet, &body);
  Append32(ttl, &body);
  Append16(data.size(), &body);
  body.append(data);
  return body;
}

void BeginResponse(const Query& query, std::string* out) {
  out->assign(kHeaderBytes, '\0').append(query.question);
}

void EndResponse(const Query& query, const ResponseSummary& summary, std::size_t udp_bytes, std::string* out) {
  const auto code = static_cast<std::uint32_t>(summary.code);
  if (query.edns_bytes) {
    out->push_back('\0');
    Append16(static_cast<std::size_t>(Type::kOpt), out);
    Append16(udp_bytes, out);
    Append32((code >> 4) << 24 | (query.dnssec_ok ? kDnssecOk : 0), out);
    Append16(0, out);
  }
  std::size_t flags = kIsResponse | (query.flags & (kOpcode | kRecursionDesired | kCheckingDisabled)) | (code & 15);
  if (summary.code == Code::kNoError || summary.code == Code::kNoSuchName) flags |= kAuthoritative;
  if (summary.truncated) flags |= kTruncated;
  std::string header;
  Append16(query.id, &header);
  Append16(flags, &header);
  Append16(query.question.empty() ? 0 : 1, &header);
  Append16(summary.answers, &header);
  Append16(summary.authorities, &header);
  Append16(summary.additionals + (query.edns_bytes ? 1 : 0), &header);
  header.copy(out->data(), kHeaderBytes);
}

}  // namespace quorate::frontend::dns
