#include "frontend/etcd/auth/jwt.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>
#include <openssl/bio.h>
#include <openssl/crypto.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/json_string.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "env/posix/file_bytes.h"
#include "env/posix/pem_file.h"
#include "frontend/etcd/common/errors.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::size_t kJudgedMax = 4'096;
constexpr std::uint64_t kDefaultTtlSeconds = 300;

struct Method {
  std::string_view name;
  const EVP_MD* (*digest)();
  int key_type;  // 0: a shared secret
  bool pss;
  std::size_t number_bytes;     // of r and s each
  std::string_view curve = {};  // of the key, in OpenSSL's words
};
const EVP_MD* NoDigest() {
  return nullptr;
}
constexpr Method kMethods[] = {{"HS256", EVP_sha256, 0, false, 0},
                               {"HS384", EVP_sha384, 0, false, 0},
                               {"HS512", EVP_sha512, 0, false, 0},
                               {"RS256", EVP_sha256, EVP_PKEY_RSA, false, 0},
                               {"RS384", EVP_sha384, EVP_PKEY_RSA, false, 0},
                               {"RS512", EVP_sha512, EVP_PKEY_RSA, false, 0},
                               {"PS256", EVP_sha256, EVP_PKEY_RSA, true, 0},
                               {"PS384", EVP_sha384, EVP_PKEY_RSA, true, 0},
                               {"PS512", EVP_sha512, EVP_PKEY_RSA, true, 0},
                               {"ES256", EVP_sha256, EVP_PKEY_EC, false, 32, "prime256v1"},
                               {"ES384", EVP_sha384, EVP_PKEY_EC, false, 48, "secp384r1"},
                               {"ES512", EVP_sha512, EVP_PKEY_EC, false, 66, "secp521r1"},
                               {"EdDSA", NoDigest, EVP_PKEY_ED25519, false, 0}};

const Method* FindMethod(std::string_view name) {
  const auto* found =
      std::find_if(std::begin(kMethods), std::end(kMethods), [name](const Method& m) { return m.name == name; });
  return found == std::end(kMethods) ? nullptr : found;
}

const unsigned char* Data(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* Data(std::string* text) {
  return reinterpret_cast<unsigned char*>(text->data());
}

std::string ToBase64Url(std::string_view bytes) {
  std::string text(4 * ((bytes.size() + 2) / 3) + 1, '\0');
  const int length = EVP_EncodeBlock(Data(&text), Data(bytes), static_cast<int>(bytes.size()));
  text.resize(static_cast<std::size_t>(length));
  while (text.ends_with('=')) text.pop_back();
  std::replace(text.begin(), text.end(), '+', '-');
  std::replace(text.begin(), text.end(), '/', '_');
  return text;
}

Status NoGood(const std::string& why) {
  return Status::InvalidArgument(why);
}

// A public key may also come in its certificate, as in etcd.
Result<JwtKeys::Key> ReadKey(const std::string& text, bool is_private) {
  const Result<std::string> pem = env::NormalizePem(text);
  if (!pem.ok()) return pem.status();
  if (is_private) {
    Result<env::KeyPtr> key = env::ParseKey(*pem);
    if (!key.ok()) return key.status();
    return JwtKeys::Key(*std::move(key));
  }
  BIO* memory = BIO_new_mem_buf(pem->data(), static_cast<int>(pem->size()));
  EVP_PKEY* key = PEM_read_bio_PUBKEY(memory, nullptr, nullptr, nullptr);
  if (key == nullptr) {
    BIO_reset(memory);
    const env::CertificatePtr certificate(PEM_read_bio_X509(memory, nullptr, nullptr, nullptr));
    if (certificate != nullptr) key = X509_get_pubkey(certificate.get());
  }
  BIO_free(memory);
  if (key == nullptr) return NoGood("there is neither a public key nor a certificate in it");
  return JwtKeys::Key(key, EVP_PKEY_free);
}

std::string CurveOf(EVP_PKEY* key) {
  char name[64] = {};
  std::size_t length = 0;
  return EVP_PKEY_get_group_name(key, name, sizeof name, &length) == 1 ? std::string(name, length) : std::string();
}

Status JudgeKey(const Method& method, EVP_PKEY* key) {
  if (EVP_PKEY_get_base_id(key) != method.key_type) return NoGood("it is one of another kind");
  const std::string curve = CurveOf(key);
  if (method.curve.empty() || curve == method.curve) return Status::Ok();
  return NoGood("it is on the curve " + curve + ", and the method takes " + std::string(method.curve));
}

using DigestContext = std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)>;

bool SetPadding(const Method& method, EVP_PKEY_CTX* context, int salt_length) {
  return !method.pss || (EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) > 0 &&
                         EVP_PKEY_CTX_set_rsa_pss_saltlen(context, salt_length) > 0);
}

