#include "server/routing/entrances.h"

#include "monitor/metrics/exposition.h"
#include "server/routing/ports.h"

namespace quorate::server::spaces {
namespace {

constexpr std::uint64_t kTicksPerSecond = 10;

class SpaceEndpointsImpl final : public SpaceEndpoints, private fleet::ReplicaSetObserver {
 public:
  explicit SpaceEndpointsImpl(Parts parts) : parts_(std::move(parts)) {
    parts_.manager.replicas().Observe(this);
    parts_.backends.OnViews([this](GroupId group) { services_.Review(group); });
    parts_.backends.NameAddressesBy([this](const coord::Space& space, const coord::MemberInfo& node) {
      return advertised_urls_.UrlsOf(space.name, node.id);
    });
  }
  ~SpaceEndpointsImpl() override {
    parts_.manager.replicas().StopObserving(this);
    parts_.backends.OnViews(nullptr);
    parts_.backends.NameAddressesBy(nullptr);
  }

  SpaceRegistry& registry() override { return registry_; }

  Status Open() override {
    RETURN_IF_ERROR(ports_.OpenThoseOfFlags());
    OnTableChanged();
    return Status::Ok();
  }

  void Tick() override {
    relay_.Poll();
    if (++ticks_ % kTicksPerSecond != 0) return;
    registry_.Sweep();
    services_.Sweep();
    if (ports_.TryAgain()) OnPortsChanged();
    WakeConsuls();
  }

  std::vector<std::string> Problems() const override { return ports_.Problems(); }

  std::string Metrics() const override {
    const Accounts accounts = parts_.backends.accounts();
    Exposition out;
    out.Gauge("quorate_spaces_in_use", "Spaces that have had a client at this node in the last seconds.",
              registry_.size());
    out.Gauge("quorate_spaces_watches", "Watches and waits for locks of these clients.",
              accounts.at("watches and waits in spaces"));
    out.Gauge("quorate_spaces_ports_failing", "Ports of spaces that this node cannot open.", ports_.Problems().size());
    AddOffloadMetrics(&out);
    return out.Take();
  }

 private:
  void AddOffloadMetrics(Exposition* out) const {
    const fleet::OffloadCounts counts = parts_.backends.offload_counts();
    if (counts.on_reactors.empty()) return;
    out->Counter("quorate_spaces_loans_total", "Times that a space was lent to a reactor.", counts.offloads);
    out->Head("quorate_spaces_lent", "Busy spaces that run on this reactor, and not on the home thread.", "gauge");
    for (std::size_t i = 0; i < counts.on_reactors.size(); ++i) {
      out->Sample("quorate_spaces_lent", "reactor=\"edge-" + std::to_string(i + 1) + "\"",
                  static_cast<double>(counts.on_reactors[i]));
    }
  }

  void OnTableChanged() override {
    registry_.Sweep();
    ports_.Reconcile(context_.table());
    OnPortsChanged();
  }

  void OnPortsChanged() {
    const std::vector<SpaceAddress> open = ports_.open();
    if (advertised_urls_.UpdateLocal(open)) relay_.ReannounceUrls();
    relay_.Poll();
    consuls_.clear();
    for (const SpaceAddress& to : open) {
      const coord::Space* row = context_.table().Named(to.space);
      if (row != nullptr && to.wire >= coord::SpacePort::Wire::kConsul) consuls_.push_back(row->group);
    }
  }

  // They enter their nodes into the catalogue and run its checks, whether a client comes here or not.
  void WakeConsuls() {
    for (const GroupId group : consuls_) services_.Consul(group);
  }

  const Parts parts_;
  fleet::SpaceContext& context_ = parts_.manager.context();
  SpaceRegistry registry_{context_, parts_.backends, parts_.config.space_domains};
  AdvertisedUrls advertised_urls_{parts_.config};
  SpaceServices services_{parts_.config, parts_.manager, parts_.backends, parts_.reactor,
                       parts_.listener.limits().max_connections};
  Relay relay_{{context_, parts_.backends, parts_.reactor, registry_, services_, advertised_urls_}};
  Ports ports_{parts_.config, parts_.reactor, parts_.listener, parts_.tls, relay_};
  std::vector<GroupId> consuls_;
  std::uint64_t ticks_ = 0;
};

}  // namespace

std::unique_ptr<SpaceEndpoints> SpaceEndpoints::Make(const Parts& parts) {
  return std::make_unique<SpaceEndpointsImpl>(parts);
}

}  // namespace quorate::server::spaces
