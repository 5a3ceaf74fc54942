#include "server/zookeeper/reconfig.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/log.h"
#include "base/quantities.h"
#include "node/config/zookeeper/java_properties.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::uint64_t kJoinerCountsNs = 15 * kNsPerSecond;
constexpr std::size_t kJoinersMax = 64;
constexpr std::uint64_t kStepTimeoutNs = 20 * kNsPerSecond;
constexpr std::uint64_t kStepAgainNs = 100'000'000;

// Nothing: it cannot be read.
std::optional<ServerLines> ParseList(std::string_view list, bool joiners) {
  Properties given;
  for (const std::string_view part : SplitList(list)) {
    const bool number_alone = joiners && !part.starts_with("server.");
    ParseJavaProperties(std::string(number_alone ? "server." : "").append(part), "", &given);
  }
  ServerLines lines = TakeServerLines(given);
  given.Take("version");
  const auto is_consumed = [](const auto& entry) { return entry.second.consumed; };
  if (!given.status().ok() || !std::all_of(given.all().begin(), given.all().end(), is_consumed)) return std::nullopt;
  return lines;
}

std::optional<ServerLines> Changed(ServerLines lines, const Reconfig::Request& request) {
  if (request.members) return ParseList(*request.members, false);
  const std::string leaving = request.leaving.value_or("");
  for (const std::string_view part : SplitList(leaving)) {
    const std::optional<ServerId> id = ParseServerId(part);
    if (!id) return std::nullopt;
    lines.erase(*id);
  }
  const std::optional<ServerLines> joining = ParseList(request.joining.value_or(""), true);
  if (!joining) return std::nullopt;
  for (const auto& [id, line] : *joining) {
    if (line.client.port == 0) return std::nullopt;
    lines[id] = line;
  }
  return lines;
}

// Why ZooKeeper could do it and this cluster cannot; empty: it can.
std::string_view Obstacle(const ServerLines& from, const ServerLines& to) {
  if (to.size() - CountVoters(to) > kObserversMax) return "a cluster has at most 32 observers";
  for (const auto& [id, line] : to) {
    for (const auto& [old_id, old] : from) {
      if ((id == old_id) != (line.quorum == old.quorum) || (id == old_id && line.observer && !old.observer)) {
        return "a server keeps its number, its quorum address and its vote: remove it, and then add it anew";
      }
      if (id == old_id && old.client.port != 0 && line.client.port != 0 && line.client.port != old.client.port) {
        return "a server gets another client port by a restart";
      }
    }
  }
  return {};
}

}  // namespace

Reconfig::Reconfig(const Port::Context& context, Roster& roster)
    : context_(context), settings_(context.config.zookeeper->ensemble), roster_(roster) {}

void Reconfig::NoteJoiner(const env::HostPort& peer) {
  const std::uint64_t now_ns = context_.clock.MonotonicNs();
  std::erase_if(joiners_, [now_ns](const auto& joiner) { return joiner.second < now_ns; });
  if (joiners_.size() < kJoinersMax) joiners_[peer.ToString()] = now_ns + kJoinerCountsNs;
}

void Reconfig::Run(Request request, Done done) {
  context_.backend.ReadBarrier(
      {}, [this, request = std::move(request), done = std::move(done), alive = std::weak_ptr(alive_)](const Status& read) {
        if (!alive.expired()) read.ok() ? Begin(request, done) : done(std::nullopt);
      });
}

void Reconfig::Begin(const Request& request, const Done& done) {
  const Roster::Published published = roster_.Read();
  if (const Code code = Validate(request, published); code != Code::kOk) return done(code);
  done_ = done;
  PlanSteps();
  const Code overtaken = request.from_version == -1 ? Code::kReconfigInProgress : Code::kBadVersion;
  roster_.Propose(coord::SetZnodeConfig{FormatServerLines(to_), published.mzxid},
                  [this, overtaken](const Result<coord::CommandOutcome>& outcome) {
                    if (!outcome.ok()) return std::exchange(done_, nullptr)(std::nullopt);
                    const bool written = std::get<coord::ZnodesChanged>(outcome->body).count > 0;
                    if (!written) return std::exchange(done_, nullptr)(overtaken);
                    deadline_ns_ = context_.clock.MonotonicNs() + kStepTimeoutNs;
                    Proceed();
                  });
}

