#include "env/posix/tls_session.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "env/posix/certificate_names.h"
#include "env/posix/certificate_rules.h"
#include "env/posix/scoped_ca.h"

namespace quorate::env {
namespace {

constexpr std::size_t kFirstBytesKept = 16;
constexpr char kHandshakeRecord = 0x16;
constexpr char kAlertRecord = 0x15;

TlsSession& Self(BIO* bio) {
  return *static_cast<TlsSession*>(BIO_get_data(bio));
}

int BioRead(BIO* bio, char* into, int size) {
  BIO_clear_retry_flags(bio);
  bool retry = false;
  const int n = Self(bio).ReadWire(into, size, &retry);
  if (retry) BIO_set_retry_read(bio);
  return n;
}

int BioWrite(BIO* bio, const char* from, int size) {
  BIO_clear_retry_flags(bio);
  bool retry = false;
  const int n = Self(bio).WriteWire(from, size, &retry);
  if (retry) BIO_set_retry_write(bio);
  return n;
}

long BioControl(BIO*, int command, long, void*) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;  // nothing is held back
}

int BioCreate(BIO* bio) {
  BIO_set_init(bio, 1);
  return 1;
}

// OpenSSL's own socket BIO would raise SIGPIPE, and knows sockets only.
BIO_METHOD* WireMethod() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "quorate wire");
    CHECK(made != nullptr);
    BIO_meth_set_read(made, BioRead);
    BIO_meth_set_write(made, BioWrite);
    BIO_meth_set_ctrl(made, BioControl);
    BIO_meth_set_create(made, BioCreate);
    return made;
  }();
  return method;
}

// What the alerts of the other end mean to an operator.
std::string ExplainAlert(int alert) {
  switch (alert) {
    case SSL3_AD_BAD_CERTIFICATE:
    case SSL3_AD_UNSUPPORTED_CERTIFICATE:
    case SSL3_AD_CERTIFICATE_UNKNOWN:
      return "the other end refuses this end's certificate: its log says why; often another CA signed it, it has "
             "expired, or its "
             "extendedKeyUsage lacks clientAuth or serverAuth";
    case SSL3_AD_CERTIFICATE_EXPIRED:
      return "the other end refuses this end's certificate: expired, or its clock is wrong";
    case SSL3_AD_CERTIFICATE_REVOKED:
      return "the other end refuses this end's certificate: revoked";
    case TLS1_AD_UNKNOWN_CA:
      return "the other end does not trust the CA of this end's certificate";
    case TLS13_AD_CERTIFICATE_REQUIRED:
      return "the other end wants a certificate, and this end shows none";
    case SSL3_AD_HANDSHAKE_FAILURE:
      return "the other end refuses the handshake: it wants a certificate, or there is no cipher that both know";
    default:
      return std::string("the other end refuses: ") + SSL_alert_desc_string_long(alert);
  }
}

// What went wrong at this end.
std::string ExplainError(unsigned long code) {
  switch (ERR_GET_REASON(code)) {
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return "the other end shows no certificate";
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
      return "the other end speaks no version of TLS that this end takes: TLS 1.2 is the oldest, or what the flags say";
    case SSL_R_NO_SHARED_CIPHER:
      return "there is no cipher that both know and that suits this end's key: the other end is too old, or its "
             "ciphers "
             "or this end's are limited too much";
    case SSL_R_NO_APPLICATION_PROTOCOL:
      return "the other end speaks neither HTTP/1.1 nor HTTP/2, or HTTP/2 with a cipher that is forbidden for it";
    default:
      break;
  }
  const char* const words = ERR_reason_error_string(code);
  return std::string("TLS: ") + (words == nullptr ? "error " + std::to_string(code) : words);
}

bool LooksLikeHttp(std::string_view first) {
  return !first.empty() && first.front() >= 'A' && first.front() <= 'Z' && !first.starts_with("QRPF");
}

}  // namespace

TlsSession::TlsSession(SSL* ssl, TlsWire& wire, bool accepts) : ssl_(ssl), wire_(wire), accepts_(accepts) {
  BIO* const bio = BIO_new(WireMethod());
  CHECK(bio != nullptr);
  BIO_set_data(bio, this);
  SSL_set_bio(ssl_, bio, bio);
  accepts ? SSL_set_accept_state(ssl_) : SSL_set_connect_state(ssl_);
}

TlsSession::~TlsSession() {
  SSL_free(ssl_);
}

int TlsSession::ReadWire(char* into, int size, bool* retry) {
  if (drained_) {
    *retry = true;
    return -1;
  }
  const TlsWire::Outcome got = wire_.Read({into, static_cast<std::size_t>(size)});
  if (got.state == TlsWire::State::kWouldBlock) {
    drained_ = true;
    *retry = true;
    return -1;
  }
  if (got.state == TlsWire::State::kClosed) {
    wire_closed_ = true;
    return 0;
  }
  drained_ = got.bytes < static_cast<std::size_t>(size);
  if (!established_ && first_bytes_.empty()) {
    first_bytes_.assign(into, std::min(got.bytes, kFirstBytesKept));
    plain_ = into[0] != kHandshakeRecord && into[0] != kAlertRecord;
    if (plain_) return 0;
  }
  return static_cast<int>(got.bytes);
}

