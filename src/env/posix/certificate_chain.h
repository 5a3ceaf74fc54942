// CertificateChain: the way from a certificate to a CA that is trusted, by the rules of Go's crypto/x509, which judges
// what etcd and its clients show each other.
//
// OpenSSL takes the first issuer of a fitting name and goes no other way; people have two CAs of one name, renewed and
// cross-signed ones, and certificates without key identifiers. Here every issuer whose key fits is tried. What a key
// may be used for (keyUsage, nsCertType) counts for CAs only; extendedKeyUsage counts in the whole chain.
// Asked by certificate_rules in each handshake. Stateless. Thread rule: any thread.
#pragma once

#include <openssl/x509.h>

#include <string>

#include "env/posix/pem_file.h"

namespace quorate::env {

// Why a certificate is not taken.
struct CertificateRefusal {
  int code = X509_V_OK;  // OpenSSL's, which becomes an alert for the other end; X509_V_OK: it is taken
  std::string reason;    // for people: whose certificate, what is wrong with it, what to change

  bool refused() const { return code != X509_V_OK; }
};

enum class CertificateRole { kClient, kServer };

struct ChainRules {
  std::string ca_file;  // the file of the CAs, for people; empty: the system's
  // No certificate of a chain is on it. As in etcd the serial number decides: a list that has expired, or that another
  // CA signed, counts as well. May be null.
  CrlPtr revoked;
};

// `handshake` has the certificate, what came with it, and the store of whom this end trusts.
CertificateRefusal VerifyChain(X509_STORE_CTX* handshake, CertificateRole role, const ChainRules& rules);

// OpenSSL neither signs with a key on an elliptic curve nor believes it when keyUsage lacks digitalSignature; Go does
// not look. To be called before OpenSSL looks for the first time; the certificate's own bytes stay as they are.
void RemoveKeyUsage(X509* certificate);

}  // namespace quorate::env
