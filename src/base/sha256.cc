#include "base/sha256.h"

#include <openssl/evp.h>

#include "base/check.h"

namespace quorate {
namespace {

std::string FinishDigest(EVP_MD_CTX* context) {
  std::string digest(Sha256::kDigestBytes, '\0');
  CHECK(EVP_DigestFinal_ex(context, reinterpret_cast<unsigned char*>(digest.data()), nullptr) == 1);
  return digest;
}

}  // namespace

std::string Sha256::Of(std::string_view bytes) {
  Sha256 sha;
  sha.Add(bytes);
  return FinishDigest(sha.context_.get());
}

Sha256::Sha256() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  CHECK(context_ != nullptr && EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1)
      << "OpenSSL has no SHA-256";
}

void Sha256::Add(std::string_view bytes) {
  CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1);
}

std::string Sha256::Digest() const {
  const Sha256 copy;
  CHECK(EVP_MD_CTX_copy_ex(copy.context_.get(), context_.get()) == 1);
  return FinishDigest(copy.context_.get());
}

}  // namespace quorate
