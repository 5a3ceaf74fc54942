// ListedKeys is a set of public keys, each with a common name. If a TlsContext has one, a certificate counts only while
// its key is listed under its name. A signature of the CA is then not enough, so even the CA's key lets nobody in.
//
// The methods may be called from any thread.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>

typedef struct x509_st X509;

namespace quorate::env {

// Returns the SHA-256 of the certificate's public key, as 32 bytes.
std::string KeyFingerprint(const X509* certificate);

class ListedKeys {
 public:
  using Key = std::pair<std::string, std::string>;  // A fingerprint and a common name.
  using Withdrawal = std::shared_ptr<const std::atomic<bool>>;

  // The connections of a key that is no longer listed fail at their next read or write.
  void Replace(const std::set<Key>& keys);
  // Returns a flag that is set when the key is withdrawn, or null if the key is not listed.
  Withdrawal Find(const X509* certificate) const;
  // Returns true if the fingerprint of a listed key begins with `prefix`.
  bool HasFingerprintPrefix(const std::string& prefix) const;

 private:
  mutable std::mutex mutex_;
  std::map<Key, std::shared_ptr<std::atomic<bool>>> withdrawals_;
};

}  // namespace quorate::env
