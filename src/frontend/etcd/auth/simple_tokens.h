// SimpleTokens: etcd's: sixteen letters, a point, and the index of the log entry that made the token.
//
// The entry puts the letters' digest into a replicated table (coord/auth/tokens.h), so every member knows the token,
// with one life for all, and still does after a restart. A member that is asked before it has executed that entry sees
// so by the index, and waits.
//
// Made by the frontend. Thread rule: the reactor's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "frontend/etcd/common/token_provider.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

class SimpleTokens final : public TokenProvider {
 public:
  explicit SimpleTokens(const Wiring& wiring) : wiring_(wiring) {}

  coord::Credential Show(std::string_view token) override;
  void Assign(const coord::RequestContext& context, const std::string& user, std::uint64_t auth_revision,
              std::function<void(Result<std::string>)> done) override;

 private:
  const Wiring& wiring_;
};

}  // namespace quorate::frontend::etcd
