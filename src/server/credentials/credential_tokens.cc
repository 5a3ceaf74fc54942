#include "server/credentials/credential_tokens.h"

#include <openssl/rand.h>

#include <array>
#include <set>
#include <utility>

#include "coord/consul/credential_token.h"
#include "frontend/consul/routes/instance_routes.h"
#include "frontend/consul/text_util.h"
#include "node/config/consul_settings.h"

namespace quorate::server {
namespace {

constexpr std::size_t kServicesPerTokenMax = 256;

Status NoConsulPortError(const std::string& space) {
  if (space != coord::kDefaultSpace) {
    return Status::FailedPrecondition("quorate: services need a Consul port with TLS, and the space " + space +
                                      " has none: run quorate space update " + space + " --listen-consul :PORT");
  }
  return Status::FailedPrecondition(
      "quorate: services need a Consul port, and this cluster was made without init --consul: "
      "docs/guide/discovery.md shows how to add the port");
}

}  // namespace

Result<coord::consul::Token> CredentialTokens::Make(const std::string& space, const std::string& credential_id,
                                                    const std::vector<std::string>& services) const {
  if (services.size() > kServicesPerTokenMax)
    return Status::InvalidArgument("quorate: a credential has at most 256 services");
  coord::consul::Token token{.id = coord::consul::TokenIdOfCredential(credential_id),
                             .description = "Token of the credential " + credential_id,
                             .created_ns = context_.node.clock.WallNs()};
  for (const std::string& service : std::set(services.begin(), services.end())) {
    RETURN_IF_ERROR(frontend::consul::CheckInstanceService(service));
    token.grants.services.push_back({service});
  }

  if (ConsulUrlsOf(space).empty()) return NoConsulPortError(space);
  if (!config_.consul->api.acl.enabled) {
    return Status::FailedPrecondition(
        "quorate: services need Consul's ACLs: add consul = \"acl.enabled=true,acl.default_policy=deny\" to each "
        "node's settings");
  }

  std::array<unsigned char, 16> random{};
  if (RAND_bytes(random.data(), random.size()) != 1) return Status::Internal("quorate: cannot generate a secret");
  token.secret = frontend::consul::UuidOf(std::string(random.begin(), random.end()));
  return token;
}

void CredentialTokens::Store(const std::string& space, const coord::consul::Token& token, const coord::Origin& origin,
                             const spaces::Done& done) const {
  Write(space, {Op(coord::consul::Verb::kSet, token)}, origin, done);
}

void CredentialTokens::Delete(const std::string& space, const std::vector<std::string>& credential_ids,
                              const coord::Origin& origin, const spaces::Done& done) const {
  coord::consul::Operations operations;
  operations.reserve(credential_ids.size());
  for (const std::string& id : credential_ids)
    operations.push_back(
        Op(coord::consul::Verb::kDelete, coord::consul::Token{coord::consul::TokenIdOfCredential(id)}));
  Write(space, operations, origin, done);
}

void CredentialTokens::Write(const std::string& space, const coord::consul::Operations& operations,
                             const coord::Origin& origin, const spaces::Done& done) const {
  const coord::Space* row = context_.table().FindByName(space);
  if (row == nullptr && space != coord::kDefaultSpace) {
    done(Status::NotFound("quorate: there is no space " + space));
    return;
  }

  const std::shared_ptr<coord::Backend> backend = hooks_.backend_of(row == nullptr ? coord::kSystemGroup : row->group);
  coord::Command command{.envelope = {}, .body = coord::consul::EncodeOperations(operations)};
  command.envelope.origin = origin;
  // The callback keeps the backend of a space alive.
  backend->Propose({}, std::move(command), [backend, done](const Result<coord::CommandOutcome>& outcome) {
    if (const Status status = outcome.ok() ? outcome->status : outcome.status(); !status.ok()) {
      done(status);
      return;
    }
    const auto failures = coord::consul::DecodeOutcome(std::get<coord::ConsulChanged>(outcome->body)).failures;
    done(failures.empty() ? Status::Ok() : Status::Internal(failures.front().message));
  });
}

}  // namespace quorate::server
