#include "env/posix/certificate_chain.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "env/posix/certificate_names.h"

namespace quorate::env {
namespace {

// The most issuers that one search tries. This bounds the work that an untrusted peer can cause to a few milliseconds.
constexpr int kCandidatesMax = 100;

constexpr int kSecurityBitsMin = 80;  // Accepts 1024-bit RSA and rejects SHA-1 signatures.

struct StackDeleter {
  void operator()(STACK_OF(X509) * certificates) const { sk_X509_pop_free(certificates, X509_free); }
};
struct ConstraintsDeleter {
  void operator()(NAME_CONSTRAINTS* constraints) const { NAME_CONSTRAINTS_free(constraints); }
};

std::string FormatDate(const ASN1_TIME* time) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> text(BIO_new(BIO_s_mem()), &BIO_free);
  ASN1_TIME_print_ex(text.get(), time, ASN1_DTFLGS_ISO8601);
  char* data = nullptr;
  const long length = BIO_get_mem_data(text.get(), &data);
  return std::string(data, static_cast<std::size_t>(std::max(length, 0L)));
}

bool IsSelfSigned(const X509* certificate) {
  return X509_NAME_cmp(X509_get_subject_name(certificate), X509_get_issuer_name(certificate)) == 0;
}

class ChainSearch {
 public:
  ChainSearch(X509_STORE_CTX* handshake, CertificateRole role, const ChainRules& rules)
      : handshake_(handshake), role_(role), rules_(rules) {}

  CertificateRefusal Run() {
    X509* const leaf = X509_STORE_CTX_get0_cert(handshake_);
    CertificateRefusal refusal = VerifyCertificate(leaf, QuotedSubject(leaf));
    if (refusal.refused()) return refusal;
    chain_ = {leaf};
    const Candidates trusted = FindTrusted(X509_get_subject_name(leaf));
    for (X509* candidate : *trusted) {
      if (X509_cmp(candidate, leaf) == 0) return VerifyExtendedKeyUsage();
    }
    return Extend();
  }

 private:
  struct Candidates {
    std::unique_ptr<STACK_OF(X509), StackDeleter> stack;
    std::vector<X509*> all;
    const std::vector<X509*>& operator*() const { return all; }
  };

  Candidates FindTrusted(const X509_NAME* name) {
    Candidates found;
    found.stack.reset(X509_STORE_CTX_get1_certs(handshake_, name));
    for (int i = 0; i < sk_X509_num(found.stack.get()); ++i) found.all.push_back(sk_X509_value(found.stack.get(), i));
    return found;
  }

  // Searches recursively, by name, for issuers of the chain's last certificate until it reaches a trusted one. If no
  // chain verifies, prefers a specific refusal to "unknown issuer".
  CertificateRefusal Extend() {
    const X509_NAME* const issuer = X509_get_issuer_name(chain_.back());
    CertificateRefusal refusal = UnknownIssuer(chain_.back());
    const Candidates trusted = FindTrusted(issuer);
    for (X509* candidate : *trusted) {
      if (TryIssuer(candidate, &ChainSearch::VerifyCompleteChain, &refusal)) return {};
    }
    const STACK_OF(X509)* const presented = X509_STORE_CTX_get0_untrusted(handshake_);
    for (int i = 0; i < sk_X509_num(presented); ++i) {
      X509* const candidate = sk_X509_value(presented, i);
      if (X509_NAME_cmp(X509_get_subject_name(candidate), issuer) == 0 &&
          TryIssuer(candidate, &ChainSearch::Extend, &refusal)) {
        return {};
      }
    }
    return refusal;
  }

  bool TryIssuer(X509* candidate, CertificateRefusal (ChainSearch::*next)(), CertificateRefusal* refusal) {
    const auto is_same = [candidate](const X509* other) { return X509_cmp(candidate, other) == 0; };
    if (++candidates_tried_ > kCandidatesMax || std::any_of(chain_.begin(), chain_.end(), is_same)) return false;
    chain_.push_back(candidate);
    CertificateRefusal result = (this->*next)();
    chain_.pop_back();
    if (!result.refused()) return true;
    const bool more_specific = result.code != X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
    if (more_specific || refusal->code == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY) *refusal = std::move(result);
    return false;
  }

