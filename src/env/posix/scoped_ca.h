// ScopedCa is a set of CA certificates that a server trusts only on some connections, in addition to the CAs of its
// TlsContext. A client certificate that it verifies is named COMMON_NAME@SCOPE (TlsSession::TrustScopedCa).
//
// The methods may be called from any thread.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "env/posix/pem_file.h"

namespace quorate::env {

class ScopedCa {
 public:
  // `pem` comes from EncodeCertificates. If it has every certificate of `previous`, the connections that `previous`
  // verified stay open until this object is withdrawn. Otherwise `previous` is withdrawn now. `previous` may be null.
  ScopedCa(std::string scope, std::string pem, ScopedCa* previous);

  const std::string& scope() const { return scope_; }
  const std::string& pem() const { return pem_; }
  // These parse the text on first use, so that a server with thousands of CAs starts quickly.
  const std::vector<CertificatePtr>& certificates() const;
  X509_STORE* store() const;

  // Makes the connections that this CA verified fail at their next read or write.
  void Withdraw() { *withdrawn_ = true; }
  bool withdrawn() const { return *withdrawn_; }

 private:
  void ParseOnce() const;

  const std::string scope_;
  const std::string pem_;
  std::shared_ptr<std::atomic<bool>> withdrawn_ = std::make_shared<std::atomic<bool>>(false);
  mutable std::once_flag parsed_;
  mutable std::vector<CertificatePtr> certificates_;
  mutable std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> store_{nullptr, X509_STORE_free};
};

}  // namespace quorate::env
