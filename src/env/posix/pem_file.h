// These functions read certificates and keys from hand-edited PEM files. They tolerate Windows line endings, a byte
// order mark, text between blocks, whitespace around lines, and blocks that were concatenated without a newline. They
// may be called from any thread.
#pragma once

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::env {

struct OpensslDeleter {
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(X509_CRL* crl) const { X509_CRL_free(crl); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  void operator()(BIO* bio) const { BIO_free(bio); }
};
using CertificatePtr = std::unique_ptr<X509, OpensslDeleter>;
using CrlPtr = std::unique_ptr<X509_CRL, OpensslDeleter>;
using KeyPtr = std::unique_ptr<EVP_PKEY, OpensslDeleter>;

// Reads a file in any format. The INVALID_ARGUMENT message does not include the path.
Result<std::string> ReadWholeFile(const std::string& path);

// Rewrites `text` so that OpenSSL can parse it. If it is not PEM, the INVALID_ARGUMENT message names the likely format
// and how to convert it.
Result<std::string> NormalizePem(std::string_view text);

// The errors of ReadPemFile, ReadCertificates and ReadKey start with `description` and the path.
Result<std::string> ReadPemFile(std::string_view description, const std::string& path);

// Returns at least one certificate, and skips other PEM blocks.
Result<std::vector<CertificatePtr>> ReadCertificates(std::string_view description, const std::string& path);
// Does the same for normalized PEM text.
Result<std::vector<CertificatePtr>> ParseCertificates(const std::string& pem);
std::string EncodeCertificates(const std::vector<CertificatePtr>& certificates);  // Returns PEM text.
Result<KeyPtr> ReadKey(std::string_view description, const std::string& path);

// Parses the first private key in normalized PEM text. Returns INVALID_ARGUMENT if the key is missing, damaged or
// encrypted. Never prompts for a password.
Result<KeyPtr> ParseKey(const std::string& pem);

}  // namespace quorate::env
