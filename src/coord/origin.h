// Origin names the client that asked for a command. It travels in the log only so that every replica can write it to
// its change journal. The result of a command never depends on it.
#pragma once

#include <string>

namespace quorate::coord {

struct Origin {
  std::string caller;   // Empty for an anonymous client.
  std::string address;  // HOST:PORT.
  friend bool operator==(const Origin&, const Origin&) = default;
};

}  // namespace quorate::coord
