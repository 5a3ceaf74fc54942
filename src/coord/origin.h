// Origin names the client that asked for a command. It travels in the log only so that every replica can write it to
// its change journal. The result of a command never depends on it.
#pragma once

#include <cstddef>
#include <string>

namespace quorate::coord {

inline constexpr std::size_t kReasonBytesMax = 64;

struct Origin {
  std::string caller;   // Empty for an anonymous client.
  std::string address;  // HOST:PORT.
  // Why the client writes, such as "undo". If it is set, the journal records the command's writes at any level.
  std::string reason = {};
  friend bool operator==(const Origin&, const Origin&) = default;
};

}  // namespace quorate::coord
