// SessionRecord: a session as kSession holds it, under its id as eight bytes that sort. Plain functions, any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/codec.h"
namespace quorate::coord {

struct SessionRecord {
  // On disk: never reused.
  enum class Kind : std::uint8_t { kLease = 1, kNative = 2 };
  Kind kind = Kind::kLease;
  std::uint64_t ttl_ms = 0;         // of a lease whole seconds
  std::uint64_t deadline_ns = 0;    // cluster time
  std::uint64_t last_sequence = 0;  // of a native session
};

void EncodeSession(const SessionRecord& session, Writer* out);
std::string EncodeSession(const SessionRecord& session);
std::optional<SessionRecord> DecodeSession(std::string_view record);  // nothing: damaged, or of a newer format

// The key of kSessionKey that says that `key` ends with the session.
std::string EncodeAttachment(std::int64_t session, std::string_view key);

}  // namespace quorate::coord
