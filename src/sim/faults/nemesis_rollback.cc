// Faults of a whole data directory: it is reverted like a virtual machine, lost, or copied. A process that starts on
// such a directory may lack votes, promises and acknowledgements, so its peers must reject it.
#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "sim/core/history.h"
#include "sim/faults/nemesis.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kImageAgeMaxNs = 12 * kSecond;
constexpr std::uint64_t kRollbackTimeoutNs = 20 * kSecond;
constexpr std::uint64_t kPollMaxNs = 400 * kMillisecond;

}  // namespace

void Nemesis::SetBack() {
  Member* victim = Victim();
  if (victim == nullptr || victim->standing() != Standing::kMember) return Count(false);
  auto image = std::make_shared<const Member::Image>(victim->TakeImage());
  After(random_.Below(kImageAgeMaxNs), [this, victim, image = std::move(image)] {
    DamageWhenKnown(*victim, image->position, cluster_.scheduler().now() + kRollbackTimeoutNs,
                    [victim, image] { victim->SetBack(*image); });
  });
}

void Nemesis::LoseDisk() {
  Member* victim = Victim();
  if (victim == nullptr || victim->standing() != Standing::kMember) return Count(false);
  DamageWhenKnown(*victim, 0, cluster_.scheduler().now() + kRollbackTimeoutNs, [victim] { victim->LoseDisk(); });
}

// Waits until every other member has persisted a log position of the victim beyond `position`. The loss is then
// detectable whichever of them crashes.
void Nemesis::DamageWhenKnown(Member& victim, std::uint64_t position, std::uint64_t until_ns,
                              std::function<void()> damage) {
  if (stopped_ || cluster_.scheduler().now() > until_ns || victim.standing() != Standing::kMember) return;
  const bool known = std::ranges::all_of(Present(), [&](const Member* member) {
    const env::KnownPeers& lives = member->directory().lives;
    return member == &victim || (lives.contains(victim.id()) && lives.at(victim.id()).position > position);
  });
  if (known && Whole()) {
    cluster_.Crash(victim, Exit::kProcess, DrawSurvival());
    damage();
    return;
  }
  After(random_.Below(kPollMaxNs), [this, &victim, position, until_ns, damage = std::move(damage)] {
    DamageWhenKnown(victim, position, until_ns, damage);
  });
}

// A second process starts on a copy of a member's directory, and calls the peers. Those that can still ask the member
// itself must refuse the copy, and must go on admitting the member.
void Nemesis::CopyDirectory() {
  Member* victim = Victim();
  if (victim == nullptr || victim->set_back()) return Count(false);
  const std::uint64_t age_ns = random_.Chance(500) ? 0 : random_.Below(kImageAgeMaxNs);
  After(age_ns, [this, victim, hello = victim->HelloOfCopy()] {
    Network& network = cluster_.network();
    for (const Member* peer : Present()) {
      const bool reaches_member = peer != victim && peer->running() && network.Dials(peer->id(), victim->id()) &&
                                  network.Hears(peer->id(), victim->id()) && network.Hears(victim->id(), peer->id());
      if (reaches_member && !network.Call(peer->id(), hello))
        cluster_.monitor().Report("set-back", Numbered("a copy takes the place of member ", victim->id().value));
    }
  });
}

}  // namespace quorate::sim
