// TokenProvider: what a token is made of and what it says. Two kinds: SimpleTokens, known to the cluster, and
// JwtTokens, which say it all themselves.
//
// Used by CallAuth and AuthService. Thread rule: the reactor's thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "coord/auth/credential.h"
#include "coord/backend.h"

namespace quorate::frontend::etcd {

class TokenProvider {
 public:
  virtual ~TokenProvider() = default;
  // What `token` stands for at this moment.
  virtual coord::Credential Show(std::string_view token) = 0;
  // The same of a token that may be another space's. It is an InvalidToken in every group but `space`, unless that is
  // 0.
  struct Shown {
    coord::Credential who;
    GroupId space = {};
  };
  virtual Shown ShowAnywhere(std::string_view token) { return {Show(token)}; }
  // A new one for `user`, whose password was right as of `auth_revision`. "revision of auth store is old": it has to be
  // asked for again.
  virtual void Assign(const coord::RequestContext& context, const std::string& user, std::uint64_t auth_revision,
                      std::function<void(Result<std::string>)> done) = 0;
};

}  // namespace quorate::frontend::etcd
