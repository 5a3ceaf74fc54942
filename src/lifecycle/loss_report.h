// A node that may have lost acknowledged entries or promises must not vote under its id. It leaves its files as they
// are, and sends its peers a LossReport every second, until a majority has replaced it (member_replacer.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/time_units.h"
#include "lifecycle/member.h"

namespace quorate::server {

// The reporter may run on a copy of the data directory. The intact member has this long to return.
inline constexpr std::uint64_t kReplacementGraceNs = 20 * kSecond;

// How the startup status of a waiting node begins.
inline constexpr char kAwaitsReplacementStatus[] = "waits to be replaced";

// It is sent to the peer port like a Claim (join_messages.h), and the answer is a Standing.
struct LossReport {
  std::string token;
  ClusterId cluster;
  ReplicaId member;
  HostPort peer;
  // Where the log of the system group ends, and where it is. The doctor names the most complete replica with these.
  std::uint64_t log_term = 0;
  LogIndex log_index;
  std::string data_dir;
};
std::string EncodeLossReport(const LossReport& report);
std::optional<LossReport> DecodeLossReport(std::string_view input);

}  // namespace quorate::server
