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
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

// `quorate dtx serve` sets this metadata when it forwards a client's call. In a strict call (auth/access_rules.h),
// the certificate of the connection then identifies nobody, because it is not the client's.
inline constexpr char kForwardedMetadata[] = "quorate-forwarded";

// The JSON gateway sets this metadata on all its calls.
inline constexpr char kGatewayMetadata[] = "quorate-gateway";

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
