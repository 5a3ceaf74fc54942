#include "env/posix/tls_context.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <boost/asio/ip/address.hpp>
#include <mutex>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/log.h"
#include "env/keys/self_signed.h"
#include "env/posix/certificate_chain.h"
#include "env/posix/certificate_names.h"
#include "env/posix/certificate_rules.h"
#include "env/posix/key_store.h"
#include "env/posix/pem_file.h"

namespace quorate::env {
namespace {

struct ContextDeleter {
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
};
using ContextPtr = std::unique_ptr<SSL_CTX, ContextDeleter>;

constexpr const char* kCiphers12 = "ECDHE+AESGCM:ECDHE+CHACHA20";
// Clients of HTTP/1.1 may be older; those of HTTP/2 never are.
constexpr const char* kHttpCiphers12 = "ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES+SHA:ECDHE+AES+SHA256:ECDHE+AES+SHA384";

constexpr std::array<unsigned char, 12> kProtocols = {2, 'h', '2', 8, 'h', 't', 't', 'p', '/', '1', '.', '1'};
constexpr std::size_t kHttp1At = 3;

// What the file system says of a file; another one is another file, or the same written again.
struct Stamp {
  std::uint64_t device = 0;
  std::uint64_t inode = 0;
  std::int64_t size = -1;
  std::int64_t modified_ns = 0;
  std::int64_t changed_ns = 0;
  friend bool operator==(const Stamp&, const Stamp&) = default;
};

std::int64_t Nanoseconds(const timespec& time) {
  return std::int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
}

Stamp StampOf(const std::string& path) {
  struct stat found {};
  if (path.empty() || ::stat(path.c_str(), &found) != 0) return {};
  return {found.st_dev, found.st_ino, found.st_size, Nanoseconds(found.st_mtim), Nanoseconds(found.st_ctim)};
}

// Of what OpenSSL refuses to show.
Status NotShown(const std::string& path) {
  const int reason = ERR_GET_REASON(ERR_peek_last_error());
  const char* const words = ERR_reason_error_string(ERR_peek_last_error());
  std::string why = words == nullptr ? "cannot be used" : words;
  if (reason == SSL_R_CA_MD_TOO_WEAK) why += ": signed with SHA-1 or MD5, it can be forged: issue it anew with SHA-256";
  if (reason == SSL_R_EE_KEY_TOO_SMALL || reason == SSL_R_CA_KEY_TOO_SMALL) why += ": RSA needs 2048 bits";
  ERR_clear_error();
  return Status::InvalidArgument("certificate " + path + ": " + why);
}

// Whether HTTP/2 may be spoken over TLS 1.2 with it (RFC 9113, appendix A).
bool IsForHttp2(const SSL_CIPHER* cipher) {
  return cipher == nullptr || (SSL_CIPHER_is_aead(cipher) == 1 && SSL_CIPHER_get_kx_nid(cipher) != NID_kx_rsa);
}

int SelectProtocol(SSL* ssl, const unsigned char** out, unsigned char* out_length, const unsigned char* offered,
                   unsigned int offered_length, void*) {
  const std::size_t first = IsForHttp2(SSL_get_pending_cipher(ssl)) ? 0 : kHttp1At;
  unsigned char* chosen = nullptr;
  const int found = SSL_select_next_proto(&chosen, out_length, kProtocols.data() + first,
                                          static_cast<unsigned>(kProtocols.size() - first), offered, offered_length);
  *out = chosen;
  return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

X509* IssuerAmong(const std::vector<CertificatePtr>& authorities, X509* certificate) {
  for (const CertificatePtr& authority : authorities) {
    if (X509_NAME_cmp(X509_get_subject_name(authority.get()), X509_get_issuer_name(certificate)) == 0 &&
        X509_verify(certificate, X509_get0_pubkey(authority.get())) == 1) {
      return authority.get();
    }
  }
  return nullptr;
}

// The CAs between a certificate that comes alone and its root, if this end knows them: not everybody does.
void AddChain(X509* certificate, const std::vector<CertificatePtr>& authorities, SSL_CTX* context) {
  for (std::size_t i = 0; i < authorities.size(); ++i) {
    certificate = IssuerAmong(authorities, certificate);
    if (certificate == nullptr || (X509_get_extension_flags(certificate) & EXFLAG_SI) != 0) break;
    if (SSL_CTX_add1_chain_cert(context, certificate) != 1) break;
  }
  ERR_clear_error();
}

// The certificate is whichever the key belongs to; the others in its file are its chain.
Status LoadCertificate(const TlsOptions& options, const std::vector<CertificatePtr>& authorities, SSL_CTX* context) {
  const Result<std::vector<CertificatePtr>> all = ReadCertificates("certificate", options.certificate_file);
  if (!all.ok()) return all.status();
  const Result<KeyPtr> key = ReadKey("key", options.key_file);
  if (!key.ok()) return key.status();
  const auto own = std::find_if(all->begin(), all->end(), [&](const CertificatePtr& certificate) {
    return X509_check_private_key(certificate.get(), key->get()) == 1;
  });
  if (own == all->end()) {
    ERR_clear_error();
    return Status::InvalidArgument("key " + options.key_file + ": key values mismatch: it is not the key of " +
                                   QuotedSubject(all->front().get()) + " in " + options.certificate_file);
  }
  RemoveKeyUsage(own->get());
  if (SSL_CTX_use_certificate(context, own->get()) != 1 || SSL_CTX_use_PrivateKey(context, key->get()) != 1) {
    return NotShown(options.certificate_file);
  }
  for (const CertificatePtr& other : *all) {
    if (other != *own && SSL_CTX_add1_chain_cert(context, other.get()) != 1) return NotShown(options.certificate_file);
  }
  if (all->size() == 1) AddChain(own->get(), authorities, context);
  return Status::Ok();
}

// A store holds other certificates too, in any order.
Status LoadKeyStore(const std::string& path, const std::string& password, SSL_CTX* context) {
  const Result<KeyStore> store = ReadKeyStore("key store", path, password);
  if (!store.ok()) return store.status();
  if (store->key == nullptr) {
    return Status::InvalidArgument("key store " + path + ": it has no private key that the password opens");
  }
  for (const CertificatePtr& own : store->certificates) {
    if (X509_check_private_key(own.get(), store->key.get()) != 1) continue;
    RemoveKeyUsage(own.get());
    if (SSL_CTX_use_cert_and_key(context, own.get(), store->key.get(), nullptr, 1) != 1) return NotShown(path);
    AddChain(own.get(), store->certificates, context);
    return Status::Ok();
  }
  ERR_clear_error();
  return Status::InvalidArgument("key store " + path + ": it has no certificate for its key");
}

Result<std::vector<CertificatePtr>> ReadAuthorities(const TlsOptions& options, const std::string& ca_pem) {
  if (!ca_pem.empty()) return ParseCertificates(ca_pem);
  if (!options.stores) return ReadCertificates("CA", options.ca_file);
  Result<KeyStore> store = ReadKeyStore("trust store", options.ca_file, options.stores->trust_store);
  if (!store.ok()) return store.status();
  return std::move(store->certificates);
}

Status LoadFiles(const TlsOptions& options, const std::string& ca_pem, SSL_CTX* context) {
  if (options.self_signed) UseSelfSignedCertificate(context);
  std::vector<CertificatePtr> authorities;
  if (options.ca_file.empty() && ca_pem.empty()) {
    SSL_CTX_set_default_verify_paths(context);
  } else {
    Result<std::vector<CertificatePtr>> read = ReadAuthorities(options, ca_pem);
    if (!read.ok()) return read.status();
    authorities = std::move(read).value();
  }
  for (const CertificatePtr& authority : authorities) {
    CHECK(X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get()) == 1);
    SSL_CTX_add_client_CA(context, authority.get());
  }
  if (options.stores) return LoadKeyStore(options.certificate_file, options.stores->key_store, context);
  return options.certificate_file.empty() ? Status::Ok() : LoadCertificate(options, authorities, context);
}

Result<ContextPtr> Load(const TlsOptions& options, const std::string& ca_pem) {
  ERR_clear_error();
  ContextPtr context(SSL_CTX_new(TLS_method()));
  CHECK(context != nullptr) << "no TLS context";
  const std::string ciphers = !options.ciphers.empty() ? options.ciphers : options.http ? kHttpCiphers12 : kCiphers12;
  SSL_CTX_set_min_proto_version(context.get(), options.only_tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
  if (options.only_tls12) SSL_CTX_set_max_proto_version(context.get(), TLS1_2_VERSION);
  SSL_CTX_set_cipher_list(context.get(), ciphers.c_str());
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET |
                                         SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context.get(), 0);
  SSL_CTX_set_mode(context.get(), SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                      SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_read_ahead(context.get(), 1);
  if (options.http) {
    SSL_CTX_set_alpn_select_cb(context.get(), SelectProtocol, nullptr);
    SSL_CTX_set_alpn_protos(context.get(), kProtocols.data(), 3);  // dialled: h2 only
  }
  RETURN_IF_ERROR(LoadFiles(options, ca_pem, context.get()));
  RETURN_IF_ERROR(SetCertificateRules(options, context.get()));
  return context;
}

class FileContext final : public TlsContext {
 public:
  explicit FileContext(TlsOptions options, std::string server_name = {}, std::string ca_pem = {})
      : options_(std::move(options)), server_name_(std::move(server_name)), ca_pem_(std::move(ca_pem)) {}

  Status Open() {
    if (options_.current_context) return Status::Ok();
    tried_ = Stamps();
    Result<ContextPtr> loaded = Load(options_, ca_pem_);
    if (!loaded.ok()) return loaded.status();
    context_ = std::move(loaded).value();
    if (options_.dial_certificate_file.empty()) return Status::Ok();
    dialler_ = std::make_unique<FileContext>(options_.ForDialling());
    return dialler_->Open();
  }

  const TlsOptions& options() const override { return options_; }

  std::unique_ptr<TlsSession> Accept(TlsWire& wire) override {
    if (options_.current_context) return options_.current_context()->Accept(wire);
    SSL* const ssl = NewSsl();
    const bool wants =
        (options_.client_cert_auth || !options_.ca_file.empty()) && options_.asks != TlsOptions::Asks::kNever;
    const int insists = options_.asks == TlsOptions::Asks::kInsists ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
    SSL_set_verify(ssl, wants ? SSL_VERIFY_PEER | insists : SSL_VERIFY_NONE, nullptr);
    return std::make_unique<TlsSession>(ssl, wire, true);
  }

  std::unique_ptr<TlsSession> Dial(TlsWire& wire, const std::string& dialled) override {
    if (options_.current_context) return options_.current_context()->Dial(wire, dialled);
    if (dialler_ != nullptr) return dialler_->Dial(wire, dialled);
    const std::string& host = server_name_.empty() ? dialled : server_name_;
    SSL* const ssl = NewSsl();
    const bool verifies = !options_.skip_verify && !options_.self_signed;
    SSL_set_verify(ssl, verifies ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, nullptr);
    if (options_.hosts != TlsOptions::Hosts::kNobody) ExpectHost(ssl, host);
    boost::system::error_code not_numeric;
    boost::asio::ip::make_address(host, not_numeric);
    if (not_numeric) SSL_set_tlsext_host_name(ssl, host.substr(0, host.find_last_not_of('.') + 1).c_str());
    return std::make_unique<TlsSession>(ssl, wire, false);
  }

 private:
  std::array<Stamp, 4> Stamps() const {
    return {StampOf(options_.certificate_file), StampOf(options_.key_file), StampOf(options_.ca_file),
            StampOf(options_.revoked_file)};
  }

  SSL* NewSsl() {
    const std::lock_guard lock(mutex_);
    Refresh();
    SSL* const ssl = SSL_new(context_.get());
    CHECK(ssl != nullptr) << "no memory for a TLS connection";
    return ssl;
  }

  void Refresh() {
    const std::array<Stamp, 4> now = Stamps();  // before the files are read: a later change is seen next time
    if (now == tried_) return;
    tried_ = now;
    Result<ContextPtr> loaded = Load(options_, ca_pem_);
    const std::string& named = options_.certificate_file.empty() ? options_.ca_file : options_.certificate_file;
    if (loaded.ok()) {
      context_ = std::move(loaded).value();
      LogInfo("TLS: the changed files of " + named + " are in use");
    } else {
      LogWarn("TLS: the files of " + named +
              " have changed and cannot be used, the old ones stay in use: " + loaded.status().message());
    }
  }

  const TlsOptions options_;
  const std::string server_name_, ca_pem_;  // See OpenTlsToServer.
  std::unique_ptr<FileContext> dialler_;    // Set if dialled connections have their own certificate.
  std::mutex mutex_;
  ContextPtr context_;
  std::array<Stamp, 4> tried_;
};

Result<std::shared_ptr<TlsContext>> OpenContext(std::shared_ptr<FileContext> context) {
  // The machine's openssl.cnf is not ours to follow: the same build behaves the same everywhere.
  CHECK(OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr) == 1);
  RETURN_IF_ERROR(context->Open());
  return std::shared_ptr<TlsContext>(std::move(context));
}

}  // namespace

TlsOptions TlsOptions::Current() const {
  return current_context ? current_context()->options() : *this;
}

TlsOptions TlsOptions::ForDialling() const {
  TlsOptions dialling = *this;
  if (dial_certificate_file.empty()) return dialling;
  dialling.certificate_file = std::exchange(dialling.dial_certificate_file, {});
  dialling.key_file = std::exchange(dialling.dial_key_file, {});
  return dialling;
}

Result<std::string> ParseCipherSuites(std::string_view list) {
  const bool given = !list.empty();
  std::string ciphers;
  while (!list.empty()) {
    const std::string name(list.substr(0, list.find(',')));
    list.remove_prefix(std::min(list.size(), name.size() + 1));
    const bool short_name = name.ends_with("_CHACHA20_POLY1305");  // as Go once called it
    const std::string_view found = OPENSSL_cipher_name((short_name ? name + "_SHA256" : name).c_str());
    if (found == "(NONE)") return Status::InvalidArgument("\"" + name + "\" is no cipher that this build knows");
    if (!found.starts_with("TLS_")) ciphers += (ciphers.empty() ? "" : ":") + std::string(found);
  }
  if (ciphers.empty() && given) return Status::InvalidArgument("those of TLS 1.3 are always on: name one of TLS 1.2");
  return ciphers;
}

Result<std::shared_ptr<TlsContext>> TlsContext::Open(TlsOptions options) {
  return OpenContext(std::make_shared<FileContext>(std::move(options)));
}

Result<std::shared_ptr<TlsContext>> OpenTlsToServer(const std::string& server_name, const std::string& ca_pem) {
  const Result<std::string> normalized = ca_pem.empty() ? Result<std::string>(ca_pem) : NormalizePem(ca_pem);
  RETURN_IF_ERROR(normalized.status());
  return OpenContext(std::make_shared<FileContext>(TlsOptions(), server_name, *normalized));
}

}  // namespace quorate::env
