#include "server/consul/login/key_set.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/params.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <bit>
#include <memory>
#include <set>

#include "base/log.h"
#include "base/utf8.h"
#include "env/posix/pem_file.h"
#include "frontend/consul/login/jwt_config.h"
#include "frontend/consul/rights.h"
#include "frontend/json/scanner.h"

namespace quorate::server::consul {
namespace {

using frontend::consul::Input;
using frontend::consul::Value;
using frontend::etcd::FromBase64Url;

constexpr std::size_t kJwksKeysMax = 64, kJwkNumberBytesMax = 1'024;

std::string StringMember(Value object, std::string_view name) {
  const std::optional<Value> member = object.Member(name);
  return member && member->kind() == frontend::json::Kind::kString ? member->Text() : "";
}

std::string BytesMember(Value jwk, std::string_view name) {
  const std::string bytes = FromBase64Url(StringMember(jwk, name)).value_or("");
  return bytes.size() <= kJwkNumberBytesMax ? bytes : "";
}

env::KeyPtr PublicKeyFromParameters(const char* type, OSSL_PARAM* parameters) {
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> context(
      EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr), EVP_PKEY_CTX_free);
  EVP_PKEY* key = nullptr;
  if (EVP_PKEY_fromdata_init(context.get()) == 1)
    EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters);
  return env::KeyPtr(key);
}

env::KeyPtr RsaKeyOfJwk(Value jwk) {
  std::string modulus = BytesMember(jwk, "n"), exponent = BytesMember(jwk, "e");
  if (modulus.empty() || exponent.empty()) return nullptr;
  const auto parameter = [](const char* name, std::string* number) {
    if (std::endian::native == std::endian::little) std::ranges::reverse(*number);  // OpenSSL takes the native order.
    return OSSL_PARAM_construct_BN(name, reinterpret_cast<unsigned char*>(number->data()), number->size());
  };
  OSSL_PARAM parameters[] = {parameter(OSSL_PKEY_PARAM_RSA_N, &modulus), parameter(OSSL_PKEY_PARAM_RSA_E, &exponent),
                             OSSL_PARAM_construct_end()};
  return PublicKeyFromParameters("RSA", parameters);
}

// Returns null if the key is damaged or of an unknown type.
env::KeyPtr KeyOfJwk(Value jwk) {
  const std::string type = StringMember(jwk, "kty");
  if (type == "RSA") return RsaKeyOfJwk(jwk);
  std::string curve = StringMember(jwk, "crv");
  const bool edwards = type == "OKP" && curve == "Ed25519";
  if (!edwards && (type != "EC" || !curve.starts_with("P-"))) return nullptr;
  if (!edwards && BytesMember(jwk, "x").size() != BytesMember(jwk, "y").size()) return nullptr;
  std::string point = edwards ? BytesMember(jwk, "x") : '\4' + BytesMember(jwk, "x") + BytesMember(jwk, "y");
  OSSL_PARAM parameters[] = {OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size()),
                             OSSL_PARAM_construct_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, curve.data(), curve.size()),
                             OSSL_PARAM_construct_end()};
  return PublicKeyFromParameters(edwards ? "ED25519" : "EC", parameters);
}

std::string PemOfJwk(Value jwk) {
  const env::KeyPtr key = KeyOfJwk(jwk);
  const std::unique_ptr<BIO, env::OpensslDeleter> memory(BIO_new(BIO_s_mem()));
  if (key == nullptr || PEM_write_bio_PUBKEY(memory.get(), key.get()) != 1) return {};
  char* data = nullptr;
  const long size = BIO_get_mem_data(memory.get(), &data);
  return {data, static_cast<std::size_t>(size)};
}

bool AllowsAlgorithm(const std::vector<std::string>& algorithms, std::string_view algorithm) {
  return algorithms.empty() || std::ranges::count(algorithms, algorithm) != 0;
}

// Returns true for exactly one JSON object in UTF-8 in which no object repeats a name. Parsers disagree on any other
// text, so its issuer may have meant something else (RFC 7515, 7517 and 7519, section 4).
bool IsUnambiguousObject(std::string_view text) {
  namespace json = frontend::json;
  json::Document document{text, {}};
  std::string error, utf8;
  AppendValidUtf8(text, &utf8);
  if (utf8 != text || !ScanWhole(&document, &error) || document.nodes[0].kind != json::Kind::kObject) return false;
  for (std::size_t at = 0; at < document.nodes.size(); ++at) {
    if (document.nodes[at].kind != json::Kind::kObject) continue;
    std::set<std::string> names;
    for (std::size_t name = at + 1; name < document.nodes[at].next; name = document.nodes[name + 1].next) {
      if (!names.insert(json::Unescape(document.TextOf(document.nodes[name]))).second) return false;
    }
  }
  return true;
}

bool IsAbsentOrString(Value object, std::string_view name) {
  const std::optional<Value> member = object.Member(name);
  return !member || member->kind() == frontend::json::Kind::kString;
}

// RFC 7517, sections 4.2 to 4.5. Anybody can sign with a key whose private part "d" is published.
bool IsJwkForVerifying(Value jwk) {
  if (jwk.Member("d") || !IsAbsentOrString(jwk, "alg") || !IsAbsentOrString(jwk, "kid")) return false;
  if (jwk.Member("use") && StringMember(jwk, "use") != "sig") return false;
  const std::optional<Value> operations = jwk.Member("key_ops");
  return !operations || std::ranges::count(operations->List(), "verify") == 1;
}

