#include "env/posix/scoped_ca.h"

#include <string_view>
#include <utility>

#include "base/check.h"

namespace quorate::env {
namespace {

bool HasEveryCertificate(std::string_view pem, std::string_view wanted) {
  while (!wanted.empty()) {
    const std::string_view block = wanted.substr(0, wanted.find("-----BEGIN", 1));
    if (pem.find(block) == std::string_view::npos) return false;
    wanted.remove_prefix(block.size());
  }
  return true;
}

}  // namespace

ScopedCa::ScopedCa(std::string scope, std::string pem, ScopedCa* previous)
    : scope_(std::move(scope)), pem_(std::move(pem)) {
  if (previous == nullptr) return;
  if (HasEveryCertificate(pem_, previous->pem_)) {
    withdrawn_ = previous->withdrawn_;
  } else {
    previous->Withdraw();
  }
}

// If the text is damaged, the store stays empty and verifies no certificate.
void ScopedCa::ParseOnce() const {
  std::call_once(parsed_, [this] {
    store_.reset(X509_STORE_new());
    CHECK(store_ != nullptr);
    if (Result<std::vector<CertificatePtr>> parsed = ParseCertificates(pem_); parsed.ok())
      certificates_ = *std::move(parsed);
    for (const CertificatePtr& certificate : certificates_)
      CHECK(X509_STORE_add_cert(store_.get(), certificate.get()) == 1);
  });
}

const std::vector<CertificatePtr>& ScopedCa::certificates() const {
  ParseOnce();
  return certificates_;
}

X509_STORE* ScopedCa::store() const {
  ParseOnce();
  return store_.get();
}

}  // namespace quorate::env
