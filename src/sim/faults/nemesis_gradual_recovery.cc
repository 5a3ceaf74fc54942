// Faults that heal in steps: disk space, network links and flush speed return gradually. These faults check that work
// that resumes after a partial recovery also completes after the full recovery.
#include "base/time_units.h"
#include "sim/faults/nemesis.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kFreeBytesMax = 12 << 10;

}  // namespace

void Nemesis::RefillDisk() {
  Member* victim = Victim();
  if (victim == nullptr) return;
  victim->LimitDisk(0);
  std::uint64_t delay_ns = 0;
  for (std::uint64_t steps = random_.Between(2, 8); steps > 0; --steps) {
    delay_ns += random_.Below(kSecond);
    After(delay_ns, [this, victim, free_bytes = random_.Below(kFreeBytesMax)] {
      if (!stopped_) victim->LimitDisk(free_bytes);
    });
  }
  After(delay_ns + random_.Below(kSecond), [victim] { victim->UnlimitDisk(); });
}

// Isolates a member in both directions, then restores each direction of each link at a different time.
void Nemesis::MendLinks() {
  const Member* victim = Victim();
  if (victim == nullptr) return;
  for (const Member* member : Present()) {
    if (member == victim) continue;
    CutFor({{member->id(), victim->id()}}, random_.Between(300 * kMillisecond, 6 * kSecond));
    CutFor({{victim->id(), member->id()}}, random_.Between(300 * kMillisecond, 6 * kSecond));
  }
}

void Nemesis::EaseFlush() {
  Member* victim = Victim();
  if (victim == nullptr) return;
  std::uint64_t delay_ns = 0;
  for (std::uint64_t flush_delay_ns = random_.Between(kSecond, 3 * kSecond); flush_delay_ns > kMillisecond;
       flush_delay_ns /= 3) {
    After(delay_ns, [this, victim, flush_delay_ns] {
      if (!stopped_) victim->set_slow_flush(flush_delay_ns);
    });
    delay_ns += random_.Below(kSecond);
  }
  After(delay_ns, [victim] { victim->set_slow_flush(0); });
}

}  // namespace quorate::sim
