// SignatureVerifier checks the signatures of the JSON Web Tokens that clients log in with. It needs threads, sockets
// and cryptography, which the API itself does not use, so the server implements it.
//
// Its methods and callbacks run on the main thread. A callback runs once, never inside the call that registered it, and
// not at all if the verifier is destroyed first.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/result.h"

namespace quorate::frontend::consul {

// Names the public keys of an auth method. Exactly one of the first three fields is set.
struct KeySource {
  std::vector<std::string> public_keys;  // In PEM.
  std::string jwks_url, discovery_url;
  std::string ca_pem;                   // Verifies the servers of the URLs. Empty means the system's CAs.
  std::vector<std::string> algorithms;  // Empty allows every algorithm that has public keys.
  friend auto operator<=>(const KeySource&, const KeySource&) = default;
};

class SignatureVerifier {
 public:
  virtual ~SignatureVerifier() = default;

  // Parses or fetches the keys again, and reports whether that succeeded.
  virtual void LoadKeys(const KeySource& source, std::function<void(const Status&)> done) = 0;
  // Passes the token's claims, as JSON, to `done` if one of the keys signed it. Fails with PERMISSION_DENIED if none
  // did, with RESOURCE_EXHAUSTED if too many logins are pending, and otherwise because the keys cannot be fetched.
  virtual void Verify(const KeySource& source, std::string jwt,
                      std::function<void(const Result<std::string>&)> done) = 0;
};

}  // namespace quorate::frontend::consul