// In ZooKeeper's order. Sets from_ and to_.
Reconfig::Code Reconfig::Validate(const Request& request, const Roster::Published& published) {
  if (roster_.IsStandalone()) return Code::kUnimplemented;
  if (done_) return Code::kReconfigInProgress;
  from_ = roster_.Now();
  if (!published.text.empty() && published.text != FormatServerLines(from_.lines)) return Code::kReconfigInProgress;
  if (request.from_version != -1 && request.from_version != published.version) return Code::kBadVersion;
  to_ = Changed(from_.lines, request).value_or(ServerLines());
  if (CountVoters(to_) < (settings_.standalone_enabled ? 2U : 1U)) return Code::kBadArguments;
  std::set<std::string> addresses;
  std::size_t there = 0;
  for (const auto& [id, line] : to_) {
    if (settings_.PeerOf(line).port == 0 || !addresses.insert(line.quorum.ToString()).second)
      return Code::kBadArguments;
    if (!line.observer && IsThere(id, line)) ++there;
  }
  if (there <= CountVoters(to_) / 2) return Code::kNewConfigNoQuorum;
  if (!request.allowed) return Code::kNoAuth;
  if (const std::string_view obstacle = Obstacle(from_.lines, to_); !obstacle.empty()) {
    LogWarn(std::string("reconfig is refused: ").append(obstacle));
    return Code::kBadArguments;
  }
  if (CanGrow()) return Code::kOk;
  LogWarn("reconfig is refused: a server is added only while all other voters run, and promoted only while it runs");
  return Code::kNewConfigNoQuorum;
}

bool Reconfig::IsThere(ServerId id, const ServerLine& line) const {
  if (const auto member = from_.members.find(id); member != from_.members.end()) {
    return member->second == context_.config.self || context_.linked().contains(member->second);
  }
  const auto joiner = joiners_.find(settings_.PeerOf(line).ToString());
  return joiner != joiners_.end() && joiner->second >= context_.clock.MonotonicNs();
}

// What the guards would say half way.
bool Reconfig::CanGrow() const {
  std::size_t added = 0, absent_new = 0, absent_old = 0;
  for (const auto& [id, line] : to_) {
    const bool is_new = !from_.lines.contains(id);
    if (is_new) ++added;
    if (line.observer || IsThere(id, line)) continue;
    if (!is_new && from_.lines.at(id).observer) return false;
    ++(is_new ? absent_new : absent_old);
  }
  return added == 0 || (absent_old == 0 && absent_new <= 1);
}

// The one that Roster would give it, unless that was used.
ReplicaId Reconfig::NewMemberId(ServerId id, const ServerLine& line) const {
  const std::vector<ReplicaId> removed = context_.host.machine().removed_members();
  ReplicaId member = MakeReplicaId(MemberNameOf(id), line.quorum, context_.config.token);
  while (from_.IdOf(member) || std::find(removed.begin(), removed.end(), member) != removed.end()) {
    member = ReplicaId(context_.random.Next() >> 1 | 1);
  }
  return member;
}

void Reconfig::PlanSteps() {
  steps_.clear();
  for (const auto& [id, line] : from_.lines) {
    const ReplicaId member = from_.members.at(id);
    if (!to_.contains(id)) {
      const Phase phase = line.observer || !IsThere(id, line) ? Phase::kDrop : Phase::kRemove;
      steps_.push_back({member == context_.config.self ? Phase::kLeave : phase, member, coord::RemoveMember{member}});
    } else if (line.observer && !to_.at(id).observer) {
      steps_.push_back({Phase::kPromote, member, coord::PromoteMember{member}});
    }
  }
  for (const auto& [id, line] : to_) {
    if (from_.lines.contains(id)) continue;
    const ReplicaId member = NewMemberId(id, line);
    steps_.push_back({line.observer || IsThere(id, line) ? Phase::kAdd : Phase::kAddAbsent, member,
                      coord::AddMember{member, {PeerUrl(context_.config, settings_.PeerOf(line))}, line.observer}});
  }
}

// By the table, since an attempt whose outcome was lost may have been executed.
bool Reconfig::IsApplied(const Step& step) const {
  const bool removes = std::holds_alternative<coord::RemoveMember>(step.command);
  for (const coord::MemberInfo& member : context_.host.machine().members()) {
    if (member.id == step.member) return !removes && !(step.phase == Phase::kPromote && member.learner);
  }
  return removes;
}

void Reconfig::Proceed() {
  const Step* next = nullptr;
  for (const Step& step : steps_) {
    if (!IsApplied(step) && (next == nullptr || step.phase < next->phase)) next = &step;
  }
  if (next == nullptr) return Finish(Code::kOk);
  roster_.Propose(next->command, [this](const Result<coord::CommandOutcome>& outcome) {
    const std::uint64_t now_ns = context_.clock.MonotonicNs();
    if (outcome.ok()) deadline_ns_ = now_ns + kStepTimeoutNs;
    if (now_ns < deadline_ns_) {  // the guards wait for who was added last
      timer_ = context_.executor.After(outcome.ok() ? 0 : kStepAgainNs, [this] { Proceed(); });
      return;
    }
    LogWarn("reconfig has stopped before its end: " + outcome.status().message());
    Finish(std::nullopt);
  });
}

// After slow steps the leader has put back what was true then.
void Reconfig::Finish(std::optional<Code> code) {
  to_.merge(from_.lines);
  const std::string text = FormatServerLines(roster_.Now(to_).lines);
  if (text == roster_.Read().text) return std::exchange(done_, nullptr)(code);
  roster_.Propose(coord::SetZnodeConfig{text}, [this, code](const Result<coord::CommandOutcome>& outcome) {
    std::exchange(done_, nullptr)(outcome.ok() ? code : std::nullopt);
  });
}

}  // namespace quorate::server::zookeeper
