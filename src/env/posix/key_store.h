// KeyStore: a file of certificates, with a key or without, as Java's programs keep them: PEM, PKCS #12 or JKS. What is
// in the file says which, not its name.
//
// Read by TlsContext. Stateless. Thread rule: any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/posix/pem_file.h"

namespace quorate::env {

struct KeyStore {
  KeyPtr key;                                // the first; null if there is none that the password opens
  std::vector<CertificatePtr> certificates;  // at least one
};

// INVALID_ARGUMENT begins with `what` and the file's name, and never has the password.
Result<KeyStore> ReadKeyStore(std::string_view description, const std::string& path, const std::string& password);

}  // namespace quorate::env
