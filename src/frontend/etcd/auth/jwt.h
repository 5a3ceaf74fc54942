// JSON Web Tokens (RFC 7519) as etcd makes them: claims "username", "revision" and "exp", signed with a key that all
// members have. Nothing is kept anywhere, so they cost no log entry, and end only by time or when users or roles
// change. All spaces have the one key, so but for default each names its id in the claim "space".
//
// JwtKeys is read once at the start; JwtTokens is made by the frontend. Thread rule: the reactor's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/executor.h"
#include "frontend/etcd/common/token_provider.h"

struct evp_pkey_st;

namespace quorate::frontend::etcd {

// Decodes a part of a token, or a number of a JSON Web Key. Returns nullopt unless `text` is base64url without padding.
std::optional<std::string> FromBase64Url(std::string_view text);

// HS256, RS384, PS512, ES256, EdDSA...: how to sign, with what, and how long what is signed lasts.
class JwtKeys {
 public:
  using Key = std::shared_ptr<evp_pkey_st>;

  // Of the method `name` (RFC 7518, section 3.1). Keys are in PEM; of the HS family `private_key` is the secret itself.
  // Without a private key of the others, tokens are only judged. INVALID_ARGUMENT: no such method, no key, not a key of
  // the method (for ES256 one on P-256, and so on) or too short for it, or two that are not each other's.
  static Result<JwtKeys> Make(std::string_view name, const std::string& public_key, const std::string& private_key,
                              std::uint64_t ttl_seconds);

  const std::string& method() const { return name_; }
  std::uint64_t ttl_seconds() const { return ttl_seconds_; }
  bool can_sign() const { return can_sign_; }
  std::string Sign(std::string_view text) const;  // REQUIRES can_sign()
  const Key& key() const { return key_; }
  bool Verify(std::string_view text, std::string_view signature) const;

 private:
  std::optional<std::string> TrySign(std::string_view text) const;

  std::string name_;
  std::string secret_;  // of the HS family
  Key key_;             // of the others
  bool can_sign_ = false;
  std::uint64_t ttl_seconds_ = 0;
};

// Of "jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=5m", as etcd's --auth-token.
Result<JwtKeys> ReadJwtKeys(const std::string& options);

class JwtTokens final : public TokenProvider {
 public:
  // `wall_seconds`: since 1970.
  JwtTokens(std::shared_ptr<const JwtKeys> keys, env::Executor& executor, std::function<std::int64_t()> wall_seconds,
            GroupId space = GroupId(1));

  // At the revision at which the token was made.
  coord::Credential Show(std::string_view token) override;
  Shown ShowAnywhere(std::string_view token) override;
  void Assign(const coord::RequestContext& context, const std::string& user, std::uint64_t auth_revision,
              std::function<void(Result<std::string>)> done) override;

 private:
  struct Claims {
    coord::Identity identity;
    double expires = 0;
    GroupId space;
  };
  std::optional<Claims> Judge(std::string_view token) const;  // nothing: it is no good

  const std::shared_ptr<const JwtKeys> keys_;
  env::Executor& executor_;
  const std::function<std::int64_t()> wall_seconds_;
  const GroupId space_;
  std::map<std::string, Claims, std::less<>> judged_;  // whose signatures were good
};

}  // namespace quorate::frontend::etcd
