#include "node/authority/certificate_authority.h"

#include <arpa/inet.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cctype>
#include <string_view>
#include <utility>

#include "base/check.h"

namespace quorate::server {
namespace {

constexpr long kClockSkewSeconds = 3'600;  // Certificates are backdated, because other machines' clocks may be behind.
constexpr std::size_t kDnsNameBytesMax = 253;
constexpr std::size_t kCommonNameBytesMax = 64;  // RFC 5280.

env::KeyPtr NewKey() {
  env::KeyPtr key(EVP_EC_gen("P-256"));
  CHECK(key != nullptr) << "OpenSSL cannot generate a key";
  return key;
}

void AddExtension(X509* certificate, X509* issuer, int nid, const std::string& value) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* const extension = X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str());
  CHECK(extension != nullptr && X509_add_ext(certificate, extension, -1) == 1) << value;
  X509_EXTENSION_free(extension);
}

env::CertificatePtr NewCertificate(const std::string& common_name, EVP_PKEY* key) {
  env::CertificatePtr certificate(X509_new());
  X509_set_version(certificate.get(), X509_VERSION_3);
  const auto* name = reinterpret_cast<const unsigned char*>(common_name.c_str());
  CHECK(X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate.get()), "CN", MBSTRING_UTF8, name, -1, -1, 0) ==
        1);
  CHECK(X509_set_pubkey(certificate.get(), key) == 1);
  AddExtension(certificate.get(), certificate.get(), NID_subject_key_identifier, "hash");
  return certificate;
}

void SetEndlessValidity(X509* certificate) {
  ASN1_TIME_set_string(X509_getm_notBefore(certificate), "700101000000Z");
  ASN1_TIME_set_string(X509_getm_notAfter(certificate), "99991231235959Z");  // RFC 5280: no end is known.
}

void SetSerialAndValidity(X509* certificate, int days) {
  std::uint64_t serial = 0;
  CHECK(RAND_bytes(reinterpret_cast<unsigned char*>(&serial), sizeof serial) == 1);
  CHECK(ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), serial | 1) == 1);  // It must not be zero.
  if (days == kNeverExpires) {
    SetEndlessValidity(certificate);
    return;
  }
  X509_gmtime_adj(X509_getm_notBefore(certificate), -kClockSkewSeconds);
  X509_time_adj_ex(X509_getm_notAfter(certificate), days, 0, nullptr);
}

template <class Write>
std::string ToPem(const Write& write) {
  const std::unique_ptr<BIO, env::OpensslDeleter> out(BIO_new(BIO_s_mem()));
  CHECK(write(out.get()) == 1);
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(out.get(), &bytes);
  return {bytes, static_cast<std::size_t>(size)};
}

std::string CertificatePem(X509* certificate) {
  return ToPem([certificate](BIO* out) { return PEM_write_bio_X509(out, certificate); });
}

std::string KeyPem(EVP_PKEY* key) {
  return ToPem([key](BIO* out) { return PEM_write_bio_PrivateKey(out, key, nullptr, nullptr, 0, nullptr, nullptr); });
}

}  // namespace

