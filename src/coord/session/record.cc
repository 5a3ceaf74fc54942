#include "coord/session/record.h"

#include <utility>

#include "base/codec.h"

namespace quorate::coord {
namespace {

constexpr std::uint8_t kFormatVersion = 1;
constexpr std::uint64_t kMsPerSecond = 1'000;

}  // namespace

[[gnu::flatten]] void EncodeSession(const SessionRecord& session, Writer* out) {
  out->Put8(kFormatVersion);
  out->Put8(static_cast<std::uint8_t>(session.kind));
  if (session.kind == SessionRecord::Kind::kLease) {
    out->PutSigned(static_cast<std::int64_t>(session.ttl_ms / kMsPerSecond));
    out->Put64(session.deadline_ns);
  } else {
    out->PutVarint(session.ttl_ms);
    out->Put64(session.deadline_ns);
    out->PutVarint(session.last_sequence);
  }
}

std::string EncodeSession(const SessionRecord& session) {
  Writer out;
  EncodeSession(session, &out);
  return std::move(out).Take();
}

std::optional<SessionRecord> DecodeSession(std::string_view record) {
  Reader r(record);
  const std::uint8_t version = r.Get8();
  SessionRecord session;
  session.kind = static_cast<SessionRecord::Kind>(r.Get8());
  if (session.kind == SessionRecord::Kind::kLease) {
    session.ttl_ms = static_cast<std::uint64_t>(r.GetSigned()) * kMsPerSecond;
    session.deadline_ns = r.Get64();
  } else if (session.kind == SessionRecord::Kind::kNative) {
    session.ttl_ms = r.GetVarint();
    session.deadline_ns = r.Get64();
    session.last_sequence = r.GetVarint();
  } else {
    return std::nullopt;
  }
  return r.Done() && version == kFormatVersion ? std::optional<SessionRecord>(session) : std::nullopt;
}

std::string EncodeAttachment(std::int64_t session, std::string_view key) {
  Writer w(8 + key.size());
  w.PutOrdered64(static_cast<std::uint64_t>(session));
  w.PutRaw(key);
  return std::move(w).Take();
}

}  // namespace quorate::coord
