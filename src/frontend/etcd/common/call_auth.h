// CallAuth holds the credential of one RPC: the caller's token, or else the user of its client certificate. A signed
// token can expire during a stream, so it is verified again for each request. Other credentials are read once. The
// group later maps the credential to a user and its permissions.
//
// Not thread-safe: runs on the thread of its frontend.
#pragma once

#include <string>
#include <utility>
#include <variant>

#include "coord/auth/credential.h"
#include "frontend/etcd/common/token_provider.h"

namespace quorate::frontend::etcd {

// Returns the user that a certificate names in a space, or an empty string if it names none there. One CA signs for all
// spaces, so outside `default` the common name must be USER@SPACE.
inline std::string UserOfCertificate(const std::string& common_name, const std::string& space_name) {
  if (space_name == "default") return common_name;
  const std::size_t at = common_name.rfind('@');
  return at != std::string::npos && common_name.substr(at + 1) == space_name ? common_name.substr(0, at) : "";
}

class CallAuth {
 public:
  // `credential` is a certificate's user, the server itself, or anonymous.
  explicit CallAuth(coord::Credential credential = {}) : credential_(std::move(credential)) {}
  CallAuth(TokenProvider& tokens, std::string token)
      : credential_(tokens.Show(token)),
        tokens_(std::holds_alternative<coord::TokenCredential>(credential_) ? nullptr : &tokens),
        token_(std::move(token)) {}

  coord::Credential GetCredential() const { return tokens_ == nullptr ? credential_ : tokens_->Show(token_); }

 private:
  const coord::Credential credential_;
  TokenProvider* const tokens_ = nullptr;  // Null if credential_ never needs to be verified again.
  const std::string token_;
};

}  // namespace quorate::frontend::etcd
