#include "frontend/consul/group_client.h"

#include "base/limits/refusals.h"
#include "coord/backend.h"
#include "coord/errors.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

// Also looks into the parts of a staged restore.
bool HasNamedPorts(const coord::ChangeConsul& change) {
  for (const auto& [verb, record] : DecodeOperations(change).value_or(Operations())) {
    if (LevelNeededBy(record) == kNamedPortsLevel) return true;
    const std::optional<Note> part = verb == Verb::kStage ? Unpack<Note>(record) : std::nullopt;
    if (part && HasNamedPorts({part->text})) return true;
  }
  return false;
}

Status ToConsulError(const Status& status) {
  switch (status.reason()) {
    case Reason::kNoLeader:
    case Reason::kNotReady:
      return NoClusterLeader();
    case Reason::kTimedOut:
    case Reason::kLeaderLost:
      return {StatusCode::kInternal, "leadership lost while committing log", Reason::kLeaderLost};
    case Reason::kTooManyRequests:
      return Status::ResourceExhausted("Rate limit reached, try again later");
    case Reason::kFenced:
      return {StatusCode::kAborted, status.message()};
    case Reason::kAclsChanged:
      return {StatusCode::kInternal, status.message(), Reason::kAclsChanged};
    case Reason::kNoSpace:
      CountRefusal(Limit::kStorage, {});
      return Error("quorate: database space exceeded: `quorate doctor` shows which data fills the quota");
    case Reason::kDiskFull:
      CountRefusal(Limit::kStorage, {});
      return Error(status.message());
    case Reason::kNotCapable:
      return Error("quorate: not all members know Consul's API yet: see `quorate upgrade`");
    default:
      return status.ok() ? status : Error(status.message());
  }
}

Status StatusOf(const Result<coord::CommandOutcome>& outcome) {
  return ToConsulError(outcome.ok() ? outcome->status : outcome.status());
}

}  // namespace

Status NoClusterLeader() {
  return {StatusCode::kInternal, "No cluster leader", Reason::kNoLeader};
}

GroupClient::View GroupClient::view() const {
  const coord::ClusterView cluster = backend.cluster();
  return {cluster.self, cluster.leader, cluster.term, static_cast<Index>(cluster.revision)};
}

void GroupClient::Barrier(std::function<void(const Status&)> done, std::uint64_t max_staleness_ns) {
  const coord::RequestContext context{.who = {}, .max_staleness_ns = max_staleness_ns};
  backend.ReadBarrier(context, lifetime_.Guard([done = std::move(done)](const Status& status) {
    done(ToConsulError(coord::MayHaveHappened(status) ? coord::errors::NoLeader() : status));
  }));
}

void GroupClient::Write(coord::ChangeConsul change, const std::vector<Revision>& fences, int retries, Done done,
                        std::optional<coord::Origin> origin) {
  // Such a command would fail anyway, but with the message of older members, which does not say why.
  if (feed.feature_level() < kNamedPortsLevel && HasNamedPorts(change)) {
    const Status refusal = BadRequest("quorate: a service with Ports needs feature level " +
                                      std::to_string(kNamedPortsLevel) + ": upgrade all members first");
    After(0, [refusal, done = std::move(done)] { done(refusal); });
    return;
  }

  std::shared_ptr<const std::function<void(Done)>> retry;
  if (retries > 0) {
    retry = std::make_shared<const std::function<void(Done)>>(
        [this, change, fences, retries](Done then) { Write(change, fences, retries - 1, std::move(then)); });
  }

  coord::Command command{.envelope = {}, .body = std::move(change)};
  command.envelope.origin = std::move(origin);
  for (const Revision token : fences) command.envelope.fences.push_back({.lock = {}, .granted = token});

  auto on_outcome = [retry = std::move(retry), done = std::move(done)](const Result<coord::CommandOutcome>& outcome) {
    if (retry != nullptr && outcome.status().reason() == Reason::kLeaderLost) {
      (*retry)(done);
    } else if (const Status status = StatusOf(outcome); !status.ok()) {
      done(status);
    } else {
      Result<Outcome> decoded = DecodeOutcome(std::get<coord::ConsulChanged>(outcome->body));
      if (decoded.ok()) decoded->times = outcome->times;
      done(decoded);
    }
  };
  backend.Propose({}, std::move(command), lifetime_.Guard(std::move(on_outcome)));
}

// The proposal names no etcd user, so it is rejected if etcd authentication is enabled.
void GroupClient::RemoveMember(ReplicaId member, std::optional<coord::Origin> origin,
                               std::function<void(const Status&)> done) {
  coord::Command command{{}, coord::RemoveMember{member}};
  command.envelope.origin = std::move(origin);
  backend.Propose({}, std::move(command),
                  lifetime_.Guard([done = std::move(done)](const Result<coord::CommandOutcome>& outcome) {
                    done(StatusOf(outcome));
                  }));
}

void GroupClient::After(std::uint64_t delay_ns, std::function<void()> task) {
  auto guarded = lifetime_.Guard(std::move(task));
  if (delay_ns == 0) return executor.Post(std::move(guarded));
  executor.After(delay_ns, std::move(guarded));
}

}  // namespace quorate::frontend::consul
