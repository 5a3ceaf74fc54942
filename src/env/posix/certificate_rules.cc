#include "env/posix/certificate_rules.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/quantities.h"
#include "env/posix/certificate_chain.h"
#include "env/posix/certificate_names.h"
#include "env/posix/listed_keys.h"
#include "env/posix/pem_file.h"
#include "env/posix/scoped_ca.h"
#include "env/posix/tls_context.h"

namespace quorate::env {
namespace {

struct CertificateRules {
  ChainRules chain;
  std::string name;
  std::string host;
  bool members = false;
  std::shared_ptr<const ListedKeys> listed_clients, listed_servers;
};

// Of one connection.
struct Handshake {
  std::string host;  // that was dialled
  std::string refusal;
  FindScopedCa find_scoped_ca;
  bool trusts_context = true;  // False if the context asks for no certificate, and so has no CAs for clients.
  std::shared_ptr<const ScopedCa> verified_by;
  ListedKeys::Withdrawal withdrawal;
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

std::shared_ptr<const ScopedCa> ScopedCaFor(SSL* ssl) {
  const FindScopedCa& find = HandshakeOf(ssl).find_scoped_ca;
  const char* const server_name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
  return find ? find(server_name == nullptr ? "" : server_name) : nullptr;
}

// Runs when the server name is known, and before the server asks for a certificate. Clients in Go and Java send a
// certificate only if the request names its CA.
int AskForScopedCertificate(SSL* ssl, void*) {
  const std::shared_ptr<const ScopedCa> ca = ScopedCaFor(ssl);
  if (ca == nullptr) return 1;
  const bool trusts_context = HandshakeOf(ssl).trusts_context;
  const STACK_OF(X509_NAME)* const names = SSL_CTX_get_client_CA_list(SSL_get_SSL_CTX(ssl));
  SSL_set_client_CA_list(ssl, trusts_context ? SSL_dup_CA_list(names) : sk_X509_NAME_new_null());
  for (const CertificatePtr& certificate : ca->certificates()) SSL_add_client_CA(ssl, certificate.get());
  if (!trusts_context) SSL_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  return 1;
}

// The context's revocation list and allowed names do not apply, because they concern the certificates of other CAs.
CertificateRefusal VerifyWithScopedCa(X509_STORE_CTX* shown, const ScopedCa& ca) {
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> scoped(X509_STORE_CTX_new(),
                                                                               X509_STORE_CTX_free);
  CHECK(scoped != nullptr && X509_STORE_CTX_init(scoped.get(), ca.store(), X509_STORE_CTX_get0_cert(shown),
                                                 X509_STORE_CTX_get0_untrusted(shown)) == 1);
  return VerifyChain(scoped.get(), CertificateRole::kClient, {"the CA file of " + ca.scope(), nullptr});
}

CertificateRefusal VerifyClient(SSL* ssl, X509_STORE_CTX* shown, const CertificateRules& rules) {
  CertificateRefusal scoped{X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY, "this connection trusts no CA"};
  if (std::shared_ptr<const ScopedCa> ca = ScopedCaFor(ssl)) {
    scoped = VerifyWithScopedCa(shown, *ca);
    if (!scoped.refused()) HandshakeOf(ssl).verified_by = std::move(ca);
  }
  if (!scoped.refused() || !HandshakeOf(ssl).trusts_context) return scoped;
  CertificateRefusal refusal = VerifyChain(shown, CertificateRole::kClient, rules.chain);
  if (!refusal.refused()) return JudgeNames(rules, "", X509_STORE_CTX_get0_cert(shown));
  return scoped.code == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ? refusal : scoped;
}

CertificateRefusal VerifyServer(SSL* ssl, X509_STORE_CTX* shown, const CertificateRules& rules) {
  const CertificateRefusal refusal = VerifyChain(shown, CertificateRole::kServer, rules.chain);
  return refusal.refused() ? refusal : JudgeNames(rules, HandshakeOf(ssl).host, X509_STORE_CTX_get0_cert(shown));
}

// The certificates of a ScopedCa are never listed.
CertificateRefusal CheckKeyIsListed(SSL* ssl, const X509* certificate, const CertificateRules& rules) {
  const ListedKeys* listed = (SSL_is_server(ssl) == 1 ? rules.listed_clients : rules.listed_servers).get();
  if (listed == nullptr || HandshakeOf(ssl).verified_by != nullptr) return {};
  HandshakeOf(ssl).withdrawal = listed->Find(certificate);
  if (HandshakeOf(ssl).withdrawal != nullptr) return {};
  return {X509_V_ERR_CERT_REVOKED, "the cluster does not list the key of " + QuotedSubject(certificate) +
                                       " for this port: see quorate credentials list"};
}

// Takes the place of OpenSSL's own verification.
int Verify(X509_STORE_CTX* shown, void* kept) {
  auto* const ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(shown, SSL_get_ex_data_X509_STORE_CTX_idx()));
  RemoveKeyUsage(X509_STORE_CTX_get0_cert(shown));
  if (SSL_get_verify_mode(ssl) == SSL_VERIFY_NONE) return 1;
  const auto& rules = *static_cast<const CertificateRules*>(kept);
  CertificateRefusal refusal = (SSL_is_server(ssl) == 1 ? VerifyClient : VerifyServer)(ssl, shown, rules);
  if (!refusal.refused()) refusal = CheckKeyIsListed(ssl, X509_STORE_CTX_get0_cert(shown), rules);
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
  rules->listed_clients = options.listed_clients;
  rules->listed_servers = options.listed_servers;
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

void AcceptScopedCa(SSL* ssl, FindScopedCa find) {
  Handshake& handshake = HandshakeOf(ssl);
  handshake.find_scoped_ca = std::move(find);
  handshake.trusts_context = SSL_get_verify_mode(ssl) != SSL_VERIFY_NONE;
  SSL_set_cert_cb(ssl, AskForScopedCertificate, nullptr);
}

const ScopedCa* VerifyingScopedCa(const SSL* ssl) {
  const void* const found = SSL_get_ex_data(ssl, HandshakeIndex());
  return found == nullptr ? nullptr : static_cast<const Handshake*>(found)->verified_by.get();
}

const std::atomic<bool>* KeyWithdrawalOf(const SSL* ssl) {
  const void* const found = SSL_get_ex_data(ssl, HandshakeIndex());
  return found == nullptr ? nullptr : static_cast<const Handshake*>(found)->withdrawal.get();
}

std::string CertificateRefusalOf(const SSL* ssl) {
  const void* const found = SSL_get_ex_data(ssl, HandshakeIndex());
  return found == nullptr ? "" : static_cast<const Handshake*>(found)->refusal;
}

}  // namespace quorate::env