CertificateAuthority CertificateAuthority::Create(const std::string& common_name, int days) {
  env::KeyPtr key = NewKey();
  env::CertificatePtr certificate = NewCertificate(common_name, key.get());
  AddExtension(certificate.get(), certificate.get(), NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
  AddExtension(certificate.get(), certificate.get(), NID_key_usage, "critical,keyCertSign,cRLSign");
  X509_set_issuer_name(certificate.get(), X509_get_subject_name(certificate.get()));
  SetSerialAndValidity(certificate.get(), days);
  CHECK(X509_sign(certificate.get(), key.get(), EVP_sha256()) > 0);
  return {std::move(certificate), std::move(key)};
}

CertificateAuthority CertificateAuthority::Derive(const std::string& common_name, const std::string& seed) {
  const auto* bytes = reinterpret_cast<const unsigned char*>(seed.data());
  env::KeyPtr key(EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, bytes, seed.size()));
  CHECK(key != nullptr) << "OpenSSL cannot derive a key";
  env::CertificatePtr certificate = NewCertificate(common_name, key.get());
  AddExtension(certificate.get(), certificate.get(), NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
  X509_set_issuer_name(certificate.get(), X509_get_subject_name(certificate.get()));
  ASN1_INTEGER_set(X509_get_serialNumber(certificate.get()), 1);
  SetEndlessValidity(certificate.get());
  CHECK(X509_sign(certificate.get(), key.get(), nullptr) > 0);
  return {std::move(certificate), std::move(key)};
}

Result<CertificateAuthority> CertificateAuthority::Load(const std::string& certificate_file,
                                                        const std::string& key_file) {
  ASSIGN_OR_RETURN(std::vector<env::CertificatePtr> certificates,
                   env::ReadCertificates("the CA certificate", certificate_file));
  ASSIGN_OR_RETURN(env::KeyPtr key, env::ReadKey("the CA key", key_file));
  X509* const certificate = certificates.front().get();
  if (X509_check_private_key(certificate, key.get()) != 1)
    return Status::InvalidArgument(key_file + " is not the key of " + certificate_file);
  if (X509_check_ca(certificate) == 0) return Status::InvalidArgument(certificate_file + " is not a CA certificate");
  if (X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0)
    return Status::FailedPrecondition(certificate_file + " has expired: create a new CA in another directory");
  return CertificateAuthority(std::move(certificates.front()), std::move(key));
}

KeyPairPem CertificateAuthority::pem() const {
  return {CertificatePem(certificate_.get()), KeyPem(key_.get())};
}

void CertificateAuthority::Sign(X509* certificate, int days) const {
  X509_set_issuer_name(certificate, X509_get_subject_name(certificate_.get()));
  SetSerialAndValidity(certificate, days);
  const ASN1_TIME* const ca_expiry = X509_get0_notAfter(certificate_.get());
  if (ASN1_TIME_compare(X509_get0_notAfter(certificate), ca_expiry) > 0) X509_set1_notAfter(certificate, ca_expiry);
  // A loaded CA may have an EdDSA key, which hashes the message itself.
  const bool is_eddsa = EVP_PKEY_is_a(key_.get(), "ED25519") == 1 || EVP_PKEY_is_a(key_.get(), "ED448") == 1;
  CHECK(X509_sign(certificate, key_.get(), is_eddsa ? nullptr : EVP_sha256()) > 0);
}

KeyPairPem CertificateAuthority::Issue(const CertificateRequest& request) const {
  const env::KeyPtr key = request.key.empty() ? NewKey() : env::ParseKey(request.key).value();
  const env::CertificatePtr certificate = NewCertificate(request.common_name, key.get());
  const auto add = [&](int nid, const std::string& value) {
    AddExtension(certificate.get(), certificate_.get(), nid, value);
  };
  add(NID_basic_constraints, "critical,CA:FALSE");
  add(NID_key_usage, "critical,digitalSignature");
  add(NID_ext_key_usage, request.hosts.empty() ? "clientAuth"
                         : request.also_client ? "serverAuth,clientAuth"
                                               : "serverAuth");
  add(NID_authority_key_identifier, "keyid,issuer");
  std::string names;
  for (const std::string& host : request.hosts)
    names.append(names.empty() ? "" : ",").append(IsIpAddress(host) ? "IP:" : "DNS:").append(host);
  if (!names.empty()) add(NID_subject_alt_name, names);
  Sign(certificate.get(), request.days);
  return {CertificatePem(certificate.get()), KeyPem(key.get())};
}

bool CertificateAuthority::HasIssued(X509* certificate) const {
  return X509_check_ca(certificate) == 0 && X509_verify(certificate, X509_get0_pubkey(certificate_.get())) == 1;
}

std::string CertificateAuthority::Renew(X509* certificate, int days) const {
  const env::CertificatePtr renewed(X509_dup(certificate));
  Sign(renewed.get(), days);
  return CertificatePem(renewed.get());
}

Status CheckCommonName(const std::string& name) {
  const auto is_plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || std::string_view("._-@").find(c) != std::string::npos;
  };
  if (!name.empty() && name.size() <= kCommonNameBytesMax && name[0] != '.' && std::ranges::all_of(name, is_plain))
    return {};
  return Status::InvalidArgument("it is not a name of 1 to 64 letters, digits, '.', '_', '-' or '@'");
}

bool IsIpAddress(const std::string& host) {
  in6_addr address{};
  return ::inet_pton(AF_INET, host.c_str(), &address) == 1 || ::inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

bool IsValidHost(const std::string& host) {
  if (IsIpAddress(host)) return true;
  const std::string_view name = std::string_view(host).substr(host.starts_with("*.") ? 2 : 0);
  const auto is_name_character = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
  };
  // A name of only digits and dots is a mistyped IP address.
  return name.find_first_not_of("0123456789.") != std::string_view::npos && host.size() <= kDnsNameBytesMax &&
         std::ranges::all_of(name, is_name_character) && !name.starts_with('.') && !name.ends_with('.') &&
         name.find("..") == std::string_view::npos;
}

}  // namespace quorate::server
