#include "server/zookeeper/reconfig_handler.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/log.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "node/config/zookeeper/java_properties.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::uint64_t kJoinerTtlNs = 15 * kSecond;
constexpr std::size_t kJoinersMax = 64;
constexpr std::uint64_t kStepTimeoutNs = 20 * kSecond;
constexpr std::uint64_t kStepRetryNs = 100 * kMillisecond;
constexpr int kReconfigAttemptsMax = 50;  // Enough for the leader to correct an outdated znode.

// Returns nullopt if the list is invalid. If `joiners` is set, the prefix "server." is optional.
std::optional<ServerLines> ParseServerList(std::string_view list, bool joiners) {
  Properties properties;
  for (const std::string_view part : SplitList(list)) {
    const bool needs_prefix = joiners && !part.starts_with("server.");
    ParseJavaProperties(std::string(needs_prefix ? "server." : "").append(part), "", &properties);
  }
  ServerLines lines = TakeServerLines(properties);
  properties.Take("version");
  const auto is_consumed = [](const auto& entry) { return entry.second.consumed; };
  if (!properties.status().ok() || !std::all_of(properties.all().begin(), properties.all().end(), is_consumed))
    return std::nullopt;
  return lines;
}

std::optional<ServerLines> ApplyRequest(ServerLines lines, const ReconfigHandler::Request& request) {
  if (request.members) return ParseServerList(*request.members, false);
  const std::string leaving = request.leaving.value_or("");
  for (const std::string_view part : SplitList(leaving)) {
    const std::optional<ServerId> id = ParseServerId(part);
    if (!id) return std::nullopt;
    lines.erase(*id);
  }
  const std::optional<ServerLines> joining = ParseServerList(request.joining.value_or(""), true);
  if (!joining) return std::nullopt;
  for (const auto& [id, line] : *joining) {
    if (line.client.port == 0 && line.secure_client.port == 0) return std::nullopt;
    lines[id] = line;
  }
  return lines;
}

// Returns the reason if the change is valid in ZooKeeper but not supported here. Otherwise returns an empty string.
std::string_view FindUnsupportedChange(const ServerLines& from, const ServerLines& to) {
  if (to.size() - CountVoters(to) > kObserversMax) return "a cluster has at most 32 observers";
  for (const auto& [id, line] : to) {
    for (const auto& [old_id, old] : from) {
      if ((id == old_id) != (line.quorum == old.quorum))
        return "a server cannot change its id or quorum address: remove it, then add it again";
      if (id == old_id && old.client.port != 0 && line.client.port != 0 && line.client.port != old.client.port) {
        return "changing a server's client port requires a restart";
      }
    }
  }
  return {};
}

}  // namespace

ReconfigHandler::ReconfigHandler(const Port::Context& context, EnsembleView& ensemble)
    : context_(context), settings_(context.config.zookeeper->ensemble), ensemble_(ensemble) {}

void ReconfigHandler::RecordJoinRequest(const env::HostPort& peer) {
  const std::uint64_t now_ns = context_.clock.MonotonicNs();
  std::erase_if(joiners_, [now_ns](const auto& joiner) { return joiner.second < now_ns; });
  if (joiners_.size() < kJoinersMax) joiners_[peer.ToString()] = now_ns + kJoinerTtlNs;
}

void ReconfigHandler::Attempt(Request request, Done done, int attempt) {
  context_.backend.ReadBarrier(
      {}, lifetime_.Guard([this, attempt, request = std::move(request), done = std::move(done)](const Status& status) {
        status.ok() ? Begin(request, done, attempt) : done(std::nullopt);
      }));
}

// The members also write the znode on their own. A request without a version must not fail because of such a write.
void ReconfigHandler::RetryOrRefuse(const Request& request, const Done& done, int attempt, Code code) {
  const bool retries = code == Code::kReconfigInProgress && !done_ && request.from_version == -1 && request.allowed;
  if (retries && attempt < kReconfigAttemptsMax) {
    context_.executor.After(kStepRetryNs,
                            lifetime_.Guard([this, request, done, attempt] { Attempt(request, done, attempt + 1); }));
  } else {
    done(code);
  }
}

