// VerifyChain builds and verifies a path from a certificate to a trusted CA. It follows the rules of Go's crypto/x509,
// so that certificates that work with etcd also work here.
//
// OpenSSL tries only the first issuer with a matching name. That fails with two CAs of the same name, renewed or
// cross-signed CAs, and certificates without key identifiers. VerifyChain tries every issuer with a matching name. It
// checks keyUsage only on CAs, and extendedKeyUsage on the whole chain. It may be called from any thread.
#pragma once

#include <openssl/x509.h>

#include <string>

#include "env/posix/pem_file.h"

namespace quorate::env {

// The reason why a certificate was rejected.
struct CertificateRefusal {
  int code = X509_V_OK;  // OpenSSL's error code, which selects the TLS alert. X509_V_OK means accepted.
  std::string reason;    // Names the certificate, the problem and the fix.

  bool refused() const { return code != X509_V_OK; }
};

enum class CertificateRole { kClient, kServer };

struct ChainRules {
  std::string ca_file;  // The CA file's name, for error messages. Empty means the system's CAs.
  // The revocation list, or null. A chain is rejected if any of its certificates is listed. As in etcd, only the serial
  // number is compared, so the list applies even if it has expired or another CA signed it.
  CrlPtr revoked;
};

// `handshake` holds the peer's certificate, the intermediates that the peer sent, and the local trust store.
CertificateRefusal VerifyChain(X509_STORE_CTX* handshake, CertificateRole role, const ChainRules& rules);

// Removes the keyUsage extension from the parsed certificate; its encoded bytes are unchanged. OpenSSL refuses to sign
// or verify with an elliptic-curve key whose keyUsage lacks digitalSignature, whereas Go does not check. Call this
// before OpenSSL first inspects the certificate.
void RemoveKeyUsage(X509* certificate);

}  // namespace quorate::env
