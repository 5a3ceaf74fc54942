#include "server/spaces/overview.h"

#include <algorithm>
#include <functional>

#include "fleet/fleet.h"
#include "server/metrics/exposition.h"
#include "server/spaces/messages.h"

namespace quorate::server::spaces {
namespace {

constexpr std::size_t kSpacesByName = 20;
constexpr std::uint64_t kCensusEveryNs = 2'000'000'000;

struct Measured {
  const char* name;
  const char* help;
  std::uint64_t (*of)(const fleet::Copy&);
};
constexpr Measured kOfEachSpace[] = {
    {"quorate_space_load", "writes and linearizable reads a second",
     [](const fleet::Copy& copy) { return copy.load(); }},
    {"quorate_space_size_bytes", "of keys and their history",
     [](const fleet::Copy& copy) { return copy.host().machine().size_bytes(); }},
    {"quorate_space_is_leader", "1 where its copy leads",
     [](const fleet::Copy& copy) -> std::uint64_t { return copy.leads() ? 1 : 0; }},
    {"quorate_space_copies", "1 where it has one", [](const fleet::Copy&) -> std::uint64_t { return 1; }},
};

}  // namespace

std::string Overview::Metrics(bool by_name) const {
  const coord::SpaceTable& table = fleet_.site().table();
  std::vector<const fleet::Copy*> copies;
  for (const auto& [group, copy] : fleet_.copies().all()) copies.push_back(copy.get());
  const auto count = [&](bool (*is)(const fleet::Copy*)) {
    return static_cast<double>(std::ranges::count_if(copies, is));
  };
  const fleet::Nodes nodes = fleet_.keeper().nodes();
  double moving = 0, without_majority = 0, behind = 0, depending = 0;
  for (const auto& [group, space] : table.all()) {
    if (space.phase != coord::Space::Phase::kServing) continue;
    moving += space.moving() ? 1 : 0;
    const bool has_majority = fleet::MajorityIsHeard(space.voters, nodes);
    without_majority += has_majority ? 0 : 1;
    if (!has_majority || !coord::CopyOn(fleet_.site().self, space.wanted)) continue;
    const fleet::Copy* own = fleet_.copies().Find(group);
    behind += own != nullptr && own->serves() && own->host().present().now() ? 0 : 1;
    depending += space.voters.size() < 3 ? 1 : 0;
  }
  Exposition out;
  out.Gauge("quorate_spaces", "of the fleet, without default", static_cast<double>(table.all().size()));
  out.Gauge("quorate_spaces_moving", "whose copies are on their way", moving);
  out.Gauge("quorate_spaces_without_majority", "of whose copies this node hears too few", without_majority);
  out.Gauge("quorate_spaces_asleep", "of this node's copies",
            count([](auto* copy) { return copy->host().backend().asleep(); }));
  out.Gauge("quorate_spaces_alarmed", "of this node's copies",
            count([](auto* copy) { return !copy->host().machine().alarms().empty(); }));
  out.Gauge("quorate_upgrade_spaces_behind", "whose copies here have yet to catch up", behind);
  out.Gauge("quorate_upgrade_spaces_depending", "that stand still while this node is away", depending);
  if (copies.empty()) return out.Take();

  std::ranges::stable_sort(copies, std::greater(),
                           [](auto* copy) { return std::pair(copy->load(), copy->host().machine().size_bytes()); });
  for (const Measured& measured : kOfEachSpace) {
    std::map<std::string, std::uint64_t> sums;
    for (std::size_t i = 0; i < copies.size(); ++i) {
      sums[by_name && i < kSpacesByName ? copies[i]->spec().name : "_others"] += measured.of(*copies[i]);
    }
    out.Head(measured.name, measured.help, "gauge");
    for (const auto& [name, sum] : sums) out.Sample(measured.name, "space=\"" + name + "\"", static_cast<double>(sum));
  }
  return out.Take();
}

const health::Findings& Overview::Findings() {
  const fleet::Site& site = fleet_.site();
  if (site.now_ns() < asked_ns_ + kCensusEveryNs) return findings_;
  if (site.now_ns() > asked_ns_ + 2 * kCensusEveryNs) findings_.clear();  // of a former visit
  asked_ns_ = site.now_ns();
  fleet_.census().Take({}, [this, &site](const fleet::Reports& reports) {
    findings_ =
        CheckSpaces(ListOf(site.table(), fleet_.keeper().nodes(), reports), site.node.clock.WallNs() / 1'000'000);
  });
  return findings_;
}

}  // namespace quorate::server::spaces