  // Verifies a chain that ends in a trusted CA. It starts at that CA, so that a key from the peer is used only after a
  // trusted key has signed it.
  CertificateRefusal VerifyCompleteChain() {
    for (std::size_t i = chain_.size() - 1; i > 0; --i) {
      if (X509_verify(chain_[i - 1], X509_get0_pubkey(chain_[i])) != 1) {
        return IssuerKeyMismatch(chain_[i - 1], i + 1 == chain_.size());
      }
      CertificateRefusal refusal = VerifyIssuer(i);
      if (refusal.refused()) return refusal;
    }
    return VerifyExtendedKeyUsage();
  }

  // Runs the checks that apply to every certificate in a chain. `name` is used in error messages.
  CertificateRefusal VerifyCertificate(X509* certificate, const std::string& name) const {
    const std::uint32_t flags = X509_get_extension_flags(certificate);
    if ((flags & EXFLAG_INVALID) != 0) return {X509_V_ERR_UNSPECIFIED, name + " has damaged extensions: reissue it"};
    if ((flags & EXFLAG_CRITICAL) != 0) {
      return {X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION,
              name +
                  " has a critical extension that is not known here: reissue it without the extension, or make the "
                  "extension non-critical"};
    }
    const ASN1_TIME* const begin = X509_get0_notBefore(certificate);
    const ASN1_TIME* const end = X509_get0_notAfter(certificate);
    if (X509_cmp_current_time(begin) >= 0) {  // Zero means that the time is malformed.
      return {X509_V_ERR_CERT_NOT_YET_VALID,
              name + " begins on " + FormatDate(begin) + ": is the clock of this machine right?"};
    }
    if (X509_cmp_current_time(end) <= 0) {
      return {X509_V_ERR_CERT_HAS_EXPIRED, name + " ended on " + FormatDate(end) + ": renew it"};
    }
    X509_REVOKED* entry = nullptr;
    if (rules_.revoked != nullptr &&
        X509_CRL_get0_by_serial(rules_.revoked.get(), &entry, X509_get0_serialNumber(certificate)) != 0) {
      return {X509_V_ERR_CERT_REVOKED, name + " is on the list of revoked certificates: issue another"};
    }
    return {};
  }

  // Checks that chain_[index] was allowed to sign chain_[index - 1]. The signature is already verified.
  CertificateRefusal VerifyIssuer(std::size_t index) const {
    X509* const issuer = chain_[index];
    const std::string name = "the CA " + QuotedSubject(issuer);
    const std::string signed_clause = " signed " + QuotedSubject(chain_[index - 1]);
    CertificateRefusal refusal = VerifyCertificate(issuer, name + ", which" + signed_clause + ",");
    if (refusal.refused()) return refusal;
    if (!IsCa(issuer, index + 1 == chain_.size())) {
      return {X509_V_ERR_INVALID_CA,
              QuotedSubject(issuer) + signed_clause + " and is no CA: its basicConstraints lack CA:TRUE"};
    }
    if ((X509_get_key_usage(issuer) & KU_KEY_CERT_SIGN) == 0) {
      return {X509_V_ERR_INVALID_CA, name + signed_clause + " and may not: its keyUsage lacks keyCertSign"};
    }
    const std::span<X509* const> below(chain_.data(), index);
    const auto intermediates =
        std::count_if(below.begin() + 1, below.end(), [](X509* ca) { return !IsSelfSigned(ca); });
    if (const long max_path_length = X509_get_pathlen(issuer);
        max_path_length >= 0 && intermediates > max_path_length) {
      return {X509_V_ERR_PATH_LENGTH_EXCEEDED, name + " allows " + std::to_string(max_path_length) +
                                                   " CAs below it (pathlen), and there are " +
                                                   std::to_string(intermediates)};
    }
    if (!IsStrong(below.back(), issuer)) {
      return {X509_V_ERR_CA_MD_TOO_WEAK,
              name + signed_clause +
                  " in a way that can be forged (SHA-1, MD5 or a key below 1024 bits): reissue it with SHA-256"};
    }
    return VerifyNameConstraints(issuer, name, below);
  }