void ReconfigHandler::Begin(const Request& request, const Done& done, int attempt) {
  const EnsembleView::PublishedConfig published = ensemble_.ReadPublished();
  if (const Code code = Validate(request, published); code != Code::kOk)
    return RetryOrRefuse(request, done, attempt, code);
  done_ = done;
  origin_ = request.origin;
  PlanSteps();
  const Code conflict_code = request.from_version == -1 ? Code::kReconfigInProgress : Code::kBadVersion;
  ensemble_.Propose(coord::SetZnodeConfig{FormatServerLines(new_servers_), published.mzxid}, origin_,
                    [this, request, attempt, conflict_code](const Result<coord::CommandOutcome>& outcome) {
                      if (!outcome.ok()) return std::exchange(done_, nullptr)(std::nullopt);
                      const bool written = std::get<coord::ZnodesChanged>(outcome->body).count > 0;
                      if (!written)
                        return RetryOrRefuse(request, std::exchange(done_, nullptr), attempt, conflict_code);
                      deadline_ns_ = context_.clock.MonotonicNs() + kStepTimeoutNs;
                      RunNextStep();
                    });
}

// Runs the checks in the same order as ZooKeeper. Sets old_servers_ and new_servers_.
ReconfigHandler::Code ReconfigHandler::Validate(const Request& request,
                                                const EnsembleView::PublishedConfig& published) {
  if (ensemble_.IsStandalone()) return Code::kUnimplemented;
  // After a recovery, the leader must first fill the member table. It would not do so once a member has been added.
  if (done_ || context_.host.machine().members().empty()) return Code::kReconfigInProgress;
  old_servers_ = ensemble_.CurrentServers();
  if (!published.text.empty() && published.text != FormatServerLines(old_servers_.lines))
    return Code::kReconfigInProgress;
  if (request.from_version != -1 && request.from_version != published.version) return Code::kBadVersion;
  new_servers_ = ApplyRequest(old_servers_.lines, request).value_or(ServerLines());
  if (CountVoters(new_servers_) < (settings_.standalone_enabled ? 2U : 1U)) return Code::kBadArguments;
  std::set<std::string> addresses;
  std::size_t reachable = 0;
  for (const auto& [id, line] : new_servers_) {
    if (settings_.PeerAddress(line).port == 0 || !addresses.insert(line.quorum.ToString()).second)
      return Code::kBadArguments;
    if (!line.observer && IsReachable(id, line)) ++reachable;
  }
  if (reachable <= CountVoters(new_servers_) / 2) return Code::kNewConfigNoQuorum;
  if (!request.allowed) return Code::kNoAuth;
  if (const std::string_view problem = FindUnsupportedChange(old_servers_.lines, new_servers_); !problem.empty()) {
    LogWarn(std::string("reconfig is refused: ").append(problem));
    return Code::kBadArguments;
  }
  for (const auto& [id, line] : old_servers_.lines) {
    if (!IsDemoted(id) || !IsReachable(id, line)) continue;
    LogWarn("reconfig is refused: a running voter cannot become an observer: remove it, then add it again");
    return Code::kBadArguments;
  }
  if (CanGrow()) return Code::kOk;
  LogWarn("reconfig is refused: too few voters are running to add a server, or a server to be promoted is not running");
  return Code::kNewConfigNoQuorum;
}

// The member table cannot demote a voter, so a new member takes its place.
bool ReconfigHandler::IsDemoted(ServerId id) const {
  return old_servers_.lines.contains(id) && !old_servers_.lines.at(id).observer && new_servers_.contains(id) &&
         new_servers_.at(id).observer;
}

bool ReconfigHandler::IsReachable(ServerId id, const ServerLine& line) const {
  if (const auto member = old_servers_.members.find(id); member != old_servers_.members.end()) {
    if (member->second == context_.config.self || context_.host.peers().IsReachable(member->second)) return true;
    for (const coord::MemberInfo& info : context_.host.backend().members()) {
      if (info.id == member->second && !info.name.empty()) return false;  // Without a name, it is still joining.
    }
  }
  const auto joiner = joiners_.find(settings_.PeerAddress(line).ToString());
  return joiner != joiners_.end() && joiner->second >= context_.clock.MonotonicNs();
}