// RFC 7518, section 3.3, and RFC 8017, section 3.1.
bool IsWeakRsaKey(const EVP_PKEY* key) {
  if (EVP_PKEY_get_base_id(key) != EVP_PKEY_RSA) return false;
  BIGNUM* exponent = nullptr;
  const bool has_valid_exponent = EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_RSA_E, &exponent) == 1 &&
                                  BN_is_odd(exponent) == 1 && BN_is_one(exponent) == 0;
  BN_free(exponent);
  return !has_valid_exponent || EVP_PKEY_get_bits(key) < 2'048;
}

bool IsCertificateOnlyForEncryption(const std::string& text) {
  constexpr unsigned kEncryption =
      KU_KEY_ENCIPHERMENT | KU_DATA_ENCIPHERMENT | KU_KEY_AGREEMENT | KU_ENCIPHER_ONLY | KU_DECIPHER_ONLY;
  const Result<std::string> pem = env::NormalizePem(text);
  const auto chain = env::ParseCertificates(pem.ok() ? *pem : "");
  return chain.ok() && !chain->empty() && (X509_get_key_usage(chain->front().get()) & ~kEncryption) == 0;
}

}  // namespace

Status KeySet::Add(const std::string& id, const std::string& pem, const std::vector<std::string>& algorithms) {
  Status status = Status::InvalidArgument("it is not an RSA, ECDSA or Ed25519 public key in PEM");
  for (const std::string_view algorithm : frontend::consul::kSigningAlgorithms) {
    Result<frontend::etcd::JwtKeys> verifier = frontend::etcd::JwtKeys::Make(algorithm, pem, "", 0);
    if (!verifier.ok()) continue;
    status = {};
    if (IsWeakRsaKey(verifier->key().get()))
      status = Status::FailedPrecondition("an RSA key needs at least 2048 bits, and an odd exponent above 1");
    if (IsCertificateOnlyForEncryption(pem))
      status = Status::FailedPrecondition("the certificate is only for encryption");
    if (status.ok() && AllowsAlgorithm(algorithms, algorithm)) keys_.push_back({id, *std::move(verifier)});
  }
  ERR_clear_error();
  return status;
}

Result<KeySet> KeySet::FromPem(const std::vector<std::string>& pems, const std::vector<std::string>& algorithms) {
  KeySet set;
  for (const std::string& pem : pems) {
    Status added = set.Add("", pem, algorithms);
    if (added.code() == StatusCode::kInvalidArgument) return added;
    if (!added.ok()) LogWarn("a key of an auth method is not used: " + added.message());
    if (!added.ok()) set.unfit_key_ = Status::Unavailable("error checking JWTValidationPubKeys: " + added.message());
  }
  return set;
}

Result<KeySet> KeySet::FromJwks(std::string_view json, const std::vector<std::string>& algorithms) {
  Input in(json);
  const std::optional<Value> list = in.root().Member("keys");
  if (!list || list->kind() != frontend::json::Kind::kArray || !IsUnambiguousObject(json))
    return Status::InvalidArgument("the response is not a key set");
  const std::vector<Value> jwks = list->Items();
  if (jwks.size() > kJwksKeysMax) return Status::InvalidArgument("the key set has more than 64 keys");
  KeySet set;
  for (const Value& jwk : jwks) {
    const std::string only = StringMember(jwk, "alg");
    if (!IsJwkForVerifying(jwk) || (!only.empty() && !AllowsAlgorithm(algorithms, only))) continue;
    const Status added =
        set.Add(StringMember(jwk, "kid"), PemOfJwk(jwk), only.empty() ? algorithms : std::vector{only});
    if (added.code() == StatusCode::kFailedPrecondition)
      LogWarn("a key of an auth method is not used: " + added.message());
  }
  return set;
}

Result<std::string> KeySet::Verify(std::string_view jwt) const {
  const std::size_t first = jwt.find('.'), last = jwt.rfind('.');
  const auto is_blank = [](unsigned char byte) { return byte <= ' '; };  // The base64 decoder would skip some.
  if (first == last || std::ranges::any_of(jwt, is_blank))
    return frontend::consul::Denied("the bearer token is not a JWT");
  const std::string header_json = FromBase64Url(jwt.substr(0, first)).value_or("");
  std::optional<std::string> claims = FromBase64Url(jwt.substr(first + 1, last - first - 1));
  const std::optional<std::string> signature = FromBase64Url(jwt.substr(last + 1));
  Input header(header_json);
  const std::string algorithm = StringMember(header.root(), "alg"), id = StringMember(header.root(), "kid");
  const bool is_well_formed =
      claims && signature && IsUnambiguousObject(header_json) && IsAbsentOrString(header.root(), "kid");
  if (!is_well_formed || header.root().Member("crit") || header.root().Member("enc") ||
      std::ranges::count(frontend::consul::kSigningAlgorithms, algorithm) == 0)
    return frontend::consul::Denied("the bearer token is not a JWT that a public key can verify");
  if (!IsUnambiguousObject(*claims))
    return frontend::consul::Denied("the token's claims are malformed, or repeat a name");
  bool id_known = false;
  for (const Key& key : keys_) {
    if (!id.empty() && !key.id.empty() && key.id != id) continue;
    id_known = id_known || (!id.empty() && key.id == id);
    if (key.verifier.method() == algorithm && key.verifier.Verify(jwt.substr(0, last), *signature))
      return *std::move(claims);
  }
  ERR_clear_error();
  return Status(id_known ? StatusCode::kPermissionDenied : StatusCode::kNotFound,
                frontend::consul::Denied("no known key successfully validated the token signature").message());
}

}  // namespace quorate::server::consul