  // A legacy certificate without CA:TRUE counts as a CA only if it is trusted, and either is version 1 or marks itself
  // as a CA in another way.
  static bool IsCa(X509* issuer, bool is_trusted) {
    const int kind = X509_check_ca(issuer);
    const std::uint32_t flags = X509_get_extension_flags(issuer);
    return kind == 1 || (is_trusted && (kind != 0 || (flags & (EXFLAG_V1 | EXFLAG_BCONS)) == EXFLAG_V1));
  }

  static bool IsStrong(X509* certificate, const X509* issuer) {
    int digest = 0, key = 0, bits = 0;
    std::uint32_t flags = 0;
    return X509_get_signature_info(certificate, &digest, &key, &bits, &flags) == 1 && bits >= kSecurityBitsMin &&
           EVP_PKEY_get_security_bits(X509_get0_pubkey(issuer)) >= kSecurityBitsMin;
  }

  static CertificateRefusal VerifyNameConstraints(const X509* issuer, const std::string& name,
                                                  std::span<X509* const> all_below) {
    const std::unique_ptr<NAME_CONSTRAINTS, ConstraintsDeleter> allowed(
        static_cast<NAME_CONSTRAINTS*>(X509_get_ext_d2i(issuer, NID_name_constraints, nullptr, nullptr)));
    if (allowed == nullptr) return {};
    for (X509* below : all_below) {
      if (below != all_below.front() && IsSelfSigned(below)) continue;  // Self-issued CAs are exempt (RFC 5280, 6.1.3).
      const int verdict = NAME_CONSTRAINTS_check(below, allowed.get());
      if (verdict != X509_V_OK) {
        return {verdict, name + " may not sign for the names of " + QuotedSubject(below) + " (its nameConstraints)"};
      }
    }
    return {};
  }

  // Every certificate that has an extendedKeyUsage must allow the role.
  CertificateRefusal VerifyExtendedKeyUsage() const {
    const bool client = role_ == CertificateRole::kClient;
    const std::uint32_t wanted = XKU_ANYEKU | (client ? XKU_SSL_CLIENT : XKU_SSL_SERVER | XKU_SGC);
    for (X509* certificate : chain_) {
      if ((X509_get_extended_key_usage(certificate) & wanted) != 0) continue;
      return {X509_V_ERR_INVALID_PURPOSE, QuotedSubject(certificate) + " is not for " +
                                              (client ? "clients" : "servers") + ": its extendedKeyUsage lacks " +
                                              (client ? "clientAuth" : "serverAuth") +
                                              " (a member needs both serverAuth and clientAuth)"};
    }
    return {};
  }

  CertificateRefusal UnknownIssuer(const X509* last) const {
    const std::string name = QuotedSubject(last);
    const std::string trusted =
        rules_.ca_file.empty() ? "the system's list of CAs (no CA file was given)" : rules_.ca_file;
    return {X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY,
            IsSelfSigned(last)
                ? name + " is signed by itself, and " + trusted + " does not have it: add it there"
                : name + " is signed by " + QuotedIssuer(last) + ", and " + trusted +
                      " has no such CA: add it there, or add the intermediate CAs to the certificate's file"};
  }

  CertificateRefusal IssuerKeyMismatch(const X509* certificate, bool issuer_is_trusted) const {
    const std::string trusted = rules_.ca_file.empty() ? "the system's list of CAs" : rules_.ca_file;
    return {X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY,
            QuotedSubject(certificate) + " is signed by a CA that is called " + QuotedIssuer(certificate) +
                " but has another key than the one of that name in " +
                (issuer_is_trusted ? trusted : "the certificate's own file") + ": add it there, beside the other"};
  }

  X509_STORE_CTX* const handshake_;
  const CertificateRole role_;
  const ChainRules& rules_;
  std::vector<X509*> chain_;  // The peer's certificate comes first.
  int candidates_tried_ = 0;
};

}  // namespace

CertificateRefusal VerifyChain(X509_STORE_CTX* handshake, CertificateRole role, const ChainRules& rules) {
  ERR_set_mark();
  CertificateRefusal refusal = ChainSearch(handshake, role, rules).Run();
  ERR_pop_to_mark();  // Discards the errors from signatures tried with the wrong key.
  return refusal;
}

void RemoveKeyUsage(X509* certificate) {
  const int index = X509_get_ext_by_NID(certificate, NID_key_usage, -1);
  if (index >= 0) X509_EXTENSION_free(X509_delete_ext(certificate, index));
}

}  // namespace quorate::env
