// PEM files as people make them: with Windows' line ends, a byte order mark, text between the blocks, blanks around
// lines, blocks that were put together without a line's end.
//
// Read by TlsContext and by whoever else takes keys from files. Stateless. Thread rule: any thread.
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

// Of any form. INVALID_ARGUMENT does not name the file.
Result<std::string> ReadWholeFile(const std::string& path);

// What OpenSSL can read of `text`. INVALID_ARGUMENT says in what other form it is, and how to change that.
Result<std::string> NormalizePem(std::string_view text);

// All errors below begin with what was wanted and the file's name.
Result<std::string> ReadPemFile(std::string_view description, const std::string& path);

// At least one; what is no certificate is passed over.
Result<std::vector<CertificatePtr>> ReadCertificates(std::string_view description, const std::string& path);
Result<KeyPtr> ReadKey(std::string_view description, const std::string& path);

// Of the first private key in `tidy`. INVALID_ARGUMENT says why there is none; nobody is asked for a password.
Result<KeyPtr> ParseKey(const std::string& pem);

}  // namespace quorate::env
