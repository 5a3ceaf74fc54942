#include "server/consul/login/key_set.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/params.h>
#include <openssl/pem.h>

#include <algorithm>
#include <bit>
#include <memory>

#include "env/posix/pem_file.h"
#include "frontend/consul/login/jwt_config.h"
#include "frontend/consul/rights.h"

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
  if (type != "EC" && !edwards) return nullptr;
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

}  // namespace

bool KeySet::Add(const std::string& id, const std::string& pem, const std::vector<std::string>& algorithms) {
  bool is_key = false;
  for (const std::string_view algorithm : frontend::consul::kSigningAlgorithms) {
    Result<frontend::etcd::JwtKeys> verifier = frontend::etcd::JwtKeys::Make(algorithm, pem, "", 0);
    is_key = is_key || verifier.ok();
    if (verifier.ok() && AllowsAlgorithm(algorithms, algorithm)) keys_.push_back({id, *std::move(verifier)});
  }
  ERR_clear_error();
  return is_key;
}

Result<KeySet> KeySet::FromPem(const std::vector<std::string>& pems, const std::vector<std::string>& algorithms) {
  KeySet set;
  for (const std::string& pem : pems) {
    if (!set.Add("", pem, algorithms))
      return Status::InvalidArgument("it is not an RSA, ECDSA or Ed25519 public key in PEM");
  }
  return set;
}

Result<KeySet> KeySet::FromJwks(std::string_view json, const std::vector<std::string>& algorithms) {
  Input in(json);
  const std::optional<Value> list = in.root().Member("keys");
  if (!list || list->kind() != frontend::json::Kind::kArray)
    return Status::InvalidArgument("the response is not a key set");
  const std::vector<Value> jwks = list->Items();
  if (jwks.size() > kJwksKeysMax) return Status::InvalidArgument("the key set has more than 64 keys");
  KeySet set;
  for (const Value& jwk : jwks) {
    const std::string use = StringMember(jwk, "use"), only = StringMember(jwk, "alg");
    if ((!use.empty() && use != "sig") || (!only.empty() && !AllowsAlgorithm(algorithms, only))) continue;
    set.Add(StringMember(jwk, "kid"), PemOfJwk(jwk), only.empty() ? algorithms : std::vector{only});
  }
  return set;
}

Result<std::string> KeySet::Verify(std::string_view jwt) const {
  const std::size_t first = jwt.find('.'), last = jwt.rfind('.');
  if (first == last) return frontend::consul::Denied("the bearer token is not a JWT");
  const std::string header_json = FromBase64Url(jwt.substr(0, first)).value_or("");
  std::optional<std::string> claims = FromBase64Url(jwt.substr(first + 1, last - first - 1));
  const std::optional<std::string> signature = FromBase64Url(jwt.substr(last + 1));
  Input header(header_json);
  const std::string algorithm = StringMember(header.root(), "alg"), id = StringMember(header.root(), "kid");
  if (!claims || !signature || header.root().Member("crit") ||
      std::ranges::count(frontend::consul::kSigningAlgorithms, algorithm) == 0)
    return frontend::consul::Denied("the bearer token is not a JWT that a public key can verify");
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
