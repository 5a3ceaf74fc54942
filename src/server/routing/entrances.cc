#include "server/routing/entrances.h"

#include "monitor/metrics/exposition.h"
#include "server/routing/ports.h"

namespace quorate::server::spaces {
namespace {

constexpr std::uint64_t kChoresOfASecond = 10;

class WiredEntrances final : public Entrances, private fleet::ReplicaSetObserver {
 public:
  explicit WiredEntrances(Parts parts) : parts_(std::move(parts)) {
    parts_.manager.replicas().Observe(this);
    parts_.backends.OnViews([this](GroupId group) { residents_.Review(group); });
    parts_.backends.NameAddressesBy([this](const coord::Space& space, const coord::MemberInfo& node) {
      return signs_.UrlsOf(space.name, node.id);
    });
  }
  ~WiredEntrances() override {
    parts_.manager.replicas().StopObserving(this);
    parts_.backends.OnViews(nullptr);
    parts_.backends.NameAddressesBy(nullptr);
  }

  Lobby& lobby() override { return lobby_; }

  Status Open() override {
    RETURN_IF_ERROR(ports_.OpenThoseOfFlags());
    OnTableChanged();
    return Status::Ok();
  }

  void Tick() override {
    relay_.Look();
    if (++ticks_ % kChoresOfASecond != 0) return;
    lobby_.Look();
    residents_.Look();
    if (ports_.TryAgain()) OnPortsChanged();
    WakeConsuls();
  }

  std::vector<std::string> Troubles() const override { return ports_.Troubles(); }

  std::string Metrics() const override {
    const Accounts held = parts_.backends.accounts();
    Exposition out;
    out.Gauge("quorate_spaces_in_use", "Spaces that have had a client at this node in the last seconds.",
              lobby_.size());
    out.Gauge("quorate_spaces_watches", "Watches and waits for locks of these clients.",
              held.at("watches and waits in spaces"));
    out.Gauge("quorate_spaces_ports_failing", "Ports of spaces that this node cannot open.", ports_.Troubles().size());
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
    lobby_.Look();
    ports_.Follow(site_.table());
    OnPortsChanged();
  }

  void OnPortsChanged() {
    const std::vector<SpaceAddress> open = ports_.open();
    if (signs_.Show(open)) relay_.ShowSignsAnew();
    relay_.Look();
    consuls_.clear();
    for (const SpaceAddress& to : open) {
      const coord::Space* row = site_.table().Named(to.space);
      if (row != nullptr && to.wire >= coord::SpacePort::Wire::kConsul) consuls_.push_back(row->group);
    }
  }

  // They enter their nodes into the catalogue and run its checks, whether a client comes here or not.
  void WakeConsuls() {
    for (const GroupId group : consuls_) residents_.Consul(group);
  }

  const Parts parts_;
  fleet::Site& site_ = parts_.manager.site();
  Lobby lobby_{site_, parts_.backends, parts_.config.space_domains};
  Signs signs_{parts_.config};
  Residents residents_{parts_.config, parts_.manager, parts_.backends, parts_.reactor,
                       parts_.listener.limits().max_connections};
  Relay relay_{{site_, parts_.backends, parts_.reactor, lobby_, residents_, signs_}};
  Ports ports_{parts_.config, parts_.reactor, parts_.listener, parts_.tls, relay_};
  std::vector<GroupId> consuls_;
  std::uint64_t ticks_ = 0;
};

}  // namespace

std::unique_ptr<Entrances> Entrances::Make(const Parts& parts) {
  return std::make_unique<WiredEntrances>(parts);
}

}  // namespace quorate::server::spaces
