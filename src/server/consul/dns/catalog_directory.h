// CatalogDirectory: this member's copy of the catalogue as DNS sees it, with the rights of one token.
//
// Owned by DnsPort. Thread rule: the group's executor thread. It asks no other member: names are resolved without a
// leader too, as of what was executed here.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "coord/consul/change_feed.h"
#include "frontend/consul/rights.h"
#include "frontend/dns/directory.h"

namespace quorate::server::consul {

class CatalogDirectory final : public frontend::dns::Directory {
 public:
  struct Options {
    std::string datacenter, own_node;
    std::string token;  // empty: the default one
    bool only_passing = false;
    std::function<bool()> caught_up;  // whether this member has caught up since it started
  };

  CatalogDirectory(const coord::consul::ChangeFeed& feed, frontend::consul::AclResolver& authority, Options options);

  std::uint64_t version() override;
  bool caught_up() const override { return options_.caught_up(); }
  std::string datacenter() const override { return options_.datacenter; }
  std::optional<frontend::dns::Host> FindHost(std::string_view name) override;
  std::vector<frontend::dns::Instance> FindService(std::string_view name, std::string_view tag) override;
  std::optional<frontend::dns::QueryResult> RunQuery(std::string_view name_or_id) override;
  std::optional<frontend::dns::AddressOwner> FindOwner(const net::IpAddress& address) override;

 private:
  using Rights = std::shared_ptr<const frontend::consul::Rights>;
  // All that answers depend on.
  struct Inputs {
    coord::consul::Index index = 0;
    Rights rights;
    bool caught_up = false;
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
  std::optional<std::map<net::IpAddress, frontend::dns::AddressOwner>> owners_;  // once somebody has asked
};

}  // namespace quorate::server::consul
