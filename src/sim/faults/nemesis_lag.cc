// Faults in which one member is behind the others when something else fails. A quorum then depends on that member.
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "sim/faults/nemesis.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kWholeTimeoutNs = 20 * kSecond;

}  // namespace

void Nemesis::IsolateFor(const Member& member, std::uint64_t duration_ns) {
  std::vector<std::pair<ReplicaId, ReplicaId>> directions;
  for (const Member* other : Present()) {
    if (other == &member) continue;
    directions.emplace_back(member.id(), other->id());
    directions.emplace_back(other->id(), member.id());
  }
  CutFor(directions, duration_ns);
}

// A member with a slow disk falls behind, and then the leader fails.
void Nemesis::LagMember() {
  Member& laggard = Anybody();
  const std::uint64_t duration_ns = DrawDuration(2 * kSecond, 8 * kSecond);
  laggard.set_slow_disk(random_.Between(200 * kMillisecond, kSecond));
  After(duration_ns, [&laggard] { laggard.set_slow_disk(0); });
  After(random_.Between(duration_ns / 2, duration_ns), [this] {
    Member* leader = cluster_.leader();
    if (!stopped_ && leader != nullptr) cluster_.Crash(*leader, Exit::kProcess, DrawSurvival());
  });
}

// A member is away for long enough to need a snapshot, and then stores and loads it slowly.
void Nemesis::SlowSnapshot() {
  Member& receiver = Anybody();
  const std::uint64_t absence_ns = DrawDuration(2 * kSecond, 6 * kSecond);
  IsolateFor(receiver, absence_ns);
  receiver.set_slow_disk(random_.Between(50 * kMillisecond, 300 * kMillisecond));
  receiver.set_slow_flush(random_.Between(200 * kMillisecond, 2 * kSecond));
  After(absence_ns + DrawDuration(2 * kSecond, 6 * kSecond), [&receiver] {
    receiver.set_slow_disk(0);
    receiver.set_slow_flush(0);
  });
}

// One member misses some writes. Then all members crash, and one loses the end of its log. Each returns after its own
// random delay, so the two members that lack the writes often meet first.
void Nemesis::LoseEndOfLog(void (Member::*damage)()) {
  const std::uint64_t absence_ns = DrawDuration(200 * kMillisecond, 2 * kSecond);
  IsolateFor(Anybody(), absence_ns);
  After(absence_ns / 2, [this, damage] {
    WhenWhole(cluster_.scheduler().now() + kWholeTimeoutNs, [this, damage](Member& victim) {
      for (Member* member : Present()) cluster_.Crash(*member, Exit::kProcess, DrawSurvival());
      (victim.*damage)();
    });
  });
}

}  // namespace quorate::sim
