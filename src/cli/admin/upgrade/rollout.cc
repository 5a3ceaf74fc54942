#include "cli/admin/upgrade/rollout.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <tuple>

#include "cli/admin/setup/credentials_client.h"
#include "cli/common/start_command.h"
#include "client/retry.h"
#include "monitor/health/health_report.h"
#include "node/config/config.h"
#include "quorate/spaces.pb.h"
#include "toolkit/blocking_http.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

constexpr std::uint64_t kEntriesBehindMax = 1'000;  // For a replica that cannot prove by a read that it has caught up.

std::optional<double> ParseUpgradeGauge(const std::string& metrics, const std::string& name) {
  const std::string prefix = "\nquorate_upgrade_" + name + " ";
  const std::size_t pos = metrics.find(prefix);
  if (pos == std::string::npos) return std::nullopt;
  const double value = std::strtod(metrics.c_str() + pos + prefix.size(), nullptr);
  return value >= 0 && value <= UINT32_MAX ? std::optional(value) : std::nullopt;
}

Status FetchBuildInfo(const client::Endpoint& endpoint, Rollout::Member* member, Rollout* rollout) {
  const std::optional<std::string> version = HttpGet(endpoint, "/version");
  const std::optional<std::string> metrics = HttpGet(endpoint, "/metrics");
  if (!version || !metrics) return Status::Unavailable("does not say its version");
  const std::string prefix = R"("quorate":")";
  if (std::size_t pos = version->find(prefix); pos != std::string::npos) {
    pos += prefix.size();
    member->version = version->substr(pos, version->find_first_of("\" ", pos) - pos);
  }
  member->max_feature_level = static_cast<std::uint32_t>(ParseUpgradeGauge(*metrics, "level_known").value_or(0));
  member->incarnation = static_cast<std::uint64_t>(ParseUpgradeGauge(*metrics, "incarnation").value_or(0));
  rollout->feature_level =
      std::max(rollout->feature_level, static_cast<std::uint32_t>(ParseUpgradeGauge(*metrics, "level").value_or(0)));
  if (const std::optional<double> seconds = ParseUpgradeGauge(*metrics, "rises_in_seconds")) {
    rollout->level_rise_in_seconds = std::min(*seconds, rollout->level_rise_in_seconds.value_or(*seconds));
  }
  member->needed_by_spaces = ParseUpgradeGauge(*metrics, "spaces_depending") > 0;
  return ParseUpgradeGauge(*metrics, "spaces_behind") > 0
             ? Status::Unavailable("has copies of spaces that are catching up")
             : Status::Ok();
}

Result<etcdserverpb::MemberListResponse> ListMembersLinearizable(client::EtcdClient& client) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  return client.MemberList(request);
}

// In a cluster that lists its nodes' keys, as one from `quorate init` does, the leader promotes each learner that has
// caught up. Elsewhere, an operator decides. Only root may see that list.
Status CheckNoPromotionIsPending(client::EtcdClient& cluster) {
  const Result<v1::CredentialList> list = setup::ListCredentials(cluster);
  if (!list.ok()) return IsAway(list.status()) ? list.status() : Status::Ok();
  const bool will_vote = std::ranges::contains(list->credentials(), v1::Credential::NODE, &v1::Credential::kind);
  return will_vote ? Status::Unavailable("has no vote yet") : Status::Ok();
}

// A learner serves no linearizable read, so this compares log positions.
Status CheckLearner(const etcdserverpb::StatusResponse& learner, client::EtcdClient& cluster) {
  ASSIGN_OR_RETURN(const etcdserverpb::StatusResponse voter, cluster.MemberStatus());
  if (learner.raftappliedindex() == 0 || learner.raftappliedindex() + kEntriesBehindMax < voter.raftindex())
    return Status::Unavailable("is catching up");
  return CheckNoPromotionIsPending(cluster);
}