// Predicts whether the membership safety checks will accept every addition and promotion, so that a request fails at
// the start rather than partway.
bool ReconfigHandler::CanGrow() const {
  std::size_t added = 0, old_voters = 0, unreachable_new = 0, unreachable_old = 0;
  for (const auto& [id, line] : new_servers_) {
    const bool is_new = !old_servers_.lines.contains(id);
    if (is_new || IsDemoted(id)) ++added;
    if (!is_new && !line.observer) ++old_voters;
    if (line.observer || IsReachable(id, line)) continue;
    if (!is_new && old_servers_.lines.at(id).observer) return false;
    ++(is_new ? unreachable_new : unreachable_old);
  }
  const bool keeps_majority = unreachable_old == 0 || 2 * (old_voters - unreachable_old) > old_voters + 1;
  return added == 0 || (keeps_majority && unreachable_new <= 1);
}

void ReconfigHandler::PlanSteps() {
  steps_.clear();
  for (const auto& [id, line] : old_servers_.lines) {
    const ReplicaId member = old_servers_.members.at(id);
    if (!new_servers_.contains(id) || IsDemoted(id)) {
      // A removed server keeps running, and may be added again before it has asked to join.
      if (IsReachable(id, line)) RecordJoinRequest(settings_.PeerAddress(line));
      const Phase phase = line.observer || !IsReachable(id, line) ? Phase::kRemoveInactive : Phase::kRemoveVoter;
      steps_.push_back(
          {member == context_.config.self ? Phase::kRemoveSelf : phase, member, coord::RemoveMember{member}});
    } else if (line.observer && !new_servers_.at(id).observer) {
      steps_.push_back({Phase::kPromote, member, coord::PromoteMember{member}});
    }
  }
  for (const auto& [id, line] : new_servers_) {
    if (old_servers_.lines.contains(id) && !IsDemoted(id)) continue;
    const ReplicaId member = UnusedMemberId(id, line.quorum, context_.config, context_.host.machine(), context_.random);
    steps_.push_back(
        {line.observer || IsReachable(id, line) ? Phase::kAdd : Phase::kAddUnreachable, member,
         coord::AddMember{member, {PeerUrl(context_.config, settings_.PeerAddress(line))}, line.observer}});
  }
}

// Consults the member table, because a proposal with an unknown outcome may have been applied.
bool ReconfigHandler::IsApplied(const Step& step) const {
  const bool removes = std::holds_alternative<coord::RemoveMember>(step.command);
  for (const coord::MemberInfo& member : context_.host.machine().members()) {
    if (member.id == step.member) return !removes && !(step.phase == Phase::kPromote && member.learner);
  }
  return removes;
}

void ReconfigHandler::RunNextStep() {
  const Step* next = nullptr;
  for (const Step& step : steps_) {
    if (!IsApplied(step) && (next == nullptr || step.phase < next->phase)) next = &step;
  }
  if (next == nullptr) return Finish(Code::kOk);
  ensemble_.Propose(next->command, origin_, [this](const Result<coord::CommandOutcome>& outcome) {
    const std::uint64_t now_ns = context_.clock.MonotonicNs();
    if (outcome.ok()) deadline_ns_ = now_ns + kStepTimeoutNs;
    if (now_ns < deadline_ns_) {  // A safety check may pass on retry, once a new member has started.
      timer_ = context_.executor.After(outcome.ok() ? 0 : kStepRetryNs, [this] { RunNextStep(); });
      return;
    }
    LogWarn("reconfig stopped before it was complete: " + outcome.status().message());
    Finish(std::nullopt);
  });
}

// Writes the resulting configuration to the znode if it differs. If the steps were slow, the leader has meanwhile
// overwritten the znode with an intermediate membership.
void ReconfigHandler::Finish(std::optional<Code> code) {
  new_servers_.merge(old_servers_.lines);
  const std::string text = FormatServerLines(ensemble_.CurrentServers(new_servers_).lines);
  if (text == ensemble_.ReadPublished().text) return std::exchange(done_, nullptr)(code);
  ensemble_.Propose(coord::SetZnodeConfig{text}, origin_, [this, code](const Result<coord::CommandOutcome>& outcome) {
    std::exchange(done_, nullptr)(outcome.ok() ? code : std::nullopt);
  });
}

}  // namespace quorate::server::zookeeper