// ECDSA's two numbers, as JWS has them (side by side, each of full length) and as OpenSSL has them.
std::string ToPlainNumbers(const Method& method, const std::string& der) {
  const unsigned char* at = Data(der);
  ECDSA_SIG* parsed = d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size()));
  CHECK(parsed != nullptr) << "OpenSSL cannot read its own signature";
  std::string plain(2 * method.number_bytes, '\0');
  const int length = static_cast<int>(method.number_bytes);
  BN_bn2binpad(ECDSA_SIG_get0_r(parsed), Data(&plain), length);
  BN_bn2binpad(ECDSA_SIG_get0_s(parsed), Data(&plain) + length, length);
  ECDSA_SIG_free(parsed);
  return plain;
}
std::string FromPlainNumbers(const Method& method, std::string_view plain) {
  if (plain.size() != 2 * method.number_bytes) return {};
  const int length = static_cast<int>(method.number_bytes);
  ECDSA_SIG* parsed = ECDSA_SIG_new();
  ECDSA_SIG_set0(parsed, BN_bin2bn(Data(plain), length, nullptr), BN_bin2bn(Data(plain) + length, length, nullptr));
  std::string der(static_cast<std::size_t>(std::max(i2d_ECDSA_SIG(parsed, nullptr), 0)), '\0');
  unsigned char* at = Data(&der);
  i2d_ECDSA_SIG(parsed, &at);
  ECDSA_SIG_free(parsed);
  return der;
}

std::string Mac(const Method& method, const std::string& secret, std::string_view text) {
  unsigned char mac[EVP_MAX_MD_SIZE];
  unsigned length = 0;
  HMAC(method.digest(), secret.data(), static_cast<int>(secret.size()), Data(text), text.size(), mac, &length);
  return std::string(reinterpret_cast<const char*>(mac), length);
}

std::optional<google::protobuf::Struct> ParseJson(std::string_view base64) {
  const std::optional<std::string> json = FromBase64Url(base64);
  google::protobuf::Struct parsed;
  if (!json || !google::protobuf::util::JsonStringToMessage(*json, &parsed).ok()) return std::nullopt;
  return parsed;
}

const google::protobuf::Value* Field(const google::protobuf::Struct& from, const char* name,
                                     google::protobuf::Value::KindCase kind) {
  const auto found = from.fields().find(name);
  return found == from.fields().end() || found->second.kind_case() != kind ? nullptr : &found->second;
}

Result<std::string> ReadFile(const std::string& path) {
  Result<std::string> content = env::ReadFileBytes(path);
  if (content.ok()) return content;
  const bool absent = content.status().code() == StatusCode::kNotFound;
  return NoGood("cannot read " + path + (absent ? "" : ": " + content.status().message()));
}

}  // namespace

std::optional<std::string> FromBase64Url(std::string_view text) {
  std::string padded(text);
  if (padded.find_first_of("+/=") != std::string::npos || padded.size() % 4 == 1) return std::nullopt;
  std::replace(padded.begin(), padded.end(), '-', '+');
  std::replace(padded.begin(), padded.end(), '_', '/');
  const std::size_t padding = (4 - padded.size() % 4) % 4;
  padded.append(padding, '=');
  std::string bytes(padded.size() / 4 * 3, '\0');
  const int length = EVP_DecodeBlock(Data(&bytes), Data(padded), static_cast<int>(padded.size()));
  if (length < 0) return std::nullopt;
  bytes.resize(static_cast<std::size_t>(length) - padding);
  return bytes;
}

Result<JwtKeys> JwtKeys::Make(std::string_view name, const std::string& public_key, const std::string& private_key,
                              std::uint64_t ttl_seconds) {
  const Method* method = FindMethod(name);
  if (method == nullptr) return NoGood("there is no signing method \"" + std::string(name) + "\"");
  JwtKeys keys;
  keys.name_ = name;
  keys.ttl_seconds_ = ttl_seconds;
  keys.can_sign_ = !private_key.empty();
  if (method->key_type == 0) {
    if (private_key.empty()) return NoGood(keys.name_ + " needs priv-key, the secret that all members share");
    keys.secret_ = private_key;
    return keys;
  }
  if (private_key.empty() && public_key.empty()) return NoGood(keys.name_ + " needs priv-key, pub-key or both");
  Key own, others;
  for (const auto& [flag, text, key] :
       {std::tuple("priv-key", &private_key, &own), std::tuple("pub-key", &public_key, &others)}) {
    if (text->empty()) continue;
    const Result<Key> read = ReadKey(*text, text == &private_key);
    const Status judged = read.ok() ? JudgeKey(*method, read->get()) : read.status();
    if (!judged.ok()) {
      return NoGood("one of the keys is not a key for " + keys.name_ + " in PEM: " + flag + ": " + judged.message());
    }
    *key = *read;
  }
  if (own != nullptr && others != nullptr && EVP_PKEY_eq(own.get(), others.get()) != 1) {
    return NoGood("pub-key and priv-key do not belong together");
  }
  keys.key_ = own != nullptr ? own : others;
  if (keys.can_sign_ && !keys.TrySign("a token")) return NoGood("priv-key is too short for " + keys.name_);
  return keys;
}

