#include "server/services/overview.h"

#include <algorithm>
#include <functional>

#include "monitor/metrics/exposition.h"
#include "server/services/messages.h"
#include "spaces/manager/fleet.h"

namespace quorate::server::spaces {
namespace {

constexpr std::size_t kSpacesByName = 20;
constexpr std::uint64_t kCensusEveryNs = 2'000'000'000;

using Figures = fleet::Copy::Figures;

struct Measured {
  const char* name;
  const char* help;
  std::uint64_t (*of)(const Figures&);
};
constexpr Measured kOfEachSpace[] = {
    {"quorate_space_load", "writes and linearizable reads a second", [](const Figures& copy) { return copy.load; }},
    {"quorate_space_size_bytes", "of keys and their history", [](const Figures& copy) { return copy.size_bytes; }},
    {"quorate_space_is_leader", "1 where its copy leads",
     [](const Figures& copy) -> std::uint64_t { return copy.leads ? 1 : 0; }},
    {"quorate_space_copies", "1 where it has one", [](const Figures&) -> std::uint64_t { return 1; }},
};

bool HasCaughtUp(const fleet::Copy* copy) {
  const Figures figures = copy == nullptr ? Figures() : copy->figures();
  return figures.votes && figures.present;
}

}  // namespace

std::string Overview::Metrics(bool by_name) const {
  const coord::SpaceTable& table = fleet_.site().table();
  std::vector<Figures> copies;
  for (const auto& [group, copy] : fleet_.copies().all()) copies.push_back(copy->figures());
  const auto count = [&](bool fleet::CopyReport::*is) {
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
    behind += HasCaughtUp(fleet_.copies().Find(group)) ? 0 : 1;
    depending += space.voters.size() < 3 ? 1 : 0;
  }
  Exposition out;
  out.Gauge("quorate_spaces", "of the fleet, without default", static_cast<double>(table.all().size()));
  out.Gauge("quorate_spaces_moving", "whose copies are on their way", moving);
  out.Gauge("quorate_spaces_without_majority", "of whose copies this node hears too few", without_majority);
  out.Gauge("quorate_spaces_asleep", "of this node's copies", count(&Figures::asleep));
  out.Gauge("quorate_spaces_alarmed", "of this node's copies", count(&Figures::alarmed));
  out.Gauge("quorate_upgrade_spaces_behind", "whose copies here have yet to catch up", behind);
  out.Gauge("quorate_upgrade_spaces_depending", "that stand still while this node is away", depending);
  if (copies.empty()) return out.Take();

  std::ranges::stable_sort(copies, std::greater(),
                           [](const Figures& copy) { return std::pair(copy.load, copy.size_bytes); });
  for (const Measured& measured : kOfEachSpace) {
    std::map<std::string, std::uint64_t> sums;
    for (std::size_t i = 0; i < copies.size(); ++i) {
      const bool named = by_name && i < kSpacesByName;
      sums[named ? fleet_.copies().Find(copies[i].group)->spec().name : "_others"] += measured.of(copies[i]);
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
