#include "server/routing/space_endpoints.h"

#include <algorithm>
#include <functional>
#include <set>

#include "monitor/metrics/exposition.h"
#include "node/config/exposure.h"
#include "node/membership/join.h"
#include "server/routing/space_ports.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kTicksPerSecond = 10;

class SpaceEndpointsImpl final : public SpaceEndpoints, private spaces::ReplicaSetObserver {
 public:
  explicit SpaceEndpointsImpl(Dependencies deps) : deps_(std::move(deps)) {
    deps_.manager.replicas().AddObserver(this);
    deps_.backends.SetViewListener([this](GroupId group) { services_.OnRouteChanged(group); });
    deps_.backends.SetAddressResolver([this](const coord::Space& space, const coord::MemberInfo& node) {
      return advertised_urls_.UrlsOf(space.name, NodeIdOf(node.id));
    });
  }
  ~SpaceEndpointsImpl() override {
    deps_.manager.replicas().RemoveObserver(this);
    deps_.backends.SetViewListener(nullptr);
    deps_.backends.SetAddressResolver(nullptr);
  }

  SpaceRegistry& registry() override { return registry_; }
  ConnectionRelay& relay() override { return relay_; }
  SpaceServices& services() override { return services_; }
  std::vector<SpaceAddress> open_addresses() const override { return ports_.open_addresses(); }

  std::vector<std::string> ConsulUrlsOf(const std::string& space) const override {
    std::set<std::string> urls;
    for (const coord::MemberInfo& member : context_.system_group.backend().members())
      urls.insert_range(advertised_urls_.ConsulUrlsOf(space, NodeIdOf(member.id)));
    return {urls.begin(), urls.end()};
  }

  Status Open() override {
    RETURN_IF_ERROR(ports_.OpenConfiguredPorts());
    opened_ = true;
    OnTableChanged();
    return Status::Ok();
  }

  void Tick() override {
    relay_.Poll();
    services_.leader_relay().Tick();
    if (ports_.TakeOpened()) OnPortsChanged();
    if (++ticks_ % kTicksPerSecond != 0) return;
    registry_.Sweep();
    services_.Sweep();
    ports_.RetryFailedPorts();
    StartConsulServices();
  }

  std::vector<std::string> Problems() const override {
    return ports_.Problems(std::bind_front(&SpaceEndpointsImpl::IsOpenAtNodeOnThisHost, this));
  }

  std::string Metrics() const override {
    const Accounts accounts = deps_.backends.accounts();
    Exposition out;
    out.Gauge("quorate_spaces_in_use", "Spaces that have had a client at this node in the last seconds.",
              registry_.size());
    out.Gauge("quorate_spaces_watches", "Watches and lock waits that clients of spaces have open at this node.",
              accounts.at("watches and waits in spaces"));
    out.Gauge("quorate_spaces_ports_failing", "Ports of spaces that this node cannot open.", Problems().size());
    AddOffloadMetrics(&out);
    return out.Take();
  }

 private:
  // Of several nodes on one host, as those of `quorate local`, only one can open a port. That is no fault, because
  // every node serves every space. The others keep trying, so they take the port over when that node stops.
  bool IsOpenAtNodeOnThisHost(const SpaceAddress& port) const {
    return std::ranges::any_of(AddressesOf(context_.system_group.backend().members()), [&](const Member& member) {
      const bool is_neighbour = member.id != deps_.config.self && member.peer.host == deps_.config.advertise_peer.host;
      return is_neighbour && context_.IsReachable(member.id) && advertised_urls_.IsOpenAt(NodeIdOf(member.id), port);
    });
  }

  void AddOffloadMetrics(Exposition* out) const {
    const spaces::OffloadCounts counts = deps_.backends.offload_counts();
    if (counts.spaces_per_reactor.empty()) return;
    out->Counter("quorate_spaces_loans_total", "Times that a space was moved to a worker thread.", counts.offloads);
    out->Head("quorate_spaces_lent", "Busy spaces that run on this worker thread instead of the main thread.", "gauge");
    for (std::size_t i = 0; i < counts.spaces_per_reactor.size(); ++i) {
      out->Sample("quorate_spaces_lent", "reactor=\"edge-" + std::to_string(i + 1) + "\"",
                  static_cast<double>(counts.spaces_per_reactor[i]));
    }
  }

  void OnTableChanged() override {
    *deps_.default_protection = ProtectionOfDefault(deps_.config, context_.table());
    deps_.cas.Update(context_.table());
    registry_.Sweep();
    deps_.traffic.RemoveDeletedSpaces([this](GroupId group) {
      const coord::Space* row = context_.table().Find(group);
      return row != nullptr && row->phase <= coord::Space::Phase::kServing;
    });
    if (opened_) ports_.Reconcile(context_.table());
    OnPortsChanged();
  }

  void OnPortsChanged() {
    const std::vector<SpaceAddress> open = ports_.open_addresses();
    if (advertised_urls_.UpdateLocal(open)) relay_.ReannounceUrls();
    relay_.Poll();
    consul_spaces_.clear();
    for (const SpaceAddress& address : open) {
      const coord::Space* row = context_.table().FindByName(address.space);
      if (row != nullptr && address.protocol >= coord::SpacePort::Wire::kConsul) consul_spaces_.push_back(row->group);
    }
  }

  // A Consul service registers its node in the catalog and runs health checks, so it must run even without clients.
  void StartConsulServices() {
    for (const GroupId group : consul_spaces_) services_.GetOrStartConsul(group);
  }

  const Dependencies deps_;
  spaces::SpaceContext& context_ = deps_.manager.context();
  SpaceMetricsPage metrics_page_{deps_.manager, deps_.backends, deps_.traffic, deps_.config};
  SpaceRegistry registry_{context_, deps_.backends, deps_.traffic, metrics_page_, deps_.config};
  AdvertisedUrls advertised_urls_{deps_.config};
  SpaceServices services_{deps_.config,  deps_.manager, deps_.backends,
                          deps_.reactor, deps_.traffic, deps_.listener.limits().max_connections};
  ConnectionRelay relay_{
      {context_, deps_.backends, deps_.reactor, registry_, services_, advertised_urls_, deps_.config.require_auth}};
  SpacePorts ports_{deps_.config, deps_.reactor, context_.node.executor, deps_.listener, deps_.tls, deps_.cas, relay_};
  std::vector<GroupId> consul_spaces_;
  std::uint64_t ticks_ = 0;
  bool opened_ = false;
};

}  // namespace

std::unique_ptr<SpaceEndpoints> SpaceEndpoints::Make(const Dependencies& deps) {
  return std::make_unique<SpaceEndpointsImpl>(deps);
}

}  // namespace quorate::server