std::string JwtKeys::Sign(std::string_view text) const {
  const std::optional<std::string> signature = TrySign(text);
  CHECK(signature.has_value()) << "OpenSSL does not sign with " << name_;
  return *signature;
}

std::optional<std::string> JwtKeys::TrySign(std::string_view text) const {
  const Method& method = *FindMethod(name_);
  if (method.key_type == 0) return Mac(method, secret_, text);
  const DigestContext context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* key = nullptr;
  std::size_t length = 0;
  const bool begun = EVP_DigestSignInit(context.get(), &key, method.digest(), nullptr, key_.get()) == 1 &&
                     SetPadding(method, key, RSA_PSS_SALTLEN_DIGEST) &&
                     EVP_DigestSign(context.get(), nullptr, &length, Data(text), text.size()) == 1;
  std::string signature(length, '\0');
  if (!begun || EVP_DigestSign(context.get(), Data(&signature), &length, Data(text), text.size()) != 1) {
    ERR_clear_error();
    return std::nullopt;
  }
  signature.resize(length);
  return method.number_bytes == 0 ? signature : ToPlainNumbers(method, signature);
}

bool JwtKeys::Verify(std::string_view text, std::string_view signature) const {
  const Method& method = *FindMethod(name_);
  if (method.key_type == 0) {
    const std::string mac = Mac(method, secret_, text);
    return mac.size() == signature.size() && CRYPTO_memcmp(mac.data(), signature.data(), mac.size()) == 0;
  }
  // RFC 8017, 8.1.2 and 8.2.2: a signature has the length of the key. OpenSSL takes one without its leading zeros.
  const bool rsa = EVP_PKEY_get_base_id(key_.get()) == EVP_PKEY_RSA;
  if (rsa && signature.size() != static_cast<std::size_t>(EVP_PKEY_get_size(key_.get()))) return false;
  const std::string made = method.number_bytes == 0 ? std::string(signature) : FromPlainNumbers(method, signature);
  const DigestContext context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* key = nullptr;
  return EVP_DigestVerifyInit(context.get(), &key, method.digest(), nullptr, key_.get()) == 1 &&
         SetPadding(method, key, RSA_PSS_SALTLEN_AUTO) &&
         EVP_DigestVerify(context.get(), Data(made), made.size(), Data(text), text.size()) == 1;
}

Result<JwtKeys> ReadJwtKeys(const std::string& options) {
  std::map<std::string, std::string, std::less<>> given;
  std::string_view rest = options;
  for (bool first = true; !rest.empty(); first = false) {
    const std::string_view item = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(rest.size(), item.size() + 1));
    if (first) {
      if (item != "jwt") return NoGood("\"" + std::string(item) + "\" is neither simple nor jwt");
      continue;
    }
    const std::size_t equals = item.find('=');
    if (equals == std::string_view::npos || item.find('=', equals + 1) != std::string_view::npos) {
      return NoGood("\"" + std::string(item) + "\" is not NAME=VALUE");
    }
    if (!given.emplace(item.substr(0, equals), item.substr(equals + 1)).second) {
      return NoGood(std::string(item.substr(0, equals)) + " is given twice");
    }
  }
  std::uint64_t ttl_seconds = kDefaultTtlSeconds;
  std::string method, public_key, private_key;
  for (const auto& [name, value] : given) {
    if (name == "sign-method") {
      method = value;
    } else if (name == "ttl") {
      const Result<std::uint64_t> ttl = ParseDuration(value);
      if (!ttl.ok() || *ttl < kSecond) {
        return NoGood("ttl=" + value + " is not a duration of a second or more, like 5m or 1h30m");
      }
      ttl_seconds = *ttl / kSecond;
    } else if (name == "pub-key" || name == "priv-key") {
      Result<std::string> content = ReadFile(value);
      if (!content.ok()) return content.status();
      (name == "pub-key" ? public_key : private_key) = *std::move(content);
    } else {
      return NoGood("there is no option " + name + ": sign-method, pub-key, priv-key, ttl");
    }
  }
  if (method.empty()) return NoGood("sign-method is missing: RS256, ES256, HS256 and their like");
  return JwtKeys::Make(method, public_key, private_key, ttl_seconds);
}

