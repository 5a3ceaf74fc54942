// CatalogDirectory answers DNS lookups from the local replica of the catalogue, with the permissions of one ACL token.
// It never contacts another member, so names resolve even without a leader, but answers may be stale. It must run on
// the thread that owns the store.
#pragma once

#include <memory>
#include <string>

#include "coord/consul/change_feed.h"
#include "frontend/consul/rights.h"
#include "frontend/dns/directory.h"
#include "host/group_backend.h"

namespace quorate::server::consul {

class CatalogDirectory final : public frontend::dns::Directory {
 public:
  struct Options {
    std::string datacenter, own_node;
    std::string token;  // Empty selects the default token.
    bool only_passing = false;
    const host::GroupBackend& replica;
    bool is_public = false;  // Without a token, all services and nodes are visible.
  };

  CatalogDirectory(const coord::consul::ChangeFeed& feed, frontend::consul::AclResolver& authority, Options options);

  std::uint64_t generation() override;  // Also refreshes the token's permissions.
  std::uint64_t VersionOf(const frontend::dns::Subject& subject) const override;
  bool caught_up() const override { return options_.replica.caught_up_once(); }
  bool may_answer() const override { return coord::RulesOf(options_.replica.serving_state()).stale_reads; }
  std::string datacenter() const override { return options_.datacenter; }
  std::optional<frontend::dns::Host> FindHost(std::string_view name) override;
  std::vector<frontend::dns::Instance> FindService(const frontend::dns::ServiceSelector& selector) override;
  std::optional<frontend::dns::QueryResult> RunQuery(std::string_view name_or_id) override;
  std::optional<frontend::dns::AddressOwner> FindOwner(const net::IpAddress& address) override;

 private:
  using Rights = std::shared_ptr<const frontend::consul::Rights>;
  // Everything that the answers depend on, apart from their subjects.
  struct Inputs {
    Rights rights;
    bool caught_up = false;
    bool may_answer = false;
    friend bool operator==(const Inputs&, const Inputs&) = default;
  };

  const coord::consul::Store& store() const;
  Rights RightsOf(const std::string& token) const;

  const coord::consul::ChangeFeed& feed_;
  frontend::consul::AclResolver& authority_;
  const Options options_;
  const Rights no_rights_;
  Inputs inputs_;
  std::uint64_t generation_ = 0;
};

}  // namespace quorate::server::consul
