#include "server/consul/dns/catalog.h"

#include <algorithm>
#include <utility>

#include "coord/consul/feed.h"
#include "coord/consul/indexes.h"
#include "frontend/consul/prepared.h"

namespace quorate::server::consul {
namespace {

namespace dns = frontend::dns;
using frontend::consul::Resource;

bool AnyCheckIs(const coord::consul::Instance& instance, const char* status) {
  return std::ranges::any_of(instance.checks, [status](const auto* check) { return check->status == status; });
}

dns::Host ForDns(const coord::consul::Node& node) {
  dns::Host host{node.name, node.address};
  for (const auto& [key, value] : node.meta) host.meta.emplace(key, value);
  return host;
}

dns::Instance ForDns(const coord::consul::Instance& instance) {
  const coord::consul::Service& service = *instance.service;
  const bool warns = AnyCheckIs(instance, coord::consul::kWarning);
  return {ForDns(*instance.node), service.address, static_cast<std::uint16_t>(service.port),
          static_cast<std::uint16_t>(warns ? service.weight_warning : service.weight_passing)};
}

}  // namespace

CatalogDirectory::CatalogDirectory(host::GroupHost& host, frontend::consul::Authority& authority, View view)
    : host_(host),
      authority_(authority),
      view_(std::move(view)),
      no_rights_(std::make_shared<frontend::consul::Rights>(false)) {}

const coord::consul::Store& CatalogDirectory::store() const {
  return host_.machine().consul().store();
}

CatalogDirectory::Rights CatalogDirectory::RightsOf(const std::string& token) const {
  const Result<Rights> rights = authority_.RightsOf(store(), token);
  return rights.ok() ? *rights : no_rights_;
}

std::uint64_t CatalogDirectory::version() {
  Basis basis{IndexOfCatalog(store()), RightsOf(view_.token), complete()};
  if (basis == basis_) return version_;
  basis_ = std::move(basis);
  owners_.reset();
  return version_ = std::max(version_ + 1, basis_.index);
}

std::optional<dns::Host> CatalogDirectory::FindHost(std::string_view name) {
  const auto* node = store().Find<coord::consul::Node>(name);
  if (node == nullptr) node = store().Linked<coord::consul::Node>(coord::consul::By::kName, name).first();  // by its id
  if (node == nullptr || !basis_.rights->Reads(Resource::kNode, node->name)) return std::nullopt;
  return ForDns(*node);
}

std::vector<dns::Instance> CatalogDirectory::FindService(std::string_view name, std::string_view tag) {
  std::vector<dns::Instance> found;
  for (const coord::consul::Instance& instance : InstancesOf(store(), name)) {
    if (AnyCheckIs(instance, coord::consul::kCritical)) continue;
    if (view_.only_passing && AnyCheckIs(instance, coord::consul::kWarning)) continue;
    if ((tag.empty() || HasTag(*instance.service, tag)) && basis_.rights->Sees(instance))
      found.push_back(ForDns(instance));
  }
  return found;
}

std::optional<dns::Selection> CatalogDirectory::RunQuery(std::string_view name_or_id) {
  const Result<coord::consul::PreparedQuery> query = frontend::consul::ResolveQuery(store(), name_or_id);
  if (!query.ok()) return std::nullopt;
  dns::Selection selection{query->service, {}};
  selection.near = query->near == "_agent" ? view_.own_node : query->near;
  if (const Result<std::uint64_t> ttl_ns = ParseDuration(query->dns_ttl); ttl_ns.ok()) {
    selection.ttl = std::min<std::uint64_t>(*ttl_ns / kNsPerSecond, INT32_MAX);
  }
  const Rights rights = query->token.empty() ? basis_.rights : RightsOf(query->token);
  for (const coord::consul::Instance& instance : frontend::consul::RunQuery(store(), *query)) {
    if (rights->Sees(instance)) selection.instances.push_back(ForDns(instance));
  }
  return selection;
}

std::optional<dns::AddressOwner> CatalogDirectory::FindOwner(const net::IpAddress& address) {
  const auto add = [this](const auto& record, Resource resource) {
    const auto owned = net::IpAddress::Parse(record.address);
    if (!owned || !basis_.rights->Reads(resource, record.name)) return;
    owners_->try_emplace(*owned, dns::AddressOwner{record.name, resource == Resource::kService});
  };
  if (!owners_) {
    owners_.emplace();
    for (const auto& node : store().All<coord::consul::Node>()) add(node, Resource::kNode);
    for (const auto& service : store().All<coord::consul::Service>()) {
      if (basis_.rights->Reads(Resource::kNode, service.node)) add(service, Resource::kService);
    }
  }
  const auto found = owners_->find(address);
  return found == owners_->end() ? std::nullopt : std::optional(found->second);
}

}  // namespace quorate::server::consul
