#include "env/posix/certificate_rules.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <memory>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/quantities.h"
#include "env/posix/certificate_chain.h"
#include "env/posix/certificate_names.h"
#include "env/posix/pem_file.h"
#include "env/posix/tls_context.h"

namespace quorate::env {
namespace {

struct CertificateRules {
  ChainRules chain;
  std::string name;
  std::string host;
  bool members = false;
};

// Of one connection.
struct Handshake {
  std::string host;  // that was dialled
  std::string refusal;
};

template <class Kept>
void Free(void*, void* kept, CRYPTO_EX_DATA*, int, long, void*) {
  delete static_cast<Kept*>(kept);
}

int RulesIndex() {
  static const int index = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, Free<CertificateRules>);
  return index;
}

int HandshakeIndex() {
  static const int index = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, Free<Handshake>);
  return index;
}

Handshake& HandshakeOf(SSL* ssl) {
  void* found = SSL_get_ex_data(ssl, HandshakeIndex());
  if (found == nullptr) {
    found = new Handshake;
    CHECK(SSL_set_ex_data(ssl, HandshakeIndex(), found) == 1);
  }
  return *static_cast<Handshake*>(found);
}

// PEM or DER, as etcd takes both.
CrlPtr ReadRevoked(const std::string& path) {
  const std::unique_ptr<BIO, OpensslDeleter> file(BIO_new_file(path.c_str(), "rb"));
  if (file == nullptr) return nullptr;
  CrlPtr read(PEM_read_bio_X509_CRL(file.get(), nullptr, nullptr, nullptr));
  if (read == nullptr && BIO_seek(file.get(), 0) == 0) read.reset(d2i_X509_CRL_bio(file.get(), nullptr));
  return read;
}

// One name, or several separated by commas, as etcd takes them since 3.5.
template <class Fits>
bool Allows(const std::string& names, Fits fits) {
  if (names.empty() || fits(names)) return true;
  const std::vector<std::string_view> each = SplitList(names);
  return std::any_of(each.begin(), each.end(), [&](std::string_view one) { return fits(std::string(one)); });
}

CertificateRefusal JudgeNames(const CertificateRules& rules, const std::string& dialled, const X509* own) {
  const std::string name = QuotedSubject(own);
  if (!dialled.empty() && !(rules.members ? MatchesHostOrCommonName : MatchesHost)(own, dialled)) {
    const std::string hosts = FormatAltNames(own);
    const char* const none = rules.members ? "it has none" : "it has none, and its common name does not count";
    return {X509_V_ERR_HOSTNAME_MISMATCH,
            name + " does not name " + dialled + " among its subject alternative names (" +
                (hosts.empty() ? none : hosts) + "): issue it anew with that name, or use one that it has"};
  }
  const bool allowed = Allows(rules.name, [&](const std::string& one) { return CommonName(own) == one; }) &&
                       Allows(rules.host, [&](const std::string& one) { return MatchesHost(own, one); });
  if (allowed) return {};
  return {X509_V_ERR_CERT_REJECTED,
          name + " does not have the name that this end allows: " +
              (rules.name.empty() ? "\"" + rules.host + "\" among its subject alternative names"
                                  : "the common name \"" + rules.name + "\"")};
}

// Takes the place of OpenSSL's own verification.
int Verify(X509_STORE_CTX* shown, void* kept) {
  auto* const ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(shown, SSL_get_ex_data_X509_STORE_CTX_idx()));
  X509* const own = X509_STORE_CTX_get0_cert(shown);
  RemoveKeyUsage(own);
  if (SSL_get_verify_mode(ssl) == SSL_VERIFY_NONE) return 1;
  const auto& rules = *static_cast<const CertificateRules*>(kept);
  const bool accepts = SSL_is_server(ssl) == 1;
  CertificateRefusal refusal =
      VerifyChain(shown, accepts ? CertificateRole::kClient : CertificateRole::kServer, rules.chain);
  if (!refusal.refused()) refusal = JudgeNames(rules, accepts ? "" : HandshakeOf(ssl).host, own);
  if (!refusal.refused()) return 1;
  X509_STORE_CTX_set_error(shown, refusal.code);
  HandshakeOf(ssl).refusal = std::string(X509_verify_cert_error_string(refusal.code)) + ": " + refusal.reason;
  return 0;
}

}  // namespace

Status SetCertificateRules(const TlsOptions& options, SSL_CTX* context) {
  auto rules = std::make_unique<CertificateRules>();
  rules->name = options.allowed_name;
  rules->host = options.allowed_host;
  rules->members = options.hosts == TlsOptions::Hosts::kMembers;
  rules->chain.ca_file = options.ca_file;
  if (!options.revoked_file.empty()) {
    rules->chain.revoked = ReadRevoked(options.revoked_file);
    ERR_clear_error();
    if (rules->chain.revoked == nullptr) {
      return Status::InvalidArgument("revoked certificates " + options.revoked_file + ": no list of them can be read");
    }
  }
  SSL_CTX_set_cert_verify_callback(context, Verify, rules.get());
  CHECK(SSL_CTX_set_ex_data(context, RulesIndex(), rules.release()) == 1);
  return Status::Ok();
}

void ExpectHost(SSL* ssl, const std::string& host) {
  HandshakeOf(ssl).host = host;
}

std::string CertificateRefusalOf(const SSL* ssl) {
  const void* const found = SSL_get_ex_data(ssl, HandshakeIndex());
  return found == nullptr ? "" : static_cast<const Handshake*>(found)->refusal;
}

}  // namespace quorate::env
