// Credential is the proof of identity that a client presents, and Privilege is the access level that a call requires. A
// frontend attaches the credential to a request. MachineBackend resolves it to an Identity, using the auth tables as
// they are when it handles the request.
//
// These are plain values and may be used on any thread.
#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "base/ids.h"
#include "coord/auth/types.h"

namespace quorate::coord {

struct UserCredential {  // From a client certificate. Valid at every auth revision.
  std::string name;
};
struct TokenCredential {  // A token to look up in the token table (coord/auth/tokens.h).
  LogIndex index;
  std::string secret_digest;
};
struct InvalidToken {};  // A malformed or expired token.

// An Identity is either anonymous or, like that of a signed token, valid only at its own auth revision.
using Credential = std::variant<Identity, UserCredential, TokenCredential, InvalidToken>;

// A role of `default` with this name may take backups.
inline constexpr char kBackupRole[] = "quorate-backup";

enum class Privilege : std::uint8_t {
  kNone,   // Any caller, once this replica has applied the entry that issued the caller's token.
  kUser,   // Any valid user. The command or the read checks key permissions separately.
  kAdmin,  // A user with the root role.
  // The levels above admit anyone while auth is disabled. These two then admit nobody.
  kStrictUser,
  kStrictAdmin,
  kNameOnly,  // Admits anyone at once. It serves to learn the name of the user.
  kBackup,    // Like kStrictAdmin, and also admits the role kBackupRole. Never sent to another node.
};

}  // namespace quorate::coord