int TlsSession::WriteWire(const char* from, int size, bool* retry) {
  const TlsWire::Outcome put = wire_.Write({from, static_cast<std::size_t>(size)});
  if (put.bytes > 0) return static_cast<int>(put.bytes);
  *retry = put.state == TlsWire::State::kWouldBlock;
  wire_closed_ = wire_closed_ || put.state == TlsWire::State::kClosed;
  return -1;
}

void TlsSession::TrustScopedCa(FindScopedCa find) {
  AcceptScopedCa(ssl_, std::move(find));
}

bool TlsSession::HasFailed() {
  if (scoped_ca_ != nullptr && scoped_ca_->withdrawn() && failure_.empty())
    failure_ = "the CA of the other end's certificate is no longer trusted";
  if (key_withdrawn_ != nullptr && *key_withdrawn_ && failure_.empty()) failure_ = "the other end's key was revoked";
  return !failure_.empty();
}

TlsSession::Outcome TlsSession::Handshake() {
  if (established_) return {};
  if (!failure_.empty()) return {State::kFailed, 0};
  ERR_clear_error();
  drained_ = false;
  const int result = SSL_do_handshake(ssl_);
  if (result != 1) return {Translate(result), 0};
  established_ = true;
  scoped_ca_ = VerifyingScopedCa(ssl_);
  key_withdrawn_ = KeyWithdrawalOf(ssl_);
  first_bytes_ = {};
  return {};
}

TlsSession::Outcome TlsSession::Read(std::span<char> into) {
  if (HasFailed()) return {State::kFailed, 0};
  drained_ = false;
  std::size_t total = 0;
  while (total < into.size()) {  // a record holds at most 16 KiB
    std::size_t n = 0;
    ERR_clear_error();
    const int result = SSL_read_ex(ssl_, into.data() + total, into.size() - total, &n);
    if (result != 1) return {Translate(result), total};
    total += n;
  }
  return {State::kOk, total};
}

TlsSession::Outcome TlsSession::Write(std::string_view from) {
  if (HasFailed()) return {State::kFailed, 0};
  std::size_t total = 0;
  while (total < from.size()) {
    std::size_t n = 0;
    ERR_clear_error();
    const int result = SSL_write_ex(ssl_, from.data() + total, from.size() - total, &n);
    if (result != 1) return {Translate(result), total};
    total += n;
  }
  return {State::kOk, total};
}

void TlsSession::SendEnd() {
  if (!established_ || !failure_.empty() || wire_closed_ || (SSL_get_shutdown(ssl_) & SSL_SENT_SHUTDOWN) != 0) return;
  ERR_clear_error();
  SSL_shutdown(ssl_);
}

TlsSession::State TlsSession::Translate(int result) {
  const int error = SSL_get_error(ssl_, result);
  if (error == SSL_ERROR_WANT_READ) return State::kWantRead;
  if (error == SSL_ERROR_WANT_WRITE) return State::kWantWrite;
  if (error == SSL_ERROR_ZERO_RETURN) return State::kEnded;
  // Everything above TLS here says itself where it ends: a connection cut off is no more than that.
  if (established_ && wire_closed_) return State::kEnded;
  failure_ = Explain(error);
  ERR_clear_error();
  return State::kFailed;
}

std::string TlsSession::Explain(int error) const {
  if (plain_) return ExplainPlain();
  if (const std::string refusal = CertificateRefusalOf(ssl_); !refusal.empty()) {
    return "the other end's certificate is refused: " + refusal;
  }
  const unsigned long code = ERR_peek_last_error();
  const int reason = ERR_GET_REASON(code);
  if (wire_closed_ || (error == SSL_ERROR_SYSCALL && code == 0)) {
    return "the connection was closed in the middle of the TLS handshake";
  }
  if (reason >= SSL_AD_REASON_OFFSET) {
    const std::string text = ExplainAlert(reason - SSL_AD_REASON_OFFSET);
    const X509* const own = SSL_get_certificate(ssl_);
    const bool about_it = own != nullptr && text.find("this end's certificate") != std::string::npos;
    return about_it ? text + " (it is " + QuotedSubject(own) + ", signed by " + QuotedIssuer(own) + ")" : text;
  }
  return ExplainError(code);
}

std::string TlsSession::ExplainPlain() const {
  if (!accepts_ && first_bytes_.starts_with("QRPF")) {
    return "the other member does not speak TLS: all members have --peer-cert-file, or none";
  }
  if (!accepts_) return "the other end does not speak TLS";
  if (LooksLikeHttp(first_bytes_)) return "it speaks HTTP without TLS: use https:// and the CA's certificate";
  return "it does not speak TLS";
}

std::string TlsSession::protocol() const {
  const unsigned char* name = nullptr;
  unsigned int length = 0;
  SSL_get0_alpn_selected(ssl_, &name, &length);
  return std::string(reinterpret_cast<const char*>(name), length);
}

const X509* TlsSession::certificate() const {
  return established_ && SSL_get_verify_mode(ssl_) != SSL_VERIFY_NONE ? SSL_get0_peer_certificate(ssl_) : nullptr;
}

std::string TlsSession::server_name() const {
  const char* name = SSL_get_servername(ssl_, TLSEXT_NAMETYPE_host_name);
  return name == nullptr ? "" : name;
}

std::string TlsSession::certificate_name() const {
  std::string name = certificate() == nullptr ? "" : CommonName(certificate());
  if (scoped_ca_ != nullptr && !name.empty()) name.append("@").append(scoped_ca_->scope());
  return name;
}

}  // namespace quorate::env
