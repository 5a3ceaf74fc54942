// Fuzzes the parsers of credentials and their files: SASL DIGEST-MD5, JAAS, key stores (PEM, JKS, PKCS #12), and the
// certificate chain of a TLS peer. Kerberos tickets are not covered, because MIT's library parses them.
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <memory>

#include "base/codec.h"
#include "base/hex.h"
#include "env/posix/certificate_chain.h"
#include "env/posix/certificate_names.h"
#include "env/posix/key_store.h"
#include "frontend/sasl/mechanisms.h"
#include "frontend/zookeeper/jute.h"
#include "fuzz/memory_file.h"
#include "fuzz/parsers.h"
#include "node/config/zookeeper/jaas.h"
#include "server/zookeeper/x509_subject.h"

namespace quorate::fuzz {
namespace {

namespace zk = server::zookeeper;
using Inputs = std::vector<std::string>;

std::string Digest(const EVP_MD* kind, const std::string& bytes) {
  std::string hash(EVP_MD_get_size(kind), '\0');
  EVP_Digest(bytes.data(), bytes.size(), reinterpret_cast<unsigned char*>(hash.data()), nullptr, kind, nullptr);
  return hash;
}

// ---- SASL and JAAS

Inputs SaslSeeds() {
  return {R"(charset=utf-8,username="bob",realm="zk-sasl-md5",nc=00000001,cnonce="c",)"
          R"(digest-uri="zookeeper/zk-sasl-md5",maxbuf=65536,response=@,qop=auth)",
          "Username = \"b\\ob\", x=\"\xc3\xbc,\\\"\", cnonce=c,digest-uri=zookeeper/zk-sasl-md5,response=@"};
}

// The input is the client's response to the challenge. Its first @ stands for bob's correct proof.
bool RunSasl(std::string_view input) {
  const std::unique_ptr<zk::SaslExchange> exchange =
      zk::MakeDigestMd5Mechanism({{"bob", "secret"}, {"bo\xc3", "p\xc3\xa4\xc2"}})();
  const std::string challenge = exchange->ProcessToken("").value().token.value();
  const std::size_t begin = challenge.find("nonce=\"") + 7;
  const std::string nonce = challenge.substr(begin, challenge.find('"', begin) - begin);
  const auto hex_md5 = [](const std::string& bytes) { return HexBytes(Digest(EVP_md5(), bytes)); };
  const std::string proof = hex_md5(hex_md5(Digest(EVP_md5(), "bob:zk-sasl-md5:secret") + ":" + nonce + ":c") + ":" +
                                    nonce + ":00000001:c:auth:" + hex_md5("AUTHENTICATE:zookeeper/zk-sasl-md5"));
  std::string response(input);
  const std::size_t mark = response.find('@');
  if (mark != std::string::npos) response.replace(mark, 1, proof);
  const Result<zk::SaslExchange::Step> step = exchange->ProcessToken(response);
  CHECK(!step.ok() || (mark != std::string::npos && step->user == "bob")) << "a login without the proof";
  CHECK(!exchange->ProcessToken(response).ok()) << "a response was accepted a second time";
  return step.ok();
}

Inputs JaasSeeds() {
  return {
      "# users\nServer {\n  org.apache.zookeeper.server.auth.DigestLoginModule required\n"
      "  user_bob=\"hunter2\\101\\n\" 'user_a b'=x; // end\n};\n",
      "/* two */ Client { a.B optional c=\"${d}\" }\xc2\xa0Server { K sufficient useKeyTab=true; L requisite; }"};
}

bool RunJaas(std::string_view input) {
  const Status status = zk::ParseJaas(input, "jaas.conf", "Server", [](const std::string& name) {
                          return name.starts_with("a") ? std::optional(name) : std::nullopt;
                        }).status();
  CHECK(status.ok() || status.message().starts_with("jaas.conf:")) << status.message();
  CHECK(status.message().find("hunter2") == std::string::npos) << "an error quotes a password";
  return status.ok();
}

// ---- certificates

template <class Value>
std::string Der(int (*encode)(const Value*, unsigned char**), const Value* value) {
  unsigned char* bytes = nullptr;
  const int length = encode(value, &bytes);
  CHECK(length > 0);
  std::string der(bytes, bytes + length);
  OPENSSL_free(bytes);
  return der;
}

// A fixed Ed25519 key makes the same signatures, and so the same certificates, in every run.
env::KeyPtr FixedKey(char number) {
  const std::string secret(32, number);
  return env::KeyPtr(EVP_PKEY_new_raw_private_key(
      EVP_PKEY_ED25519, nullptr, reinterpret_cast<const unsigned char*>(secret.data()), secret.size()));
}

struct Identity {
  // Without an issuer, the certificate is self-signed.
  Identity(const char* name, const Identity* issuer, std::initializer_list<std::pair<int, const char*>> extensions)
      : key(FixedKey(name[0])), certificate(X509_new()) {
    X509* const x509 = certificate.get();
    X509_set_version(x509, 2);
    ASN1_INTEGER_set(X509_get_serialNumber(x509), name[0]);
    ASN1_TIME_set_string(X509_getm_notBefore(x509), "20000101000000Z");
    ASN1_TIME_set_string(X509_getm_notAfter(x509), "99991231235959Z");
    for (const auto& [field, value] : {std::pair("O", " a,b "), {"emailAddress", "a@b.test"}, {"CN", name}}) {
      X509_NAME_add_entry_by_txt(X509_get_subject_name(x509), field, MBSTRING_UTF8,
                                 reinterpret_cast<const unsigned char*>(value), -1, -1, 0);
    }
    X509_set_issuer_name(x509, X509_get_subject_name(issuer != nullptr ? issuer->certificate.get() : x509));
    X509_set_pubkey(x509, key.get());
    for (const auto& [kind, value] : extensions) {
      X509_EXTENSION* const extension = X509V3_EXT_conf_nid(nullptr, nullptr, kind, value);
      CHECK(X509_add_ext(x509, extension, -1) == 1);
      X509_EXTENSION_free(extension);
    }
    CHECK(X509_sign(x509, (issuer != nullptr ? issuer->key : key).get(), nullptr) > 0);
  }
  std::string der() const { return Der(i2d_X509, certificate.get()); }

