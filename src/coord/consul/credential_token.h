// A credential token is the ACL token in a profile from `quorate credentials create --service`.
//
// Problem: the credential's key is listed in the system group, but its token may be in another space. No command
// changes both, so a revocation that had to delete the token could fail halfway, and a restore could revive the token.
//
// Rule: the token's accessor id, which never changes, contains the id of the credential. A member treats the token as
// expired unless it lists that credential. Unlisting the key therefore ends the certificate and the token in one step.
// Deleting the token afterwards only frees its record.
//
// The functions may be called on any thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::coord::consul {

inline constexpr std::string_view kCredentialTokenPrefix = "71756f72-6174-6500-";  // "quorate" in hexadecimal.

// Returns the accessor id for the credential whose id is `credential_id`, which has 16 hexadecimal digits.
inline std::string TokenIdOfCredential(std::string_view credential_id) {
  constexpr std::size_t kGroupDigits = 4;  // Of the fourth group of a UUID.
  std::string id(kCredentialTokenPrefix);
  return id.append(credential_id.substr(0, kGroupDigits)).append("-").append(credential_id.substr(kGroupDigits));
}

// Reverses TokenIdOfCredential. Returns nullopt for any other token.
inline std::optional<std::string> CredentialOfToken(std::string_view token_id) {
  if (!token_id.starts_with(kCredentialTokenPrefix)) return std::nullopt;
  std::string credential_id(token_id.substr(kCredentialTokenPrefix.size()));
  std::erase(credential_id, '-');
  return credential_id;
}

}  // namespace quorate::coord::consul
