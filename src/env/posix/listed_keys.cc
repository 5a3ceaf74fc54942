#include "env/posix/listed_keys.h"

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <array>

#include "env/posix/certificate_names.h"

namespace quorate::env {

std::string KeyFingerprint(const X509* certificate) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned int size =
      0;  // It stays zero if the certificate has no usable key, and an empty fingerprint is never listed.
  X509_pubkey_digest(certificate, EVP_sha256(), digest.data(), &size);
  return {digest.begin(), digest.begin() + size};
}

void ListedKeys::Replace(const std::set<Key>& keys) {
  const std::lock_guard lock(mutex_);
  for (const auto& [key, is_withdrawn] : withdrawals_) {
    if (!keys.contains(key)) *is_withdrawn = true;
  }
  std::erase_if(withdrawals_, [](const auto& entry) { return entry.second->load(); });

  for (const Key& key : keys) {
    if (!withdrawals_.contains(key)) withdrawals_.emplace(key, std::make_shared<std::atomic<bool>>(false));
  }
}

ListedKeys::Withdrawal ListedKeys::Find(const X509* certificate) const {
  const Key key(KeyFingerprint(certificate), CommonName(certificate));
  const std::lock_guard lock(mutex_);
  const auto found = withdrawals_.find(key);
  return found == withdrawals_.end() ? nullptr : found->second;
}

bool ListedKeys::HasFingerprintPrefix(const std::string& prefix) const {
  const std::scoped_lock lock(mutex_);
  const auto found = withdrawals_.lower_bound({prefix, ""});
  return found != withdrawals_.end() && found->first.first.starts_with(prefix);
}

}  // namespace quorate::env
