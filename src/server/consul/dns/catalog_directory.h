// CatalogDirectory answers DNS lookups from the local replica of the catalogue, with the permissions of one ACL token.
// It never contacts another member, so names resolve even without a leader, but answers may be stale. It must run on
// the thread that owns the store.
#pragma once

#include <map>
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
  };

  CatalogDirectory(const coord::consul::ChangeFeed& feed, frontend::consul::AclResolver& authority, Options options);

  // Returns a number that grows whenever the answers may have changed. Call this before a lookup, because it also
  // refreshes the token's permissions.
  std::uint64_t version() override;
  bool caught_up() const override { return options_.replica.caught_up_once(); }
  bool may_answer() const override { return coord::RulesOf(options_.replica.serving_state()).stale_reads; }
  std::string datacenter() const override { return options_.datacenter; }
  std::optional<frontend::dns::Host> FindHost(std::string_view name) override;
  std::vector<frontend::dns::Instance> FindService(std::string_view name, std::string_view tag) override;
  std::optional<frontend::dns::QueryResult> RunQuery(std::string_view name_or_id) override;
  std::optional<frontend::dns::AddressOwner> FindOwner(const net::IpAddress& address) override;

 private:
  using Rights = std::shared_ptr<const frontend::consul::Rights>;
  // Everything that the answers depend on.
  struct Inputs {
    coord::consul::Index index = 0;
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
  std::uint64_t version_ = 0;
  std::optional<std::map<net::IpAddress, frontend::dns::AddressOwner>> owners_;  // Built by the first reverse lookup.
};

}  // namespace quorate::server::consul
