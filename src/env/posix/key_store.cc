#include "env/posix/key_store.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/rc2.h>
#include <openssl/sha.h>

#include <array>
#include <memory>
#include <optional>
#include <utility>

#include "base/codec.h"

namespace quorate::env {
namespace {

constexpr std::string_view kJksMagic{"\xfe\xed\xfe\xed\0\0\0\2", 8};
constexpr std::string_view kJksDigestSalt = "Mighty Aphrodite";  // Fixed by the JKS format.
constexpr std::size_t kJksKeyEntry = 1;
constexpr std::size_t kHashBytes = SHA_DIGEST_LENGTH;

Status WrongPassword() {
  return Status::InvalidArgument("the password is wrong, or the file is damaged");
}

Status NeedsConversion(const std::string& reason) {
  return Status::InvalidArgument(reason +
                                 ": convert it with Java 17 or later: keytool -importkeystore -srckeystore FILE "
                                 "-destkeystore NEW.p12 -deststoretype PKCS12");
}

template <class Value>
Value* Decode(Value* (*decode)(Value**, const unsigned char**, long), std::string_view der) {
  const auto* at = reinterpret_cast<const unsigned char*>(der.data());
  return decode(nullptr, &at, std::ssize(der));
}

std::string Sha1(const std::string& bytes) {
  std::string hash(kHashBytes, '\0');
  SHA1(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
       reinterpret_cast<unsigned char*>(hash.data()));
  return hash;
}

std::string ToUtf16(const std::string& text) {
  int length = 0;
  unsigned char* const wide = OPENSSL_utf82uni(text.c_str(), -1, nullptr, &length);
  if (wide == nullptr) return {};
  std::string bytes(wide, wide + length - 2);  // Drops the terminating zero.
  OPENSSL_free(wide);
  return bytes;
}

std::size_t ReadBigEndian(Reader& in, int bytes) {
  std::size_t number = 0;
  for (; bytes > 0; --bytes) number = number << 8 | in.Get8();
  return number;
}

// Decrypts a JKS key entry. It consists of a salt, the key XORed with a SHA-1 chain that starts from the salt, and a
// hash of the key.
KeyPtr OpenJksKey(std::string_view der, const std::string& secret) {
  const std::unique_ptr<X509_SIG, void (*)(X509_SIG*)> info(Decode(d2i_X509_SIG, der), X509_SIG_free);
  if (info == nullptr) return nullptr;
  const ASN1_OCTET_STRING* octets = nullptr;
  X509_SIG_get0(info.get(), nullptr, &octets);
  const std::string encrypted(octets->data, octets->data + octets->length);
  if (encrypted.size() < 2 * kHashBytes) return nullptr;
  std::string pad = encrypted.substr(0, kHashBytes);
  std::string key = encrypted.substr(kHashBytes, encrypted.size() - 2 * kHashBytes);
  for (std::size_t i = 0; i < key.size(); ++i) {
    if (i % kHashBytes == 0) pad = Sha1(pad.insert(0, secret));
    key[i] = static_cast<char>(key[i] ^ pad[i % kHashBytes]);
  }
  return KeyPtr(encrypted.ends_with(Sha1(secret + key)) ? Decode(d2i_AutoPrivateKey, key) : nullptr);
}

Result<KeyStore> ParseJks(std::string_view file, const std::string& password) {
  const std::string secret = ToUtf16(password);
  KeyStore store;
  Reader in(file.substr(kJksMagic.size()));
  for (std::size_t entries = ReadBigEndian(in, 4); entries > 0 && in.ok(); --entries) {
    const bool has_key = ReadBigEndian(in, 4) == kJksKeyEntry;
    in.GetRaw(ReadBigEndian(in, 2) + 8);  // Skips the alias and the timestamp.
    KeyPtr key = has_key ? OpenJksKey(in.GetRaw(ReadBigEndian(in, 4)), secret) : nullptr;
    if (store.key == nullptr) store.key = std::move(key);
    for (std::size_t chain = has_key ? ReadBigEndian(in, 4) : 1; chain > 0 && in.ok(); --chain) {
      in.GetRaw(ReadBigEndian(in, 2));  // "X.509"
      if (store.certificates.emplace_back(Decode(d2i_X509, in.GetRaw(ReadBigEndian(in, 4)))) == nullptr) in.Fail();
    }
  }
  if (!in.ok()) return Status::InvalidArgument("the file is damaged");
  file.remove_suffix(in.rest().size());
  // With an empty password, skip the integrity check. Users rely on reading certificates without a password.
  if (!password.empty() && in.rest() != Sha1(std::string(secret).append(kJksDigestSalt).append(file)))
    return WrongPassword();
  return store;
}

// Returns nullopt unless `part` of a PKCS12 file is encrypted with RC2, and can be decrypted.
std::optional<std::string> DecryptRc2Part(const PKCS7& part, const std::string& password) {
  if (!PKCS7_type_is_encrypted(&part) || part.d.encrypted == nullptr) return std::nullopt;
  const PKCS7_ENC_CONTENT& content = *part.d.encrypted->enc_data;
  const int cipher = OBJ_obj2nid(content.algorithm->algorithm);
  if (cipher != NID_pbe_WithSHA1And40BitRC2_CBC && cipher != NID_pbe_WithSHA1And128BitRC2_CBC) return std::nullopt;
  const std::unique_ptr<PBEPARAM, void (*)(PBEPARAM*)> parameters(
      static_cast<PBEPARAM*>(ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBEPARAM), content.algorithm->parameter)),
      PBEPARAM_free);
  const ASN1_OCTET_STRING* const encrypted = content.enc_data;
  if (parameters == nullptr || encrypted == nullptr || encrypted->length == 0 || encrypted->length % RC2_BLOCK != 0)
    return std::nullopt;

