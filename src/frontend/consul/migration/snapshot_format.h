// The constants of state.bin, the file in Consul's own snapshots that holds the state.
//
// The file is a MessagePack stream. A header is followed by pairs of a record type and a record. A record is one of
// Consul's Go structs, as a map from field names to values. Consul ignores fields that it does not know.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::frontend::consul::migration {

// The types that Quorate reads or writes.
enum class SnapshotRecordType : std::uint8_t {
  kRegistration = 0,  // A node, with at most one service or check.
  kEntry = 2,
  kSession = 3,
  kLegacyAcl = 4,
  kTombstone = 5,
  kPreparedQuery = 7,
  kLegacyAclBootstrap = 11,
  kIntention = 12,
  kIndex = 16,
  kToken = 17,
  kPolicy = 19,
  kConfigEntry = 22,
  kRole = 23,
  kBindingRule = 25,
  kAuthMethod = 27,
  kChunkingState = 29,
  kPeering = 35,
};

// Consul refuses to bootstrap its ACLs again if it has an index of this name.
inline constexpr char kBootstrapIndexName[] = "acl-token-bootstrap";

// These convert between nanoseconds since 1970 and the binary form of Go's time.Time. Times before 1970 decode as 0.
std::string EncodeGoTime(std::int64_t wall_ns);
std::optional<std::int64_t> DecodeGoTime(std::string_view bytes);

}  // namespace quorate::frontend::consul::migration
