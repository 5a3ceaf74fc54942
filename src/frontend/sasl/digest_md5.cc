#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <algorithm>
#include <utility>

#include "base/hex.h"
#include "base/quantities.h"
#include "frontend/sasl/mechanisms.h"
#include "net/http/header_fields.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::size_t kResponseBytesMax = 4096;
constexpr std::size_t kNonceBytes = 20;
constexpr std::size_t kMd5Bytes = 16;

using Directives = std::map<std::string, std::string>;

std::string Md5(std::string_view bytes) {
  std::string hash(kMd5Bytes, '\0');
  CHECK(EVP_Digest(bytes.data(), bytes.size(), reinterpret_cast<unsigned char*>(hash.data()), nullptr, EVP_md5(),
                   nullptr) == 1);
  return hash;
}

// Converts UTF-8 to Latin-1. Returns `text` unchanged if it has a character outside Latin-1.
std::string ToLatin1(const std::string& text) {
  std::string latin1;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto c = static_cast<unsigned char>(text[i]);
    if (c >= 0x80 && c != 0xc2 && c != 0xc3) return text;
    latin1 += static_cast<char>(c < 0x80 ? c : c << 6 | (text[++i] & 0x3f));
  }
  return latin1;
}

// Parses a list such as name=value,name="value". Returns an empty map if a name repeats or a quote is not closed.
Directives ParseDirectives(std::string_view text) {
  Directives directives;
  for (std::size_t pos = text.find('='); pos != std::string_view::npos; pos = text.find('=')) {
    const std::string name = net::LowerCase(Trim(text.substr(0, pos)));
    std::string value;
    bool quoted = false;
    for (++pos; pos < text.size() && (quoted || text[pos] != ','); ++pos) {
      if (text[pos] == '"') {
        quoted = !quoted;
      } else if (quoted || text[pos] != ' ') {
        if (text[pos] == '\\' && pos + 1 < text.size()) ++pos;
        value += text[pos];
      }
    }
    if (quoted || !directives.emplace(name, std::move(value)).second) return {};
    text.remove_prefix(std::min(pos + 1, text.size()));
  }
  return directives;
}

class DigestExchange final : public SaslExchange {
 public:
  explicit DigestExchange(std::shared_ptr<const PasswordsByUser> passwords) : passwords_(std::move(passwords)) {}

  Result<Step> ProcessToken(std::string_view token) override {
    if (nonce_.empty() && token.empty()) return MakeChallenge();
    const bool response_expected = !nonce_.empty() && !std::exchange(response_received_, true);
    Directives directives =
        response_expected && token.size() <= kResponseBytesMax ? ParseDirectives(token) : Directives();
    if (directives["cnonce"].empty() || net::LowerCase(directives["digest-uri"]) != "zookeeper/zk-sasl-md5") {
      return Status::InvalidArgument("it does not speak ZooKeeper's DIGEST-MD5");
    }
    return VerifyResponse(directives);
  }

 private:
  Step MakeChallenge() {
    std::string random_bytes(kNonceBytes, '\0');
    CHECK(RAND_bytes(reinterpret_cast<unsigned char*>(random_bytes.data()), kNonceBytes) == 1);
    nonce_ = HexBytes(random_bytes);
    return {R"(realm="zk-sasl-md5",nonce=")" + nonce_ + R"(",charset=utf-8,algorithm=md5-sess)", std::nullopt};
  }

  // Computes the digests for an unknown user too, so that the timing does not reveal which users exist.
  Result<Step> VerifyResponse(Directives& directives) const {
    const std::string& user = directives["username"];
    const std::string& response = directives["response"];
    const bool user_exists = passwords_->contains(user);
    const std::string password = user_exists ? passwords_->at(user) : nonce_;
    // RFC 2831 and Java hash the Latin-1 form where possible, but kazoo always hashes UTF-8.
    const std::string utf8_login = user + ":zk-sasl-md5:" + password;
    for (const std::string& login : {utf8_login, ToLatin1(user) + ":zk-sasl-md5:" + ToLatin1(password)}) {
      const std::string expected = ComputeDigest(login, "AUTHENTICATE:", directives);
      if (user_exists && response.size() == expected.size() &&
          CRYPTO_memcmp(response.data(), expected.data(), expected.size()) == 0) {
        return Step{"rspauth=" + ComputeDigest(login, ":", directives), user};
      }
    }
    return Status::InvalidArgument(user_exists ? "a wrong password for " + user : "the JAAS file has no such user");
  }

  // Uses the server's nonce and a fixed nonce count and quality of protection. A client that used other values fails to
  // match.
  std::string ComputeDigest(const std::string& login, const std::string& method, Directives& directives) const {
    std::string a1 = Md5(login) + ":" + nonce_ + ":" + directives["cnonce"];
    if (directives.contains("authzid")) a1 += ":" + directives["authzid"];
    const std::string a2 = method + directives["digest-uri"];
    return HexBytes(
        Md5(HexBytes(Md5(a1)) + ":" + nonce_ + ":00000001:" + directives["cnonce"] + ":auth:" + HexBytes(Md5(a2))));
  }

  const std::shared_ptr<const PasswordsByUser> passwords_;
  std::string nonce_;
  bool response_received_ = false;
};

}  // namespace

SaslMechanism MakeDigestMd5Mechanism(PasswordsByUser passwords) {
  return [shared = std::make_shared<const PasswordsByUser>(std::move(passwords))] {
    return std::make_unique<DigestExchange>(shared);
  };
}

}  // namespace quorate::server::zookeeper
