#include "server/consul/dns/catalog_directory.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "coord/consul/indexes.h"
#include "frontend/consul/routes/prepared_query.h"

namespace quorate::server::consul {
namespace {

namespace dns = frontend::dns;
using frontend::consul::Resource;

coord::consul::CheckMatcher StatusMatcher(const char* status) {
  return coord::consul::CheckMatcher([status](const coord::consul::Check* check) { return check->status == status; });
}

// A node's address is copied for each of its instances, so it is truncated. No valid name or IP address is this long.
constexpr std::size_t kHostAddressBytesMax = 512;

dns::Host ToDns(const coord::consul::Node& node, bool with_meta = true) {
  dns::Host host{node.name, node.address.substr(0, kHostAddressBytesMax)};
  if (!with_meta) return host;
  for (const auto& [key, value] : node.meta) host.meta.emplace(key, value);
  return host;
}

// `instances` are ordered by node.
std::vector<dns::Instance> ToDns(const std::vector<coord::consul::Instance>& instances,
                                 const frontend::consul::Rights& rights) {
  coord::consul::CheckMatcher warning = StatusMatcher(coord::consul::kWarning);
  const coord::consul::Node* previous = nullptr;
  std::vector<dns::Instance> found;
  for (const coord::consul::Instance& instance : instances) {
    if (!rights.CanSee(instance)) continue;
    const coord::consul::Service& service = *instance.service;
    const bool first_of_node = std::exchange(previous, instance.node) != instance.node;
    const std::int64_t weight = warning.Matches(instance) ? service.weight_warning : service.weight_passing;
    found.push_back({ToDns(*instance.node, first_of_node), service.address, static_cast<std::uint16_t>(service.port),
                     static_cast<std::uint16_t>(weight)});
  }
  return found;
}

}  // namespace

CatalogDirectory::CatalogDirectory(const coord::consul::ChangeFeed& feed, frontend::consul::AclResolver& authority,
                                   Options options)
    : feed_(feed),
      authority_(authority),
      options_(std::move(options)),
      no_rights_(std::make_shared<frontend::consul::Rights>(false)) {}

const coord::consul::Store& CatalogDirectory::store() const {
  return feed_.store();
}

CatalogDirectory::Rights CatalogDirectory::RightsOf(const std::string& token) const {
  const Result<Rights> rights = authority_.RightsOf(store(), token);
  return rights.ok() ? *rights : no_rights_;
}

std::uint64_t CatalogDirectory::version() {
  Inputs inputs{IndexOfCatalog(store()), RightsOf(options_.token), caught_up(), may_answer()};
  if (inputs == inputs_) return version_;
  inputs_ = std::move(inputs);
  owners_.reset();
  return version_ = std::max(version_ + 1, inputs_.index);
}

std::optional<dns::Host> CatalogDirectory::FindHost(std::string_view name) {
  const auto* node = store().Find<coord::consul::Node>(name);
  // `name` may also be a node id.
  if (node == nullptr) node = store().Lookup<coord::consul::Node>(coord::consul::By::kName, name).first();
  if (node == nullptr || !inputs_.rights->CanRead(Resource::kNode, node->name)) return std::nullopt;
  return ToDns(*node);
}

std::vector<dns::Instance> CatalogDirectory::FindService(std::string_view name, std::string_view tag) {
  if (!inputs_.rights->CanSeeAnyInstance()) return {};
  coord::consul::CheckMatcher critical = StatusMatcher(coord::consul::kCritical);
  coord::consul::CheckMatcher warning = StatusMatcher(coord::consul::kWarning);
  coord::consul::TagMatcher tags;
  if (!tag.empty()) tags.Require(tag);
  std::vector<coord::consul::Instance> instances = InstancesOf(store(), name);
  std::erase_if(instances, [&](const coord::consul::Instance& instance) {
    return critical.Matches(instance) || (options_.only_passing && warning.Matches(instance)) ||
           !tags.Matches(*instance.service);
  });
  return ToDns(instances, *inputs_.rights);
}

std::optional<dns::QueryResult> CatalogDirectory::RunQuery(std::string_view name_or_id) {
  const Result<coord::consul::PreparedQuery> query = frontend::consul::ResolveQuery(store(), name_or_id);
  if (!query.ok()) return std::nullopt;
  dns::QueryResult selection{query->service, {}};
  selection.near = query->near == "_agent" ? options_.own_node : query->near;
  if (const Result<std::uint64_t> ttl_ns = ParseDuration(query->dns_ttl); ttl_ns.ok()) {
    selection.ttl = std::min<std::uint64_t>(*ttl_ns / kSecond, INT32_MAX);
  }
  const Rights rights = query->token.empty() ? inputs_.rights : RightsOf(query->token);
  if (rights->CanSeeAnyInstance()) selection.instances = ToDns(frontend::consul::RunQuery(store(), *query), *rights);
  return selection;
}

std::optional<dns::AddressOwner> CatalogDirectory::FindOwner(const net::IpAddress& address) {
  const auto add = [this](const auto& record, Resource resource) {
    const auto record_address = net::IpAddress::Parse(record.address);
    if (!record_address || !inputs_.rights->CanRead(resource, record.name)) return;
    owners_->try_emplace(*record_address, dns::AddressOwner{record.name, resource == Resource::kService});
  };
  if (!owners_) {
    owners_.emplace();
    for (const auto& node : store().All<coord::consul::Node>()) add(node, Resource::kNode);
    for (const auto& service : store().All<coord::consul::Service>()) {
      if (inputs_.rights->CanRead(Resource::kNode, service.node)) add(service, Resource::kService);
    }
  }
  const auto found = owners_->find(address);
  return found == owners_->end() ? std::nullopt : std::optional(found->second);
}

}  // namespace quorate::server::consul
