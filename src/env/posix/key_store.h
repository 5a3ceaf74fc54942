// ReadKeyStore reads a Java-style key store or trust store: certificates and an optional private key in PEM, PKCS #12
// or JKS format. It detects the format from the content, not from the file name. It blocks, and may be called from any
// thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/posix/pem_file.h"

namespace quorate::env {

struct KeyStore {
  KeyPtr key;                                // The first key that the password decrypts, or null.
  std::vector<CertificatePtr> certificates;  // Never empty.
};

// An INVALID_ARGUMENT message starts with `description` and the path, and never contains the password.
Result<KeyStore> ReadKeyStore(std::string_view description, const std::string& path, const std::string& password);

}  // namespace quorate::env