JwtTokens::JwtTokens(std::shared_ptr<const JwtKeys> keys, env::Executor& executor,
                     std::function<std::int64_t()> wall_seconds, GroupId space)
    : keys_(std::move(keys)), executor_(executor), wall_seconds_(std::move(wall_seconds)), space_(space) {}

coord::Credential JwtTokens::Show(std::string_view token) {
  Shown shown = ShowAnywhere(token);
  return shown.space == space_ ? std::move(shown.who) : coord::InvalidToken();
}

TokenProvider::Shown JwtTokens::ShowAnywhere(std::string_view token) {
  auto found = judged_.find(token);
  if (found == judged_.end()) {
    std::optional<Claims> claims = Judge(token);
    if (!claims) return {coord::InvalidToken()};
    if (judged_.size() >= kJudgedMax) judged_.clear();
    found = judged_.emplace(token, *std::move(claims)).first;
  }
  if (found->second.expires > static_cast<double>(wall_seconds_())) {
    return {found->second.identity, found->second.space};
  }
  judged_.erase(found);
  return {coord::InvalidToken()};
}

std::optional<JwtTokens::Claims> JwtTokens::Judge(std::string_view token) const {
  using Kind = google::protobuf::Value;
  const std::size_t first = token.find('.');
  const std::size_t last = token.rfind('.');
  if (first == std::string_view::npos || first == last || token.find('.', first + 1) != last) return std::nullopt;
  const std::optional<google::protobuf::Struct> header = ParseJson(token.substr(0, first));
  if (!header) return std::nullopt;
  // What the token itself says of its method is believed only if it is ours.
  const google::protobuf::Value* method = Field(*header, "alg", Kind::kStringValue);
  if (method == nullptr || method->string_value() != keys_->method()) return std::nullopt;
  const std::optional<std::string> signature = FromBase64Url(token.substr(last + 1));
  if (!signature || !keys_->Verify(token.substr(0, last), *signature)) return std::nullopt;
  const std::optional<google::protobuf::Struct> claims = ParseJson(token.substr(first + 1, last - first - 1));
  if (!claims) return std::nullopt;
  const google::protobuf::Value* user = Field(*claims, "username", Kind::kStringValue);
  const google::protobuf::Value* revision = Field(*claims, "revision", Kind::kNumberValue);
  const google::protobuf::Value* expires = Field(*claims, "exp", Kind::kNumberValue);
  const google::protobuf::Value* begins = Field(*claims, "nbf", Kind::kNumberValue);
  if (user == nullptr || revision == nullptr || user->string_value().empty()) return std::nullopt;
  // Nobody can be at a revision that a user cannot have: the server's own, above all.
  constexpr double kRevisionMax = 9007199254740992.0;  // 2^53: whole numbers of JSON
  if (revision->number_value() < 1 || revision->number_value() > kRevisionMax) return std::nullopt;
  if (begins != nullptr && begins->number_value() > static_cast<double>(wall_seconds_())) return std::nullopt;
  if (claims->fields().contains("exp") && expires == nullptr) return std::nullopt;
  const google::protobuf::Value* named = Field(*claims, "space", Kind::kStringValue);
  const GroupId space(named == nullptr ? 1 : std::strtoull(named->string_value().c_str(), nullptr, 10));
  if (!space || (named == nullptr && claims->fields().contains("space"))) return std::nullopt;
  const double never = 1e300;
  return Claims{{user->string_value(), static_cast<std::uint64_t>(revision->number_value())},
                expires == nullptr ? never : expires->number_value(),
                space};
}

void JwtTokens::Assign(const coord::RequestContext&, const std::string& user, std::uint64_t auth_revision,
                       std::function<void(Result<std::string>)> done) {
  Result<std::string> answer = Status(StatusCode::kUnknown, "auth: token signing attempted with verify-only key");
  if (keys_->can_sign()) {
    const std::int64_t expires = wall_seconds_() + static_cast<std::int64_t>(keys_->ttl_seconds());
    const std::string space = space_ == GroupId(1) ? "" : R"(,"space":)" + JsonString(std::to_string(space_.value));
    std::string token = ToBase64Url(R"({"alg":")" + keys_->method() + R"(","typ":"JWT"})") + "." +
                        ToBase64Url(R"({"exp":)" + std::to_string(expires) + R"(,"revision":)" +
                                    std::to_string(auth_revision) + space + R"(,"username":)" + JsonString(user) + "}");
    token += "." + ToBase64Url(keys_->Sign(token));
    answer = std::move(token);
  }
  executor_.Post([answer = std::move(answer), done = std::move(done)] { done(answer); });
}

}  // namespace quorate::frontend::etcd
