// The rollback fault crashes a member and restores the disks it had some seconds earlier, like a virtual machine that
// is reverted to a snapshot. The member has lost votes, promises and acknowledgements, so its peers must reject it.
#include <algorithm>
#include <utility>

#include "base/time_units.h"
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
    SetBackWhenKnown(*victim, image, cluster_.scheduler().now() + kRollbackTimeoutNs);
  });
}

// Waits until every other member has persisted a position for the victim beyond the image's. The rollback is then
// detectable whichever of them crashes.
void Nemesis::SetBackWhenKnown(Member& victim, std::shared_ptr<const Member::Image> image, std::uint64_t until_ns) {
  if (stopped_ || cluster_.scheduler().now() > until_ns || victim.standing() != Standing::kMember) return;
  const std::vector<Member*> members = Present();
  const bool known = std::all_of(members.begin(), members.end(), [&](const Member* member) {
    return member == &victim || cluster_.lives()->HasRecordedBeyond(member->id(), victim.id(), image->position);
  });
  if (known && Whole()) {
    cluster_.Crash(victim, Exit::kProcess, DrawSurvival());
    return victim.SetBack(*image);
  }
  After(random_.Below(kPollMaxNs),
        [this, &victim, image = std::move(image), until_ns] { SetBackWhenKnown(victim, image, until_ns); });
}

}  // namespace quorate::sim
