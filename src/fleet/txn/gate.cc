#include "fleet/txn/gate.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "fleet/txn/records.h"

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

// Rounds of setting gates and looking at what is held. A part that a record decides cannot let go, so it would wait at
// the gates of its later spaces for as long as those wait for it. They stay open until it has ended. The first space
// that holds anything is nobody's later one: so they come to rest one after the other.
class Closing final : public std::enable_shared_from_this<Closing> {
 public:
  Closing(Desk& desk, const Gate& gate, std::uint64_t limit_ms, Done done)
      : desk_(desk),
        id_(gate.id),
        limit_ms_(limit_ms),
        limit_ns_(desk.now_ns() + limit_ms * kMs),
        done_(std::move(done)),
        all_(gate.groups.begin(), gate.groups.end()),
        open_(all_),
        unsettled_(all_) {}

  void Round() {
    Gate to_close{id_, {}}, to_open{id_, {}};
    std::ranges::set_difference(open_, needed_, std::back_inserter(to_close.groups));
    std::ranges::set_difference(needed_, open_, std::back_inserter(to_open.groups));
    open_ = std::exchange(needed_, {});
    unsettled_.insert(open_.begin(), open_.end());
    SetGates(desk_, to_close, limit_ms_, [this, self = shared_from_this(), to_open](const Status& closed) {
      if (!closed.ok()) return done_(closed);
      SetGates(desk_, to_open, 0, [this, self](const Status& opened) { opened.ok() ? Look() : done_(opened); });
    });
  }

 private:
  void Look() {
    const std::vector<GroupId> groups(unsettled_.begin(), unsettled_.end());
    const auto ask = [this, groups](std::size_t i, const Done& next) {
      desk_.ReadLatest(groups[i], desk_.AsServer(), coord::PartQuery{Encode(Question())},
                       [this, group = groups[i], next](const Result<coord::Answer>& answer) {
                         next(InSpace(Note(group, MessageIn<std::vector<Held>>(BytesOf(answer))), desk_.NameOf(group)));
                       });
    };
    desk_.ForEach(groups.size(), ask, [this, self = shared_from_this()](const Status& why_not) {
      if (unsettled_.empty() || (!why_not.ok() && desk_.now_ns() >= limit_ns_)) return done_(why_not);
      desk_.After(kDrainLookNs, [self] { self->Round(); });
    });
  }

  // Ok: it holds nothing.
  Status Note(GroupId group, const Result<std::vector<Held>>& held) {
    if (held.ok() ? held->empty() : IsDeleted(held.status())) {
      if (!open_.contains(group)) unsettled_.erase(group);
      return {};
    }
    RETURN_IF_ERROR(held.status());
    for (const Held& part : *held) {
      for (const GroupId other : part.terms.groups) {
        if (part.terms.way == Way::kRecord && other > group && all_.contains(other)) needed_.insert(other);
      }
    }
    return coord::errors::HeldBy(RecordOf(held->front().terms).id);
  }

  Desk& desk_;
  const std::uint64_t id_, limit_ms_, limit_ns_;
  const Done done_;
  const std::set<GroupId> all_;
  std::set<GroupId> open_;
  std::set<GroupId> unsettled_;  // not yet found empty behind a closed gate
  std::set<GroupId> needed_;     // open, by what this round has found
};

}  // namespace

void CloseGate(Desk& desk, std::vector<GroupId> groups, std::uint64_t limit_ms,
               std::function<void(Result<Gate>)> done) {
  const Gate gate{desk.site.random.Next(), std::move(groups)};
  desk.Barrier(coord::kFleetGroup, 0, [&desk, gate, limit_ms, done = std::move(done)](const Status& passed) {
    if (!passed.ok()) return done(passed);
    if (desk.site.first_group.machine().feature_level() < coord::kTransactionsLevel) return done(Gate());
    const auto tell = [&desk, gate, done](const Status& drained) {
      drained.ok() ? done(gate) : OpenGate(desk, gate, [done, drained](const Status&) { done(drained); });
    };
    std::make_shared<Closing>(desk, gate, std::max<std::uint64_t>(limit_ms, 1), tell)->Round();
  });
}

void OpenGate(Desk& desk, const Gate& gate, Done done) {
  SetGates(desk, gate, 0, std::move(done));
}

}  // namespace quorate::fleet::across
