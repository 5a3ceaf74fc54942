#include "frontend/consul/group.h"

#include "coord/backend.h"
#include "coord/errors.h"
#include "frontend/consul/texts.h"

namespace quorate::frontend::consul {
namespace {

Status InConsulsWords(const Status& status) {
  switch (coord::ReasonOf(status)) {
    case coord::Reason::kNoLeader:
    case coord::Reason::kNotReady:
      return Error("No cluster leader");
    case coord::Reason::kTimedOut:
    case coord::Reason::kLeaderLost:
      return Error("leadership lost while committing log");
    case coord::Reason::kTooManyRequests:
      return Status::ResourceExhausted("Rate limit reached, try again later");
    case coord::Reason::kFenced:
      return {StatusCode::kAborted, status.message()};
    case coord::Reason::kNoSpace:
      return Error("quorate: database space exceeded: delete something, then `quorate alarm disarm`");
    case coord::Reason::kNotCapable:
      return Error("quorate: not all members know Consul's API yet: see `quorate upgrade`");
    default:
      return status.ok() ? status : Error(status.message());
  }
}

Status StatusOf(const Result<coord::CommandOutcome>& outcome) {
  return InConsulsWords(outcome.ok() ? outcome->status : outcome.status());
}

}  // namespace

Group::View Group::view() const {
  const coord::ClusterView now = backend.cluster();
  return {now.self, now.leader, now.term, static_cast<Index>(now.revision)};
}

void Group::Barrier(std::function<void(const Status&)> done) {
  backend.ReadBarrier({}, [done = std::move(done), alive = std::weak_ptr(alive_)](const Status& passed) {
    if (!alive.expired()) done(InConsulsWords(coord::MayHaveHappened(passed) ? coord::errors::NoLeader() : passed));
  });
}

void Group::Write(coord::ChangeConsul change, const std::vector<Revision>& fences, int repeats, Done done) {
  coord::ChangeConsul again = repeats > 0 ? change : coord::ChangeConsul();
  coord::Command command{{}, std::move(change)};
  for (const Revision token : fences) command.envelope.fences.push_back({.lock = {}, .granted = token});
  backend.Propose({}, std::move(command),
                  [this, again = std::move(again), fences, repeats, done = std::move(done),
                   alive = std::weak_ptr(alive_)](const Result<coord::CommandOutcome>& outcome) {
                    if (alive.expired()) return;
                    if (repeats > 0 && coord::ReasonOf(outcome.status()) == coord::Reason::kLeaderLost)
                      return Write(again, fences, repeats - 1, done);
                    if (const Status status = StatusOf(outcome); !status.ok()) return done(status);
                    done(OutcomeOf(std::get<coord::ConsulChanged>(outcome->body)));
                  });
}

// In nobody's name: where etcd's users are asked for, this port changes no members.
void Group::RemoveMember(ReplicaId member, std::function<void(const Status&)> done) {
  backend.Propose(
      {}, {{}, coord::RemoveMember{member}},
      [done = std::move(done), alive = std::weak_ptr(alive_)](const Result<coord::CommandOutcome>& outcome) {
        if (!alive.expired()) done(StatusOf(outcome));
      });
}

void Group::After(std::uint64_t delay_ns, std::function<void()> task) {
  auto guarded = [task = std::move(task), alive = std::weak_ptr(alive_)] {
    if (!alive.expired()) task();
  };
  if (delay_ns == 0) return executor.Post(std::move(guarded));
  executor.After(delay_ns, std::move(guarded));
}

}  // namespace quorate::frontend::consul