  const auto derive = [&](int purpose, int bytes, unsigned char* out) {
    return PKCS12_key_gen_utf8(password.c_str(), -1, parameters->salt->data, parameters->salt->length, purpose,
                               static_cast<int>(ASN1_INTEGER_get(parameters->iter)), bytes, out, EVP_sha1()) == 1;
  };
  const int key_bytes = cipher == NID_pbe_WithSHA1And40BitRC2_CBC ? 5 : 16;
  std::array<unsigned char, RC2_KEY_LENGTH> key{};
  std::array<unsigned char, RC2_BLOCK> iv{};
  if (!derive(PKCS12_KEY_ID, key_bytes, key.data()) || !derive(PKCS12_IV_ID, RC2_BLOCK, iv.data())) return std::nullopt;

  // OpenSSL's other interface to RC2 needs the module "legacy", which a static program cannot rely on. Loading it would
  // also offer the old ciphers to the whole process.
  std::string plain(static_cast<std::size_t>(encrypted->length), '\0');
  RC2_KEY schedule;
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  RC2_set_key(&schedule, key_bytes, key.data(), 8 * key_bytes);
  RC2_cbc_encrypt(encrypted->data, reinterpret_cast<unsigned char*>(plain.data()), encrypted->length, &schedule,
                  iv.data(), RC2_DECRYPT);
#pragma GCC diagnostic pop

  const auto padding = static_cast<unsigned char>(plain.back());
  if (padding > RC2_BLOCK) return std::nullopt;
  plain.resize(plain.size() - padding);
  return plain;
}

// Java 8 and cert-manager encrypt the certificates of a store with RC2. This replaces those parts by their plaintext.
// REQUIRES that the store's MAC has been verified, because the MAC is computed again.
bool DecryptRc2Parts(PKCS12* pkcs12, const std::string& password) {
  STACK_OF(PKCS7)* const parts = PKCS12_unpack_authsafes(pkcs12);
  for (int i = 0; i < sk_PKCS7_num(parts); ++i) {
    PKCS7* const part = sk_PKCS7_value(parts, i);
    const std::optional<std::string> plain = DecryptRc2Part(*part, password);
    if (!plain) continue;

    PKCS7* const replacement = PKCS7_new();
    PKCS7_set_type(replacement, NID_pkcs7_data);
    ASN1_STRING_set(replacement->d.data, plain->data(), static_cast<int>(plain->size()));
    sk_PKCS7_set(parts, i, replacement);
    PKCS7_free(part);
  }

  const bool replaced = parts != nullptr && PKCS12_pack_authsafes(pkcs12, parts) == 1 &&
                        PKCS12_set_mac(pkcs12, password.c_str(), -1, nullptr, 0, 1, nullptr) == 1;
  sk_PKCS7_pop_free(parts, PKCS7_free);
  return replaced;
}

Result<KeyStore> ParsePkcs12(std::string_view file, const std::string& password) {
  const std::unique_ptr<PKCS12, void (*)(PKCS12*)> pkcs12(Decode(d2i_PKCS12, file), PKCS12_free);
  if (pkcs12 == nullptr) return NeedsConversion("it is neither PEM nor PKCS12 nor JKS");
  EVP_PKEY* key = nullptr;
  STACK_OF(X509)* certificates = nullptr;
  const auto parse = [&] { return PKCS12_parse(pkcs12.get(), password.c_str(), &key, nullptr, &certificates) == 1; };
  if (!parse()) {
    if (ERR_GET_REASON(ERR_peek_last_error()) == PKCS12_R_MAC_VERIFY_FAILURE) return WrongPassword();
    sk_X509_pop_free(std::exchange(certificates, nullptr), X509_free);
    if (!DecryptRc2Parts(pkcs12.get(), password) || !parse())
      return NeedsConversion("its cipher is not supported, or its key has a password of its own");
  }
  KeyStore store{KeyPtr(key), {}};
  while (X509* const next = sk_X509_shift(certificates)) store.certificates.emplace_back(next);
  sk_X509_free(certificates);
  return store;
}

Result<KeyStore> ReadPem(std::string_view description, const std::string& path, std::string password) {
  ASSIGN_OR_RETURN(const std::string text, ReadPemFile(description, path));
  ASSIGN_OR_RETURN(std::vector<CertificatePtr> certificates, ReadCertificates(description, path));
  const std::unique_ptr<BIO, OpensslDeleter> in(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
  KeyPtr key(PEM_read_bio_PrivateKey(in.get(), nullptr, nullptr, password.data()));
  ERR_clear_error();
  return KeyStore{std::move(key), std::move(certificates)};
}

}  // namespace

Result<KeyStore> ReadKeyStore(std::string_view description, const std::string& path, const std::string& password) {
  const auto invalid = [&](const std::string& reason) {
    return Status::InvalidArgument(std::string(description) + " " + path + ": " + reason);
  };
  const Result<std::string> file = ReadWholeFile(path);
  if (!file.ok()) return invalid(file.status().message());
  if (file->find('\0') == std::string::npos || file->starts_with("\xff\xfe"))
    return ReadPem(description, path, password);
  Result<KeyStore> store = file->starts_with(kJksMagic) ? ParseJks(*file, password) : ParsePkcs12(*file, password);
  ERR_clear_error();
  if (!store.ok()) return invalid(store.status().message());
  if (store->certificates.empty()) return invalid("there is no certificate in it");
  return store;
}

}  // namespace quorate::env
