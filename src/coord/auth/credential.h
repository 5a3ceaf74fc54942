// Credential: what a client shows of itself, and what its call asks of who it is. Both travel with a request; who the
// client is, the group says, by its tables at the moment when it looks.
//
// Made by frontends, judged by MachineBackend. Plain values, no thread rule.
#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "base/ids.h"
#include "coord/auth/types.h"

namespace quorate::coord {

struct UserCredential {  // by a certificate: at whatever auth revision the group is
  std::string name;
};
struct TokenCredential {  // of those that the tables know (coord/auth/tokens.h)
  LogIndex index;
  std::string secret_digest;
};
struct InvalidToken {};  // it is none, or has ended

// An Identity holds at its own auth revision only, as a signed token's does, or nobody's.
using Credential = std::variant<Identity, UserCredential, TokenCredential, InvalidToken>;

enum class Privilege : std::uint8_t {
  kNone,   // anybody may, once what was shown is known here
  kUser,   // whoever is known; for keys the command or the read says more
  kAdmin,  // who has the role root
};

}  // namespace quorate::coord
