// CallAuth: what the caller of one call shows: its token, or else its client certificate. A signed token ends by
// itself, so it is looked at anew with each request; all else is read once. Who that is, the group says.
//
// Made by AuthGate, kept by the call's handlers. Thread rule: the reactor's thread.
#pragma once

#include <string>
#include <utility>
#include <variant>

#include "coord/auth/credential.h"
#include "frontend/etcd/auth/token_provider.h"

namespace quorate::frontend::etcd {

// One authority signs for all spaces, so in each but default a common name is USER@SPACE. Empty: nobody there.
inline std::string UserOfCertificate(const std::string& common_name, const std::string& space_name) {
  if (space_name == "default") return common_name;
  const std::size_t at = common_name.rfind('@');
  return at != std::string::npos && common_name.substr(at + 1) == space_name ? common_name.substr(0, at) : "";
}

class CallAuth {
 public:
  // `known`: a certificate's user, the server itself, or nobody.
  explicit CallAuth(coord::Credential credential = {}) : credential_(std::move(credential)) {}
  CallAuth(TokenProvider& tokens, std::string token)
      : credential_(tokens.Show(token)),
        tokens_(std::holds_alternative<coord::TokenCredential>(credential_) ? nullptr : &tokens),
        token_(std::move(token)) {}

  coord::Credential GetCredential() const { return tokens_ == nullptr ? credential_ : tokens_->Show(token_); }

 private:
  const coord::Credential credential_;
  TokenProvider* const tokens_ = nullptr;  // null: `known_` stays so
  const std::string token_;
};

}  // namespace quorate::frontend::etcd
