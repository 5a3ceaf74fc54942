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

// `tagged` is sorted by `tag`.
template <class Tagged>
dns::LanAddresses LanAddressesOf(const std::vector<Tagged>& tagged, std::string Tagged::*tag,
                                 std::string Tagged::*address) {
  const auto find = [&](std::string_view wanted) {
    const auto found = std::ranges::lower_bound(tagged, wanted, {}, tag);
    const bool exists = found != tagged.end() && (*found).*tag == wanted;
    return exists ? ((*found).*address).substr(0, kHostAddressBytesMax) : "";
  };
  return {.ipv4 = find("lan_ipv4"), .ipv6 = find("lan_ipv6")};
}

dns::Host ToDns(const coord::consul::Node& node, bool with_meta = true) {
  using coord::consul::Pair;
  dns::Host host{.name = node.name,
                 .address = node.address.substr(0, kHostAddressBytesMax),
                 .lan = LanAddressesOf(node.tagged_addresses, &Pair::name, &Pair::value)};
  if (!with_meta) return host;
  for (const auto& [key, value] : node.meta) host.meta.emplace(key, value);
  return host;
}

std::optional<std::int64_t> PortNamed(const coord::consul::Service& service, std::string_view lower_case_name) {
  if (lower_case_name.empty()) return service.port;
  for (const coord::consul::NamedPort& named : service.ports) {
    if (coord::consul::Lower(named.name) == lower_case_name) return named.port;
  }
  return std::nullopt;
}

// `instances` are ordered by node.
std::vector<dns::Instance> ToDns(const std::vector<coord::consul::Instance>& instances,
                                 const frontend::consul::Rights& rights, std::string_view port_name = {}) {
  using coord::consul::TaggedAddress;
  coord::consul::CheckMatcher warning = StatusMatcher(coord::consul::kWarning);
  coord::consul::CheckMatcher critical = StatusMatcher(coord::consul::kCritical);
  const coord::consul::Node* previous = nullptr;
  std::vector<dns::Instance> found;
  for (const coord::consul::Instance& instance : instances) {
    const coord::consul::Service& service = *instance.service;
    const std::optional<std::int64_t> port = PortNamed(service, port_name);
    if (!port || !rights.CanSee(instance)) continue;

    std::int64_t weight = warning.Matches(instance) ? service.weight_warning : service.weight_passing;
    if (critical.Matches(instance)) weight = 0;  // A prepared query may ignore the check.
    const bool first_of_node = std::exchange(previous, instance.node) != instance.node;
    found.push_back({.host = ToDns(*instance.node, first_of_node),
                     .address = service.address,
                     .port = static_cast<std::uint16_t>(*port),
                     .weight = static_cast<std::uint16_t>(weight),
                     .lan = LanAddressesOf(service.tagged_addresses, &TaggedAddress::tag, &TaggedAddress::address)});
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
  if (token.empty() && options_.is_public) return authority_.full_rights();
  const Result<Rights> rights = authority_.RightsOf(store(), token);
  return rights.ok() ? *rights : no_rights_;
}

std::uint64_t CatalogDirectory::generation() {
  Inputs inputs{RightsOf(options_.token), caught_up(), may_answer()};
  if (inputs == inputs_) return generation_;
  inputs_ = std::move(inputs);
  return ++generation_;
}

std::uint64_t CatalogDirectory::VersionOf(const dns::Subject& subject) const {
  using coord::consul::TopicKind;
  const auto index = [this](TopicKind kind, std::string_view name = {}) {
    return IndexOf(store(), TopicOf(kind, name));
  };
  switch (subject.kind) {
    case dns::Subject::Kind::kHosts:
      return index(TopicKind::kNodes);
    case dns::Subject::Kind::kAddresses:
      return std::max(index(TopicKind::kNodes), index(TopicKind::kServices));
    case dns::Subject::Kind::kInstances:
      return index(TopicKind::kService, subject.service);
    case dns::Subject::Kind::kQueries:  // A query may have a token of its own.
      return std::max(index(TopicKind::kQueries), index(TopicKind::kAcls));
  }
  std::unreachable();
}

std::optional<dns::Host> CatalogDirectory::FindHost(std::string_view name) {
  const auto* node = store().Find<coord::consul::Node>(name);
  // `name` may also be a node id.
  if (node == nullptr) node = store().Lookup<coord::consul::Node>(coord::consul::By::kName, name).first();
  if (node == nullptr || !inputs_.rights->CanRead(Resource::kNode, node->name)) return std::nullopt;
  return ToDns(*node);
}

std::vector<dns::Instance> CatalogDirectory::FindService(const dns::ServiceSelector& selector) {
  if (!inputs_.rights->CanSeeAnyInstance()) return {};
  coord::consul::CheckMatcher failing([this](const coord::consul::Check* check) {
    return options_.only_passing ? check->status != coord::consul::kPassing : check->status == coord::consul::kCritical;
  });
  coord::consul::TagMatcher tags;
  if (!selector.tag.empty()) tags.Require(selector.tag);
  std::vector<coord::consul::Instance> instances = InstancesOf(store(), selector.name);
  std::erase_if(instances, [&](const coord::consul::Instance& instance) {
    return failing.Matches(instance) || !tags.Matches(*instance.service);
  });
  return ToDns(instances, *inputs_.rights, selector.port_name);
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
  using coord::consul::By;
  const frontend::consul::Rights& rights = *inputs_.rights;
  for (const auto& node : store().Lookup<coord::consul::Node>(By::kAddress, address.bytes())) {
    if (rights.CanRead(Resource::kNode, node.name)) return dns::AddressOwner{.name = node.name};
  }

  if (!rights.CanSeeAnyInstance()) return std::nullopt;
  for (const auto& service : store().Lookup<coord::consul::Service>(By::kAddress, address.bytes())) {
    if (rights.CanRead(Resource::kNode, service.node) && rights.CanRead(Resource::kService, service.name))
      return dns::AddressOwner{.name = service.name, .is_service = true};
  }
  return std::nullopt;
}

}  // namespace quorate::server::consul