// Fills in `member` and the cluster-wide fields of `rollout`. An error describes why the member is unhealthy.
Status CheckMemberHealth(const etcdserverpb::Member& listed, client::EtcdClient& cluster,
                         ConnectionArguments connection, Rollout::Member* member, Rollout* rollout) {
  ASSIGN_OR_RETURN(const client::ClientOptions options, OptionsOf(connection));
  connection.endpoints.clear();
  for (const std::string& url : listed.clienturls())
    connection.endpoints.append(connection.endpoints.empty() ? "" : ",").append(url);
  ASSIGN_OR_RETURN(const std::vector<client::Endpoint> endpoints, Endpoints(connection));
  client::EtcdClient client(endpoints, options);
  const Result<etcdserverpb::StatusResponse> status = client.MemberStatus();
  if (!status.ok()) return Status::Unavailable("does not answer: " + status.status().message());
  if (status->header().member_id() != listed.id())
    return Status::Unavailable("is not who answers at " + connection.endpoints);
  member->host = client.current().host;
  member->is_leader = status->leader() == listed.id();
  // A linearizable read succeeds only after the member has applied all committed entries.
  const Status caught_up = status->islearner() ? Status::Ok() : ListMembersLinearizable(client).status();
  RETURN_IF_ERROR(FetchBuildInfo(client.current(), member, rollout));
  if (status->leader() == 0) return Status::Unavailable("knows no leader");
  if (!status->errors().empty()) return Status::Unavailable("says: " + status->errors(0));
  if (status->islearner() && member->is_voter) return Status::Unavailable("is catching up, and has no vote yet");
  if (status->islearner()) return CheckLearner(*status, cluster);
  return caught_up.ok() ? caught_up : Status::Unavailable("is behind: " + caught_up.message());
}

Status CheckReplicasOf(const std::string& node, client::EtcdClient& client, Rollout::Member* member) {
  v1::ListSpacesResponse list;
  RETURN_IF_ERROR(
      client.Invoke("/quorate.v1.Spaces/List", v1::ListSpacesRequest(), &list, client::EtcdClient::Effect::kRead));
  for (const v1::SpaceInfo& space : list.spaces()) {
    const auto replica = std::ranges::find(space.copies(), node, &v1::SpaceInfo::Copy::node);
    if (replica == space.copies().end() || replica->never_votes() || space.leader().empty()) continue;
    member->needed_by_spaces = member->needed_by_spaces || space.settings().copies() < 3;
    const std::uint64_t furthest = std::ranges::max(space.copies(), {}, &v1::SpaceInfo::Copy::applied).applied();
    if (replica->applied() == 0 || replica->applied() + kEntriesBehindMax < furthest)
      return Status::Unavailable("has copies of spaces that are catching up");
  }
  return Status::Ok();
}

// Like CheckMemberHealth, for a member without a client port, such as a tie-breaker. Another member relays its report.
Status CheckRelayedHealth(const etcdserverpb::Member& listed, client::EtcdClient& client, Rollout::Member* member) {
  namespace health = server::health;
  if (listed.name().empty()) return Status::Unavailable("has never started");
  const auto reports = health::DecodeHealthReports(HttpGet(client.current(), "/vitals").value_or(""))
                           .value_or(std::vector<health::HealthReport>());
  const auto report = std::ranges::find(reports, ReplicaId(listed.id()), &health::HealthReport::id);
  const health::MemberStatus* seen = report == reports.end() ? nullptr : reports.front().FindMember(report->id);
  if (seen == nullptr || !seen->reachable) {
    const std::string cause = listed.clienturls().empty() ? "has no port for clients, and " : "";
    return Status::Unavailable(cause + "does not report to the other members");
  }
  const Result<env::HostPort> peer = server::ParseAddress(listed.peerurls().empty() ? "" : listed.peerurls(0));
  if (peer.ok()) member->host = peer->host;
  member->version = report->version;
  member->max_feature_level = static_cast<std::uint32_t>(report->feature_level_max);
  member->incarnation = static_cast<std::uint64_t>(seen->incarnation);
  member->is_leader = report->leader == report->id;
  if (!report->leader) return Status::Unavailable("knows no leader");
  if (report->installing || report->lag_seconds > 1 || seen->is_voter != member->is_voter)
    return Status::Unavailable("is catching up");
  if (report->disk_full || report->alarm_no_space || report->alarm_corrupt || report->integrity.quarantined != 0)
    return Status::Unavailable("has a problem: see quorate doctor");
  if (listed.islearner() && !seen->NeverVotes()) RETURN_IF_ERROR(CheckNoPromotionIsPending(client));
  return report->spaces == 0 ? Status::Ok() : CheckReplicasOf(listed.name(), client, member);
}

}  // namespace

