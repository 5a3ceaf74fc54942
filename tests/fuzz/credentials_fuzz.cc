// Fuzzes the parsers of credentials and their files: SASL DIGEST-MD5, JAAS, auth_to_local rules, key stores (PEM, JKS,
// PKCS #12), the certificate chain of a TLS peer, profiles, and the list of keys. Kerberos tickets are not covered,
// because MIT's library parses them.
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/rc2.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <memory>

#include "base/codec.h"
#include "base/hex.h"
#include "client/profile.h"
#include "env/posix/certificate_chain.h"
#include "env/posix/certificate_names.h"
#include "env/posix/key_store.h"
#include "frontend/sasl/mechanisms.h"
#include "frontend/sasl/principal_rules.h"
#include "frontend/zookeeper/jute.h"
#include "fuzz/memory_file.h"
#include "fuzz/parsers.h"
#include "node/config/zookeeper/jaas.h"
#include "node/credentials/key_file.h"
#include "node/directory/sealed_file.h"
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

Inputs PrincipalRuleSeeds() {
  return {"kafka\nRULE:[2:$1@$0](kafka@OTHER.COM)s/@.*//DEFAULT", "ann\nRULE:[1:$1](a.*)s/(n)/$1$1/g RULE:[2:$2]"};
}

// The input is a principal's first component, which a client chooses, and then the rules on a second line.
bool RunPrincipalRules(std::string_view input) {
  const std::size_t line_end = input.find('\n');
  if (line_end == std::string_view::npos) return false;
  const Result<zk::PrincipalRules> rules = zk::PrincipalRules::Parse(input.substr(line_end + 1));
  if (!rules.ok()) return false;

  const std::string user(input.substr(0, line_end));
  if (user.find_first_of("/@") != std::string::npos) return false;  // These characters end a component.
  bool has_name = false;
  for (const std::vector<std::string>& components : {std::vector{user}, {user, "host"}}) {
    for (const bool is_default_realm : {false, true}) {
      const std::optional<std::string> name = rules->ShortName(components, "OTHER.COM", is_default_realm);
      if (!name) continue;
      CHECK(name->find_first_of("/@") == std::string::npos) << *name;
      has_name = true;
    }
  }
  return has_name;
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

using Pkcs12Ptr = std::unique_ptr<PKCS12, void (*)(PKCS12*)>;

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
  const Pkcs12Ptr pkcs12(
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

// Replaces a plain part of a PKCS #12 file by its encryption. OpenSSL's own functions would need the module "legacy".
void EncryptWithRc2(PKCS7** part) {
  constexpr int kKeyBytes = 5;
  unsigned char salt = 's', key[kKeyBytes], iv[RC2_BLOCK];
  PKCS12_key_gen_utf8(kPassword, -1, &salt, 1, PKCS12_KEY_ID, 1, kKeyBytes, key, EVP_sha1());
  PKCS12_key_gen_utf8(kPassword, -1, &salt, 1, PKCS12_IV_ID, 1, RC2_BLOCK, iv, EVP_sha1());

  const ASN1_OCTET_STRING& plain = *(*part)->d.data;
  std::vector<unsigned char> bytes(plain.data, plain.data + plain.length);
  const std::size_t padding = RC2_BLOCK - bytes.size() % RC2_BLOCK;
  bytes.resize(bytes.size() + padding, static_cast<unsigned char>(padding));
  RC2_KEY schedule;
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  RC2_set_key(&schedule, kKeyBytes, key, 8 * kKeyBytes);
  RC2_cbc_encrypt(bytes.data(), bytes.data(), std::ssize(bytes), &schedule, iv, RC2_ENCRYPT);
#pragma GCC diagnostic pop

  PKCS7_free(*part);
  *part = PKCS7_new();
  PKCS7_set_type(*part, NID_pkcs7_encrypted);
  PKCS7_ENC_CONTENT& content = *(*part)->d.encrypted->enc_data;
  PKCS5_pbe_set0_algor(content.algorithm, NID_pbe_WithSHA1And40BitRC2_CBC, 1, &salt, 1);
  content.enc_data = ASN1_OCTET_STRING_new();
  ASN1_OCTET_STRING_set(content.enc_data, bytes.data(), static_cast<int>(bytes.size()));
}

Inputs Rc2StoreSeeds() {
  const Identity& leaf = TestChain().leaf;
  const Pkcs12Ptr pkcs12(
      PKCS12_create(nullptr, nullptr, leaf.key.get(), leaf.certificate.get(), nullptr, -1, -1, 1, -1, 0), PKCS12_free);
  STACK_OF(PKCS7)* const parts = PKCS12_unpack_authsafes(pkcs12.get());
  PKCS7* certificates = sk_PKCS7_value(parts, 0);
  EncryptWithRc2(&certificates);
  sk_PKCS7_set(parts, 0, certificates);
  PKCS12_pack_authsafes(pkcs12.get(), parts);
  sk_PKCS7_pop_free(parts, PKCS7_free);
  return {Der(i2d_PKCS12, pkcs12.get())};
}

// The input is a PKCS #12 file. It gets a valid MAC, so that mutations reach the decryption.
bool RunRc2Store(std::string_view input) {
  const auto* at = reinterpret_cast<const unsigned char*>(input.data());
  const Pkcs12Ptr pkcs12(d2i_PKCS12(nullptr, &at, std::ssize(input)), PKCS12_free);
  unsigned char salt = 's';
  const bool has_mac = pkcs12 != nullptr && PKCS12_set_mac(pkcs12.get(), kPassword, -1, &salt, 1, 1, EVP_sha1()) == 1;
  ERR_clear_error();
  return has_mac && RunKeyStore("p" + Der(i2d_PKCS12, pkcs12.get()));
}

// ---- the files of a secure cluster

Inputs ProfileSeeds() {
  return {client::FormatProfile({"a:2379,b:2379", "shop", "a:8500", "token"}, "-----BEGIN KEY-----\nYQ==\n", "", "")};
}

bool RunProfile(std::string_view input) {
  const auto read = [](const Bytes& text) {
    const Result<client::Profile> profile = client::ReadProfile(MemoryFile(text.view()).path());
    return profile.ok() ? std::optional(*profile) : std::nullopt;
  };
  const auto format = [](const client::Profile& profile) { return Bytes(client::FormatProfile(profile, "", "", "")); };
  CheckStable(Bytes::Copy(input), read, format);
  return read(Bytes::Copy(input)).has_value();
}

Inputs KeyListSeeds() {
  using Kind = coord::ListedKey::Kind;
  const std::string fingerprint(SHA256_DIGEST_LENGTH, 'f');
  const std::string file = server::EncodeKeyList(
      {3, {{Kind::kNode, "n1", fingerprint, "https://h:2380", 1}, {Kind::kJoinToken, "", fingerprint, "", 1, 2}}});
  return {file.substr(0, file.size() - sizeof(std::uint32_t))};
}

// The input is the file, or a peer's message, without its checksum.
bool RunKeyList(std::string_view input) {
  const auto decode = [](const Bytes& file) {
    const Result<server::KeyList> list = server::DecodeKeyList(file.view());
    return list.ok() ? std::optional(*list) : std::nullopt;
  };
  Writer fields;
  fields.PutRaw(input);
  const Bytes file(server::Seal(std::move(fields)));
  CheckStable(file, decode, [](const server::KeyList& list) { return Bytes(server::EncodeKeyList(list)); });
  return decode(file).has_value();
}

constexpr Parser kParsers[] = {{SaslSeeds, RunSasl},
                               {JaasSeeds, RunJaas},
                               {ChainSeeds, RunChain},
                               {KeyStoreSeeds, RunKeyStore},
                               {PrincipalRuleSeeds, RunPrincipalRules},
                               {Rc2StoreSeeds, RunRc2Store},
                               {ProfileSeeds, RunProfile},
                               {KeyListSeeds, RunKeyList}};

}  // namespace

std::vector<std::string> Seeds() {
  return SeedsOf(kParsers);
}

void Run(std::string_view input) {
  RunSelected(kParsers, input);
}

}  // namespace quorate::fuzz
