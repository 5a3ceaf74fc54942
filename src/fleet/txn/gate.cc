#include "fleet/txn/gate.h"

#include <algorithm>
#include <utility>

namespace quorate::fleet::across {
namespace {

constexpr std::uint64_t kDrainLookNs = 20 * kMs;

// After the first failure no further gate is closed.
void SetGates(Desk& desk, const Gate& gate, std::uint64_t closed_ms, Done done) {
  const auto set = [&desk, gate, closed_ms, failed = std::make_shared<bool>()](std::size_t i, const Done& next) {
    if (*failed && closed_ms != 0) return next({});
    const GroupId group = gate.groups[i];
    desk.Propose(group, {0, coord::ServerIdentity()}, {{}, coord::SetGate{gate.id, closed_ms}},
                 [&desk, group, failed, next](const Result<std::string>& reply) {
                   if (reply.ok() || IsDeleted(reply.status())) return next({});
                   *failed = true;
                   next(InSpace(reply.status(), desk.NameOf(group)));
                 });
  };
  desk.ForEach(gate.groups.size(), set, std::move(done));
}

void WhenDrained(Desk& desk, GroupId group, std::uint64_t limit_ns, const Done& done) {
  desk.ReadLatest(
      group, desk.AsServer(), coord::PartQuery{Encode(Question())},
      [&desk, group, limit_ns, done](const Result<coord::Answer>& answer) {
        const Result<std::vector<Held>> held = MessageIn<std::vector<Held>>(BytesOf(answer));
        if (held.ok() ? held->empty() : IsDeleted(held.status())) return done({});
        if (desk.now_ns() < limit_ns)
          return desk.After(kDrainLookNs, [&desk, group, limit_ns, done] { WhenDrained(desk, group, limit_ns, done); });
        done(InSpace(held.ok() ? coord::errors::HeldBy(held->front().terms.id) : held.status(), desk.NameOf(group)));
      });
}

void CloseAndDrain(Desk& desk, const Gate& gate, std::uint64_t limit_ms, const Done& done) {
  const auto drain = [&desk, gate, limit_ns = desk.now_ns() + limit_ms * kMs](std::size_t i, const Done& next) {
    WhenDrained(desk, gate.groups[i], limit_ns, next);
  };
  SetGates(desk, gate, limit_ms, [&desk, count = gate.groups.size(), drain, done](const Status& closed) {
    closed.ok() ? desk.ForEach(count, drain, done) : done(closed);
  });
}

}  // namespace

void CloseGate(Desk& desk, std::vector<GroupId> groups, std::uint64_t limit_ms,
               std::function<void(Result<Gate>)> done) {
  const Gate gate{desk.site.random.Next(), std::move(groups)};
  desk.Barrier(coord::kFleetGroup, 0, [&desk, gate, limit_ms, done = std::move(done)](const Status& passed) {
    if (!passed.ok()) return done(passed);
    if (desk.site.first_group.machine().feature_level() < coord::kTransactionsLevel) return done(Gate());
    CloseAndDrain(desk, gate, std::max<std::uint64_t>(limit_ms, 1), [&desk, gate, done](const Status& drained) {
      drained.ok() ? done(gate) : OpenGate(desk, gate, [done, drained](const Status&) { done(drained); });
    });
  });
}

void OpenGate(Desk& desk, const Gate& gate, Done done) {
  SetGates(desk, gate, 0, std::move(done));
}

}  // namespace quorate::fleet::across