const Rollout::Member* Rollout::FirstUnhealthy() const {
  const auto found =
      std::find_if(members.begin(), members.end(), [](const Member& member) { return !member.problem.empty(); });
  return found == members.end() ? nullptr : &*found;
}

const Rollout::Member* Rollout::FirstOutdated() const {
  for (const Member& member : members) {
    for (const Member& other : members) {
      const int order = ::strverscmp(member.version.c_str(), other.version.c_str());
      if (order < 0 || (order == 0 && member.max_feature_level < other.max_feature_level)) return &member;
    }
  }
  return nullptr;
}

std::uint32_t Rollout::CommonFeatureLevel() const {
  std::uint32_t common = members.empty() ? 0 : members.front().max_feature_level;
  for (const Member& member : members) common = std::min(common, member.max_feature_level);
  return common;
}

Result<Rollout> FetchRollout(const ConnectionArguments& connection) {
  ASSIGN_OR_RETURN(const std::unique_ptr<client::EtcdClient> client, MakeClient(connection));
  ASSIGN_OR_RETURN(const etcdserverpb::MemberListResponse list, ListMembersLinearizable(*client));
  Rollout rollout;
  for (const etcdserverpb::Member& listed : list.members()) {
    Rollout::Member& member = rollout.members.emplace_back();
    member.name = listed.name().empty() ? Hex(listed.id()) : listed.name();
    member.is_voter = !listed.islearner();
    // The admin socket gives no credentials for the members' client ports.
    const bool is_relayed = listed.clienturls().empty() || connection.admin_socket != nullptr;
    const Status healthy = is_relayed ? CheckRelayedHealth(listed, *client, &member)
                                      : CheckMemberHealth(listed, *client, connection, &member, &rollout);
    member.problem = Printable(healthy.message());
  }
  // If all reports were relayed, only the admin socket tells the cluster's level, and the incarnation of its own
  // member.
  if (rollout.feature_level == 0) {
    Rollout::Member local;
    static_cast<void>(FetchBuildInfo(client->current(), &local, &rollout));
    for (int at = 0; at < list.members_size(); ++at) {
      if (list.members(at).id() == list.header().member_id()) rollout.members[at].incarnation = local.incarnation;
    }
  }
  std::sort(rollout.members.begin(), rollout.members.end(),
            [](const auto& a, const auto& b) { return std::tie(a.is_leader, a.name) < std::tie(b.is_leader, b.name); });
  return rollout;
}

Result<Rollout> WaitUntilHealthy(const ConnectionArguments& connection, double seconds,
                                 const Rollout::Member* restarting) {
  client::Retry retry({.pause = std::chrono::milliseconds(200), .timeout = std::chrono::duration<double>(seconds)});
  for (;;) {
    Result<Rollout> rollout = FetchRollout(connection);
    if (rollout.ok() && restarting != nullptr) {
      for (Rollout::Member& member : rollout->members) {
        const bool same = member.name == restarting->name && member.incarnation == restarting->incarnation;
        if (same && member.problem.empty()) member.problem = "has not restarted";
      }
    }
    const StatusCode code = rollout.status().code();
    const bool permanent_error = code == StatusCode::kInvalidArgument || code == StatusCode::kPermissionDenied;
    if ((rollout.ok() && rollout->FirstUnhealthy() == nullptr) || permanent_error || !retry.Pause()) return rollout;
  }
}

Status CheckAllHealthy(const Result<Rollout>& rollout) {
  if (!rollout.ok()) return rollout.status();
  const Rollout::Member* unhealthy = rollout->FirstUnhealthy();
  return unhealthy == nullptr ? Status::Ok()
                              : Status::FailedPrecondition(QuoteForShell(unhealthy->name) + " " + unhealthy->problem);
}

}  // namespace quorate::cli
