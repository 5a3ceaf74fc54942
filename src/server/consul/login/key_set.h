// KeySet holds the public keys of an auth method, and checks the signatures of JSON Web Tokens with them. It is
// immutable once built, and may then be used on any thread.
//
// A key is tried only with the algorithms of its own type. There is no HMAC and no "none", so a token cannot choose to
// have a public key treated as a secret. Keys and URLs in a token's header are ignored.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "frontend/etcd/auth/jwt.h"

namespace quorate::server::consul {

class KeySet {
 public:
  // Both take the allowed algorithms. An empty list allows all.
  static Result<KeySet> FromPem(const std::vector<std::string>& pems, const std::vector<std::string>& algorithms);
  // Parses a JSON Web Key Set (RFC 7517). Skips the keys that cannot verify signatures.
  static Result<KeySet> FromJwks(std::string_view json, const std::vector<std::string>& algorithms);

  // Returns an error if a static key is left out because it is weak or not meant for signatures. A new auth method with
  // such a key is refused. A stored method keeps working with its other keys.
  const Status& unfit_key() const { return unfit_key_; }

  // Returns the token's claims as JSON. Fails with NOT_FOUND if a key that is not in the set may have signed the token,
  // and otherwise with PERMISSION_DENIED.
  Result<std::string> Verify(std::string_view jwt) const;

 private:
  struct Key {
    std::string id;
    frontend::etcd::JwtKeys verifier;  // For one algorithm.
  };

  // Fails with FAILED_PRECONDITION for an unfit key, and with INVALID_ARGUMENT if `pem` is no key at all.
  Status Add(const std::string& id, const std::string& pem, const std::vector<std::string>& algorithms);

  std::vector<Key> keys_;
  Status unfit_key_;
};

}  // namespace quorate::server::consul
