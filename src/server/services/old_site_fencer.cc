#include "server/services/old_site_fencer.h"

#include <algorithm>
#include <utility>

#include "base/hex.h"
#include "base/log.h"
#include "base/time_units.h"
#include "env/posix/peer_connection.h"
#include "lifecycle/lineage.h"
#include "node/membership/join.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kFenceIntervalNs = 500 * kMillisecond;
constexpr std::uint64_t kFenceTimeoutNs = 3 * kSecond;
constexpr std::uint64_t kCallRememberedNs = 15 * kSecond;
constexpr std::uint64_t kAnswerLeavesNs = 20 * kMillisecond;

std::string ProblemOf(std::optional<FenceAnswer> answer) {
  if (!answer) return "runs a node that does not understand the call to stop, because of its version or its peer TLS";
  if (answer == FenceAnswer::kNotAuthenticated)
    return "runs a node of the old cluster, which obeys only a caller that its peer TLS authenticates";
  if (answer == FenceAnswer::kRival)
    return "runs a node of a cluster that was also promoted or recovered from the old one";
  return answer == FenceAnswer::kUnrelated ? "runs a node of another cluster" : "";
}

}  // namespace

// One request to one peer address. If nobody answers, the call goes on to the old member's client addresses. It writes
// its result to the target that owns it.
class OldSiteFencer::Call {
 public:
  Call(OldSiteFencer& owner, HostPort address, Target& target)
      : owner_(owner),
        address_(std::move(address)),
        target_(target),
        call_(owner.executor_, address_, owner.tls_.get(), EncodeFenceRequest(owner.lineage_), kFenceTimeoutNs,
              [this](const env::PeerCall::Outcome& outcome) { OnOutcome(outcome); }) {}

  bool finished() const { return finished_; }

 private:
  void OnOutcome(const env::PeerCall::Outcome& outcome) {
    if (outcome.answered) {
      OnAnswer(DecodeFenceAnswer(outcome.answer));
    } else if (!outcome.failure.empty()) {
      Finish("answers, but cannot be told to stop: " + outcome.failure);
    } else {
      const coord::PlacementPolicy& policy = owner_.manager_.context().table().policy();
      probe_.emplace(owner_.probe_context_, OldClientAddresses(policy, address_),
                     [this](const std::string& problem) { Finish(problem); });
    }
  }

  void OnAnswer(std::optional<FenceAnswer> answer) {
    if (answer == FenceAnswer::kFenced) {
      LogWarn("fenced the old cluster's node at " + address_.ToString());
      target_.fenced = true;
    }
    Finish(ProblemOf(answer));
  }

  void Finish(const std::string& problem) {
    finished_ = true;
    if (!problem.empty() && problem != target_.problem)
      LogError("the old site is NOT fenced: " + address_.ToString() + " " + problem + ". Stop that node");
    target_.problem = problem;
  }

  OldSiteFencer& owner_;
  const HostPort address_;
  Target& target_;
  bool finished_ = false;
  std::optional<OldClientProbe> probe_;
  env::PeerCall call_;
};

OldSiteFencer::OldSiteFencer(const ServeConfig& config, spaces::SpaceManager& manager, env::AsioExecutor& executor,
                             net::Reactor& reactor, std::shared_ptr<env::TlsContext> tls,
                             std::function<void()> on_fenced)
    : lineage_{config.cluster, SupersededClusters(config.token)},
      manager_(manager),
      executor_(executor),
      tls_(std::move(tls)),
      on_fenced_(std::move(on_fenced)),
      probe_context_{reactor, executor, nullptr, config.cluster} {
  if (!lineage_.superseded.empty()) probe_context_.tls = OldClientProbe::OpenDiallingTls(config.etcd_tls);
}

OldSiteFencer::~OldSiteFencer() = default;

void OldSiteFencer::Tick() {
  spaces::SpaceContext& context = manager_.context();
  if (lineage_.superseded.empty() || context.now_ns() < next_round_ns_) return;
  next_round_ns_ = context.now_ns() + kFenceIntervalNs;
  const std::vector<Member> members = AddressesOf(context.system_group.machine().members());
  std::set<std::string> listed;
  for (const HostPort& address : OldAddresses(context.table().policy(), lineage_.superseded)) {
    const auto member = std::ranges::find(members, address, &Member::peer);
    if (member != members.end() && !member->name.empty()) {  // It has started as a member of this cluster.
      Forget(address);
      continue;
    }
    listed.insert(address.ToString());
    Target& target = targets_[address.ToString()];
    if (target.call == nullptr || target.call->finished()) target.call = std::make_unique<Call>(*this, address, target);
  }
  std::erase_if(targets_, [&listed](const auto& target) { return !listed.contains(target.first); });
}

void OldSiteFencer::Forget(const HostPort& address) {
  if (NodeIdOf(manager_.context().system_group.backend().cluster().leader) != manager_.context().self) return;
  const auto forget = [address](coord::PlacementPolicy& policy, const spaces::Nodes&) {
    return ForgetOldAddress(address, &policy) ? Status() : Status::NotFound("it is forgotten already");
  };
  manager_.admin().SetPolicy(forget, [](const Status&) {});  // After a failure, the next round tries again.
}

std::optional<std::string> OldSiteFencer::HandleRequest(std::string_view request, bool authenticated) {
  const std::optional<ClusterLineage> caller = DecodeFenceRequest(request);
  if (!caller) return std::nullopt;
  const FenceAnswer answer = AnswerFenceRequest(*caller, lineage_, authenticated);
  if (answer == FenceAnswer::kFenced && !std::exchange(obeying_, true)) stop_timer_.Set(kAnswerLeavesNs, on_fenced_);
  if (answer == FenceAnswer::kNotAuthenticated) {
    const std::uint64_t now_ns = manager_.context().now_ns();
    if (now_ns >= called_until_ns_) {
      LogError("cluster " + Hex(caller->cluster.value) +
               " says that it has replaced this cluster by a promotion. This node is NOT fenced, "
               "because no peer TLS authenticates the caller. If a standby was promoted, stop this node");
    }
    called_until_ns_ = now_ns + kCallRememberedNs;
  }
  return EncodeFenceAnswer(answer);
}

health::OldSite OldSiteFencer::Report() const {
  health::OldSite report;
  report.told_to_stop = manager_.context().now_ns() < called_until_ns_;
  for (const auto& [address, target] : targets_) report.addresses.push_back({address, target.problem, target.fenced});
  return report;
}

}  // namespace quorate::server
