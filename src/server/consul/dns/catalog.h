// CatalogDirectory: this member's copy of the catalogue as DNS sees it, with the rights of one token.
//
// Owned by DnsPort. Thread rule: the group's executor thread. It asks no other member: names are resolved without a
// leader too, as of what was executed here.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "coord/consul/feed.h"
#include "frontend/consul/rights.h"
#include "frontend/dns/directory.h"

namespace quorate::server::consul {

class CatalogDirectory final : public frontend::dns::Directory {
 public:
  struct View {
    std::string datacenter, own_node;
    std::string token;  // empty: the default one
    bool only_passing = false;
    std::function<bool()> complete;  // whether this member has caught up since it started
  };

  CatalogDirectory(const coord::consul::Feed& feed, frontend::consul::Authority& authority, View view);

  std::uint64_t version() override;
  bool complete() const override { return view_.complete(); }
  std::string datacenter() const override { return view_.datacenter; }
  std::optional<frontend::dns::Host> FindHost(std::string_view name) override;
  std::vector<frontend::dns::Instance> FindService(std::string_view name, std::string_view tag) override;
  std::optional<frontend::dns::Selection> RunQuery(std::string_view name_or_id) override;
  std::optional<frontend::dns::AddressOwner> FindOwner(const net::IpAddress& address) override;

 private:
  using Rights = std::shared_ptr<const frontend::consul::Rights>;
  // All that answers depend on.
  struct Basis {
    coord::consul::Index index = 0;
    Rights rights;
    bool complete = false;
    friend bool operator==(const Basis&, const Basis&) = default;
  };

  const coord::consul::Store& store() const;
  Rights RightsOf(const std::string& token) const;

  const coord::consul::Feed& feed_;
  frontend::consul::Authority& authority_;
  const View view_;
  const Rights no_rights_;
  Basis basis_;
  std::uint64_t version_ = 0;
  std::optional<std::map<net::IpAddress, frontend::dns::AddressOwner>> owners_;  // once somebody has asked
};

}  // namespace quorate::server::consul
