// JSON Web Tokens: every method, keys that are none, and tokens that somebody has tampered with.
#include "frontend/etcd/auth/jwt.h"

#include <gtest/gtest.h>
#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include <cstdio>
#include <fstream>

#include "frontend/etcd/testing/auth_fixture.h"

namespace quorate::frontend::etcd {
namespace {

struct KeyPair {
  std::string public_key, private_key;
};

KeyPair ToPem(EVP_PKEY* key) {
  EXPECT_NE(key, nullptr);
  const auto text = [](auto write) {
    BIO* memory = BIO_new(BIO_s_mem());
    write(memory);
    char* data = nullptr;
    const long length = BIO_get_mem_data(memory, &data);
    std::string pem(data, static_cast<std::size_t>(length));
    BIO_free(memory);
    return pem;
  };
  KeyPair pair{text([key](BIO* memory) { PEM_write_bio_PUBKEY(memory, key); }), text([key](BIO* memory) {
                 PEM_write_bio_PrivateKey(memory, key, nullptr, nullptr, 0, nullptr, nullptr);
               })};
  EVP_PKEY_free(key);
  return pair;
}

KeyPair NewKeys(const std::string& method) {
  if (method.starts_with("HS")) return {"", "a secret of all members"};
  if (method == "ES256") return ToPem(EVP_EC_gen("P-256"));
  if (method == "ES384") return ToPem(EVP_EC_gen("P-384"));
  if (method == "ES512") return ToPem(EVP_EC_gen("P-521"));
  if (method == "EdDSA") return ToPem(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"));
  return ToPem(EVP_RSA_gen(2048));
}

std::string CertificateOf(const KeyPair& pair) {
  BIO* memory = BIO_new_mem_buf(pair.private_key.data(), static_cast<int>(pair.private_key.size()));
  EVP_PKEY* key = PEM_read_bio_PrivateKey(memory, nullptr, nullptr, nullptr);
  BIO_free(memory);
  X509* certificate = X509_new();
  X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
  X509_gmtime_adj(X509_getm_notAfter(certificate), 60);
  X509_set_pubkey(certificate, key);
  EXPECT_GT(X509_sign(certificate, key, EVP_sha256()), 0);
  memory = BIO_new(BIO_s_mem());
  PEM_write_bio_X509(memory, certificate);
  char* data = nullptr;
  const long length = BIO_get_mem_data(memory, &data);
  std::string pem(data, static_cast<std::size_t>(length));
  BIO_free(memory);
  X509_free(certificate);
  EVP_PKEY_free(key);
  return pem;
}

std::shared_ptr<const JwtKeys> Share(Result<JwtKeys> keys) {
  EXPECT_TRUE(keys.ok()) << keys.status().message();
  return std::make_shared<const JwtKeys>(*std::move(keys));
}

TEST(JwtTest, EveryMethodSignsWhatItVerifies) {
  for (const char* method : {"HS256", "HS384", "HS512", "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256",
                             "ES384", "ES512", "EdDSA"}) {
    const KeyPair pair = NewKeys(method);
    const JwtKeys keys = JwtKeys::Make(method, pair.public_key, pair.private_key, 60).value();
    std::string signature = keys.Sign("text");
    EXPECT_TRUE(keys.Verify("text", signature)) << method;
    EXPECT_FALSE(keys.Verify("texT", signature)) << method;
    EXPECT_FALSE(keys.Verify("text", signature.substr(1))) << method;
    EXPECT_FALSE(keys.Verify("text", "")) << method;
    signature[signature.size() / 2] = static_cast<char>(signature[signature.size() / 2] ^ 1);
    EXPECT_FALSE(keys.Verify("text", signature)) << method;
    const JwtKeys others =
        JwtKeys::Make(method, "",
                      std::string(method).starts_with("HS") ? "another secret" : NewKeys(method).private_key, 60)
            .value();
    EXPECT_FALSE(keys.Verify("text", others.Sign("text"))) << method;
  }
}

TEST(JwtTest, AnECSignatureIsTwoNumbersOfFullLength) {
  const JwtKeys keys = JwtKeys::Make("ES256", "", NewKeys("ES256").private_key, 60).value();
  for (int i = 0; i < 300; ++i) EXPECT_EQ(keys.Sign(std::to_string(i)).size(), 64u);
}

TEST(JwtTest, WithAPublicKeyAloneTokensAreOnlyJudged) {
  const KeyPair pair = NewKeys("RS256");
  const JwtKeys signs = JwtKeys::Make("RS256", "", pair.private_key, 60).value();
  const JwtKeys judges = JwtKeys::Make("RS256", pair.public_key, "", 60).value();
  EXPECT_FALSE(judges.can_sign());
  EXPECT_TRUE(judges.Verify("text", signs.Sign("text")));
}

TEST(JwtTest, ThePublicKeyMayComeInItsCertificate) {
  const KeyPair pair = NewKeys("RS256");
  const JwtKeys signs = JwtKeys::Make("RS256", CertificateOf(pair), pair.private_key, 60).value();
  const JwtKeys judges = JwtKeys::Make("RS256", CertificateOf(pair), "", 60).value();
  EXPECT_TRUE(judges.Verify("text", signs.Sign("text")));
}

TEST(JwtTest, KeysThatAreNoneAreRefusedInWords) {
  const KeyPair rsa = NewKeys("RS256");
  const KeyPair ec = NewKeys("ES256");
  const auto said = [](const Result<JwtKeys>& keys) { return keys.status().message(); };
  EXPECT_EQ(said(JwtKeys::Make("none", "", "x", 60)), "there is no signing method \"none\"");
  EXPECT_EQ(said(JwtKeys::Make("RS256", "", "", 60)), "RS256 needs priv-key, pub-key or both");
  const std::string no_key = "one of the keys is not a key for ";
  EXPECT_EQ(said(JwtKeys::Make("RS256", "", "nonsense", 60)),
            no_key + "RS256 in PEM: priv-key: it is no PEM: there is no line -----BEGIN ...-----");
  EXPECT_EQ(said(JwtKeys::Make("RS256", "", ec.private_key, 60)),
            no_key + "RS256 in PEM: priv-key: it is one of another kind");
  EXPECT_EQ(said(JwtKeys::Make("ES256", rsa.public_key, ec.private_key, 60)),
            no_key + "ES256 in PEM: pub-key: it is one of another kind");
  EXPECT_EQ(said(JwtKeys::Make("RS256", NewKeys("RS256").public_key, rsa.private_key, 60)),
            "pub-key and priv-key do not belong together");
  EXPECT_EQ(said(JwtKeys::Make("HS256", "", "", 60)), "HS256 needs priv-key, the secret that all members share");
}

TEST(JwtTest, EachMethodTakesItsOwnCurveAlone) {
  for (const std::string method : {"ES256", "ES384", "ES512"}) {
    for (const std::string other : {"ES256", "ES384", "ES512"}) {
      const KeyPair pair = NewKeys(other);
      EXPECT_EQ(JwtKeys::Make(method, "", pair.private_key, 60).ok(), method == other) << method << " " << other;
      EXPECT_EQ(JwtKeys::Make(method, pair.public_key, "", 60).ok(), method == other) << method << " " << other;
    }
  }
  EXPECT_EQ(
      JwtKeys::Make("ES256", "", NewKeys("ES384").private_key, 60).status().message(),
      "one of the keys is not a key for ES256 in PEM: priv-key: it is on the curve secp384r1, and the method takes "
      "prime256v1");
}

TEST(JwtTest, AKeyThatIsTooShortToSignIsRefusedAtTheStart) {
  const KeyPair pair = ToPem(EVP_RSA_gen(1024));
  EXPECT_TRUE(JwtKeys::Make("PS256", "", pair.private_key, 60).ok());
  EXPECT_EQ(JwtKeys::Make("PS512", "", pair.private_key, 60).status().message(), "priv-key is too short for PS512");
}

TEST(JwtTest, TheFlagIsReadAsEtcds) {
  const std::string path = testing::TempDir() + "/jwt_test_secret";
  std::ofstream(path) << "a secret";
  const auto said = [](const std::string& options) { return ReadJwtKeys(options).status().message(); };
  EXPECT_EQ(ReadJwtKeys("jwt,sign-method=HS256,priv-key=" + path)->ttl_seconds(), 300u);
  EXPECT_EQ(ReadJwtKeys("jwt,sign-method=HS256,ttl=1h30m,priv-key=" + path)->ttl_seconds(), 5'400u);
  EXPECT_EQ(said("complex"), "\"complex\" is neither simple nor jwt");
  EXPECT_EQ(said("jwt"), "sign-method is missing: RS256, ES256, HS256 and their like");
  EXPECT_EQ(said("jwt,sign-method=HS256,sign-method=HS256"), "sign-method is given twice");
  EXPECT_EQ(said("jwt,sign-method"), "\"sign-method\" is not NAME=VALUE");
  EXPECT_EQ(said("jwt,sign-method=HS256,priv-key=/nowhere"), "cannot read /nowhere");
  EXPECT_EQ(said("jwt,sign-method=HS256,ttl=soon"), "ttl=soon is not a duration of a second or more, like 5m or 1h30m");
  EXPECT_EQ(said("jwt,colour=red"), "there is no option colour: sign-method, pub-key, priv-key, ttl");
  std::remove(path.c_str());
}

class JwtAuthTest : public AuthFixture {
 protected:
  JwtAuthTest() : AuthFixture(WithKeys()) {}
  static Options WithKeys() {
    Options options;
    options.auth.jwt = Keys();
    options.auth.wall_seconds = [] { return now_; };
    return options;
  }
  static std::shared_ptr<const JwtKeys> Keys() {
    static const std::shared_ptr<const JwtKeys> keys = Share(JwtKeys::Make("HS256", "", "secret", 60));
    return keys;
  }
  static std::string Base64(const std::string& text) {
    std::string out(4 * ((text.size() + 2) / 3) + 1, '\0');
    EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()), reinterpret_cast<const unsigned char*>(text.data()),
                    static_cast<int>(text.size()));
    for (char& c : out) c = c == '+' ? '-' : c == '/' ? '_' : c;
    return out.substr(0, out.find_first_of(std::string("=\0", 2)));
  }
  static std::string Signed(const std::string& header, const std::string& claims) {
    std::string token = Base64(header) + "." + Base64(claims);
    token += "." + Base64(Keys()->Sign(token));
    return token;
  }
  static inline std::int64_t now_ = 1'000'000;
};

TEST_F(JwtAuthTest, ATokenSaysWhoAndAsOfWhen) {
  const std::string token = Token("ann");
  EXPECT_TRUE(PutAs(token, "a/1").ok());
  EXPECT_EQ(PutAs(token, "b").message(), kDenied);
  EXPECT_TRUE(backend_.machine().auth().tokens().empty()) << "nobody keeps it";
  Change(coord::AddRole{"other"});
  EXPECT_EQ(PutAs(token, "a/1").message(), "etcdserver: revision of auth store is old");
  EXPECT_EQ(GetAs(token, "a/1").message(), "etcdserver: revision of auth store is old");
  EXPECT_TRUE(PutAs(Token("ann"), "a/1").ok());
}

TEST_F(JwtAuthTest, ATokenEnds) {
  const std::string token = Token("ann");
  now_ += 59;
  EXPECT_TRUE(PutAs(token, "a/1").ok());
  now_ += 1;
  EXPECT_EQ(PutAs(token, "a/1").message(), kBadToken);
}

TEST_F(JwtAuthTest, OnlyWhatWasSignedHereIsBelieved) {
  const std::string good = R"({"alg":"HS256","typ":"JWT"})";
  const std::string claims = R"({"exp":2000000,"revision":100,"username":"ann"})";
  EXPECT_TRUE(PutAs(Signed(good, claims), "a/1").ok());
  EXPECT_EQ(PutAs(Base64(good) + "." + Base64(claims) + ".", "a/1").message(), kBadToken);
  EXPECT_EQ(PutAs(Base64(R"({"alg":"none"})") + "." + Base64(claims) + ".", "a/1").message(), kBadToken);
  EXPECT_EQ(PutAs(Signed(R"({"alg":"none"})", claims), "a/1").message(), kBadToken);
  EXPECT_EQ(PutAs(Signed(R"({"alg":"RS256"})", claims), "a/1").message(), kBadToken);
  EXPECT_TRUE(PutAs(Signed(good, R"({"revision":100,"username":"ann"})"), "a/1").ok()) << "it never ends";
  for (int revision = 100, seen = 0; seen < 5; ++revision) {  // base64url alone, as in RFC 7515
    std::string other = Signed(good, R"({"username":"ann","revision":)" + std::to_string(revision) + "}");
    const std::size_t at = other.find_first_of("-_");
    if (at == std::string::npos) continue;
    EXPECT_TRUE(PutAs(other, "a/1").ok()) << other;
    other[at] = other[at] == '-' ? '+' : '/';
    EXPECT_EQ(PutAs(other, "a/1").message(), kBadToken) << other;
    ++seen;
  }
  const std::string token = Signed(good, claims);
  for (const std::size_t at : {std::size_t{5}, token.find('.') + 5, token.rfind('.') + 5}) {
    std::string changed = token;
    changed[at] = changed[at] == 'A' ? 'B' : 'A';
    EXPECT_EQ(PutAs(changed, "a/1").message(), kBadToken) << at;
  }
  for (const char* bad :
       {R"({"exp":2000000,"revision":100})", R"({"exp":2000000,"username":"ann"})",
        R"({"exp":2000000,"revision":"100","username":"ann"})", R"({"exp":2000000,"revision":0,"username":"ann"})",
        R"({"exp":2000000,"revision":18446744073709551615,"username":"ann"})",
        R"({"exp":2000000,"revision":-1,"username":"ann"})", R"({"exp":2000000,"revision":100,"username":""})",
        R"({"exp":"2000000","revision":100,"username":"ann"})", R"({"exp":5,"revision":100,"username":"ann"})",
        R"({"exp":2000000,"nbf":1900000,"revision":100,"username":"ann"})",
        R"({"space":2,"revision":100,"username":"ann"})", R"({"space":"x","revision":100,"username":"ann"})",
        "nonsense", "[]", ""}) {
    EXPECT_EQ(PutAs(Signed(good, bad), "a/1").message(), kBadToken) << bad;
  }
}

TEST_F(JwtAuthTest, UsersWhoAreGoneAreNobodys) {
  const std::string token = Token("ann");
  Change(coord::DeleteUser{"ann"});
  EXPECT_FALSE(PutAs(token, "a/1").ok());
  EXPECT_FALSE(GetAs(token, "a/1").ok());
  EXPECT_FALSE(CallAs<etcdserverpb::StatusResponse>(token, "Maintenance/Status", etcdserverpb::StatusRequest()).ok());
}

}  // namespace
}  // namespace quorate::frontend::etcd
