// CredentialTokens writes the Consul tokens of credentials (coord/consul/credential_token.h) to their spaces. This node
// needs no replica of such a space. Runs on the main thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coord/backend.h"
#include "coord/consul/operations.h"
#include "node/config/config.h"
#include "spaces/manager/space_manager.h"

namespace quorate::server {

class CredentialTokens {
 public:
  struct Hooks {
    // Returns the URLs of the Consul ports with TLS that the members have announced for a space.
    std::function<std::vector<std::string>(const std::string& space)> consul_urls;
    std::function<std::shared_ptr<coord::Backend>(GroupId group)> backend_of;
  };

  CredentialTokens(const ServeConfig& config, spaces::SpaceContext& context, Hooks hooks)
      : config_(config), context_(context), hooks_(std::move(hooks)) {}

  std::vector<std::string> ConsulUrlsOf(const std::string& space) const { return hooks_.consul_urls(space); }
  // Returns a new token that may register `services`. Fails if no client of `space` could use it.
  Result<coord::consul::Token> Make(const std::string& space, const std::string& credential_id,
                                    const std::vector<std::string>& services) const;
  // These two call `done` once, possibly before they return.
  void Store(const std::string& space, const coord::consul::Token& token, const coord::Origin& origin,
             const spaces::Done& done) const;
  void Delete(const std::string& space, const std::vector<std::string>& credential_ids, const coord::Origin& origin,
              const spaces::Done& done) const;

 private:
  void Write(const std::string& space, const coord::consul::Operations& operations, const coord::Origin& origin,
             const spaces::Done& done) const;

  const ServeConfig& config_;
  spaces::SpaceContext& context_;
  const Hooks hooks_;
};

}  // namespace quorate::server