  env::KeyPtr key;
  env::CertificatePtr certificate;
};

struct Chain {
  Identity root{"root", nullptr, {{NID_basic_constraints, "critical,CA:TRUE,pathlen:1"}}};
  Identity middle{"middle",
                  &root,
                  {{NID_basic_constraints, "CA:TRUE"},
                   {NID_key_usage, "keyCertSign"},
                   {NID_name_constraints, "permitted;DNS:n.test"}}};
  Identity leaf{
      "leaf", &middle, {{NID_subject_alt_name, "DNS:*.n.test,IP:127.0.0.1,IP:::1"}, {NID_ext_key_usage, "clientAuth"}}};
};
const Chain& TestChain() {
  static const Chain chain;
  return chain;
}

Inputs ChainSeeds() {
  const Chain& chain = TestChain();
  const std::string presented = chain.leaf.der() + chain.middle.der();
  return {"-" + presented + chain.root.der(), "s" + presented, "i" + presented};
}

// The input is one letter, followed by the peer's DER certificates with the leaf first. Mutations break signatures, so
// the letter can request a new one: "s" signs the leaf again, and "i" the intermediate CA.
bool RunChain(std::string_view input) {
  if (input.empty()) return false;
  std::vector<env::CertificatePtr> presented;
  const auto* at = reinterpret_cast<const unsigned char*>(input.data()) + 1;
  const unsigned char* const end = at + input.size() - 1;
  while (X509* const next = d2i_X509(nullptr, &at, end - at)) presented.emplace_back(next);
  ERR_clear_error();
  if (presented.empty()) return false;
  const Chain& chain = TestChain();
  if (input[0] == 's') X509_sign(presented[0].get(), chain.middle.key.get(), nullptr);
  if (input[0] == 'i' && presented.size() > 1) X509_sign(presented[1].get(), chain.root.key.get(), nullptr);

  X509* const peer_certificate = presented[0].get();
  zk::FormatJavaSubject(peer_certificate);
  for (const char* const host : {"a.n.test", "127.0.0.1", "::1%lo"})
    env::MatchesHostOrCommonName(peer_certificate, host);
  X509_STORE* const trusted = X509_STORE_new();
  X509_STORE_add_cert(trusted, chain.root.certificate.get());
  STACK_OF(X509)* const untrusted = sk_X509_new_null();
  for (const env::CertificatePtr& certificate : presented) sk_X509_push(untrusted, certificate.get());
  X509_STORE_CTX* const handshake = X509_STORE_CTX_new();
  X509_STORE_CTX_init(handshake, trusted, peer_certificate, untrusted);
  const env::CertificateRefusal refusal = env::VerifyChain(handshake, env::CertificateRole::kClient, {"ca.pem", {}});
  X509_STORE_CTX_free(handshake);
  sk_X509_free(untrusted);
  X509_STORE_free(trusted);

  CHECK(refusal.reason.find('\n') == std::string::npos) << "a certificate can forge a line of the log";
  const auto signed_by = [peer_certificate](const Identity* ca) {
    return X509_verify(peer_certificate, ca->key.get()) == 1;
  };
  CHECK(refusal.refused() || std::ranges::any_of(std::array{&chain.middle, &chain.root, &chain.leaf}, signed_by))
      << "a certificate was accepted that none of our keys signed";
  ERR_clear_error();
  return !refusal.refused();
}

// ---- key stores

constexpr char kPassword[] = "p";

std::string EncodeJks(const Identity& identity) {
  const std::string password("\0p", 2);  // UTF-16.
  const std::string salt(SHA_DIGEST_LENGTH, 's'), plain = Der(i2d_PrivateKey, identity.key.get());
  std::string sealed = salt, pad = salt;
  for (std::size_t i = 0; i < plain.size(); ++i) {
    if (i % pad.size() == 0) pad = Digest(EVP_sha1(), password + pad);
    sealed += static_cast<char>(plain[i] ^ pad[i % pad.size()]);
  }
  sealed += Digest(EVP_sha1(), password + plain);
  const auto tagged = [](char tag, const std::string& body) {  // DER, for fewer than 128 bytes.
    return std::string{tag, static_cast<char>(body.size())} + body;
  };
  const std::string key = tagged(0x30, tagged(0x30, tagged(0x06, "\x2b\x06")) + tagged(0x04, sealed));
  const std::string alias("\0\1a", 3), type("\0\5X.509", 7);
  std::string file("\xfe\xed\xfe\xed", 4);
  frontend::zookeeper::JuteWriter out(&file);  // Big-endian, like Java's streams.
  out.Int(2).Int(2).Int(1);                    // The version, the entry count, and the first entry's kind.
  file += alias;
  out.Long(0).Buffer(key).Int(1);
  file += type;
  out.Buffer(identity.der()).Int(2);
  file += alias;
  out.Long(0);
  file += type;
  out.Buffer(TestChain().root.der());
  return file + Digest(EVP_sha1(), password + "Mighty Aphrodite" + file);
}

Inputs KeyStoreSeeds() {
  const Identity& leaf = TestChain().leaf;
  const std::unique_ptr<BIO, env::OpensslDeleter> pem(BIO_new(BIO_s_mem()));
  BIO_puts(pem.get(), "\xef\xbb\xbfsubject: leaf\r\n\r\n");
  PEM_write_bio_X509(pem.get(), leaf.certificate.get());
  PEM_write_bio_PrivateKey(pem.get(), leaf.key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  char* text = nullptr;
  const long length = BIO_get_mem_data(pem.get(), &text);
  // Use no encryption or MAC. They would add random salts, and every mutation would fail the same check.
  const std::unique_ptr<PKCS12, void (*)(PKCS12*)> pkcs12(
      PKCS12_create(nullptr, nullptr, leaf.key.get(), leaf.certificate.get(), nullptr, -1, -1, 1, -1, 0), PKCS12_free);
  return {"-" + std::string(text, length), "p" + EncodeJks(leaf), "-" + Der(i2d_PKCS12, pkcs12.get())};
}

// The input is one letter, followed by the file. The letter "p" supplies the password.
bool RunKeyStore(std::string_view input) {
  if (input.empty()) return false;
  const MemoryFile file(input.substr(1));
  const Result<env::KeyStore> store = env::ReadKeyStore("store", file.path(), input[0] == 'p' ? kPassword : "");
  if (!store.ok()) return false;
  CHECK(!store->certificates.empty());
  for (const env::CertificatePtr& certificate : store->certificates) CHECK(certificate != nullptr);
  return store->key != nullptr;
}

constexpr Parser kParsers[] = {
    {SaslSeeds, RunSasl}, {JaasSeeds, RunJaas}, {ChainSeeds, RunChain}, {KeyStoreSeeds, RunKeyStore}};

}  // namespace

std::vector<std::string> Seeds() {
  return SeedsOf(kParsers);
}

void Run(std::string_view input) {
  RunSelected(kParsers, input);
}

}  // namespace quorate::fuzz
