#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <algorithm>
#include <utility>

#include "base/quantities.h"
#include "frontend/sasl/hex.h"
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

// Of UTF-8; as it is, if Latin-1 lacks one of its letters.
std::string InLatin1(const std::string& text) {
  std::string narrow;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto c = static_cast<unsigned char>(text[i]);
    if (c >= 0x80 && c != 0xc2 && c != 0xc3) return text;
    narrow += static_cast<char>(c < 0x80 ? c : c << 6 | (text[++i] & 0x3f));
  }
  return narrow;
}

// name=value,name="value". None if one is there twice, or a quote stays open.
Directives ParseDirectives(std::string_view text) {
  Directives all;
  for (std::size_t at = text.find('='); at != std::string_view::npos; at = text.find('=')) {
    const std::string name = net::LowerCase(Trim(text.substr(0, at)));
    std::string value;
    bool quoted = false;
    for (++at; at < text.size() && (quoted || text[at] != ','); ++at) {
      if (text[at] == '"') {
        quoted = !quoted;
      } else if (quoted || text[at] != ' ') {
        if (text[at] == '\\' && at + 1 < text.size()) ++at;
        value += text[at];
      }
    }
    if (quoted || !all.emplace(name, std::move(value)).second) return {};
    text.remove_prefix(std::min(at + 1, text.size()));
  }
  return all;
}

class DigestExchange final : public SaslExchange {
 public:
  explicit DigestExchange(std::shared_ptr<const PasswordsByUser> passwords) : passwords_(std::move(passwords)) {}

  Result<Step> ProcessToken(std::string_view token) override {
    if (nonce_.empty() && token.empty()) return Challenge();
    const bool due = !nonce_.empty() && !std::exchange(response_received_, true);
    Directives directives = due && token.size() <= kResponseBytesMax ? ParseDirectives(token) : Directives();
    if (directives["cnonce"].empty() || net::LowerCase(directives["digest-uri"]) != "zookeeper/zk-sasl-md5") {
      return Status::InvalidArgument("it does not speak ZooKeeper's DIGEST-MD5");
    }
    return VerifyResponse(directives);
  }

 private:
  Step Challenge() {
    std::string chance(kNonceBytes, '\0');
    CHECK(RAND_bytes(reinterpret_cast<unsigned char*>(chance.data()), kNonceBytes) == 1);
    nonce_ = HexDigits(chance);
    return {R"(realm="zk-sasl-md5",nonce=")" + nonce_ + R"(",charset=utf-8,algorithm=md5-sess)", std::nullopt};
  }

  // A stranger costs as much time as a user.
  Result<Step> VerifyResponse(Directives& directives) const {
    const std::string& user = directives["username"];
    const std::string& response = directives["response"];
    const bool known = passwords_->contains(user);
    const std::string password = known ? passwords_->at(user) : nonce_;
    // The RFC and Java hash Latin-1 where they can; kazoo does not.
    const std::string as_given = user + ":zk-sasl-md5:" + password;
    for (const std::string& login : {as_given, InLatin1(user) + ":zk-sasl-md5:" + InLatin1(password)}) {
      const std::string due = Proof(login, "AUTHENTICATE:", directives);
      if (known && response.size() == due.size() && CRYPTO_memcmp(response.data(), due.data(), due.size()) == 0) {
        return Step{"rspauth=" + Proof(login, ":", directives), user};
      }
    }
    return Status::InvalidArgument(known ? "a wrong password for " + user : "the JAAS file has no such user");
  }

  // With this end's nonce, count and quality of protection: a client that has used others does not match.
  std::string Proof(const std::string& login, const std::string& method, Directives& directives) const {
    std::string a1 = Md5(login) + ":" + nonce_ + ":" + directives["cnonce"];
    if (directives.contains("authzid")) a1 += ":" + directives["authzid"];
    const std::string a2 = method + directives["digest-uri"];
    return HexDigits(
        Md5(HexDigits(Md5(a1)) + ":" + nonce_ + ":00000001:" + directives["cnonce"] + ":auth:" + HexDigits(Md5(a2))));
  }

  const std::shared_ptr<const PasswordsByUser> passwords_;
  std::string nonce_;
  bool response_received_ = false;
};

}  // namespace

SaslMechanism DigestMd5(PasswordsByUser passwords) {
  return [shared = std::make_shared<const PasswordsByUser>(std::move(passwords))] {
    return std::make_unique<DigestExchange>(shared);
  };
}

}  // namespace quorate::server::zookeeper
