#include "cli/admin/upgrade/rollout.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <tuple>

#include "cli/common/http_get.h"
#include "cli/common/json.h"
#include "cli/common/output.h"

namespace quorate::cli {
namespace {

std::optional<double> UpgradeGauge(const std::string& metrics, const std::string& name) {
  const std::string before = "\nquorate_upgrade_" + name + " ";
  const std::size_t at = metrics.find(before);
  if (at == std::string::npos) return std::nullopt;
  const double value = std::strtod(metrics.c_str() + at + before.size(), nullptr);
  return value >= 0 && value <= UINT32_MAX ? std::optional(value) : std::nullopt;
}

Status FetchBuildInfo(const client::Endpoint& endpoint, Rollout::Member* member, Rollout* all) {
  const std::optional<std::string> version = HttpGet(endpoint, "/version");
  const std::optional<std::string> metrics = HttpGet(endpoint, "/metrics");
  if (!version || !metrics) return Status::Unavailable("does not say its version");
  const std::string before = R"("quorate":")";
  if (std::size_t at = version->find(before); at != std::string::npos) {
    at += before.size();
    member->version = version->substr(at, version->find_first_of("\" ", at) - at);
  }
  member->knows = static_cast<std::uint32_t>(UpgradeGauge(*metrics, "level_known").value_or(0));
  member->incarnation = static_cast<std::uint64_t>(UpgradeGauge(*metrics, "incarnation").value_or(0));
  all->level = std::max(all->level, static_cast<std::uint32_t>(UpgradeGauge(*metrics, "level").value_or(0)));
  if (const std::optional<double> seconds = UpgradeGauge(*metrics, "rises_in_seconds")) {
    all->rises_in_seconds = std::min(*seconds, all->rises_in_seconds.value_or(*seconds));
  }
  member->needed_by_spaces = UpgradeGauge(*metrics, "spaces_depending") > 0;
  return UpgradeGauge(*metrics, "spaces_behind") > 0 ? Status::Unavailable("has copies of spaces that are catching up")
                                                     : Status::Ok();
}

Result<etcdserverpb::MemberListResponse> ListMembersLinearizable(client::EtcdClient& client) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  return client.MemberList(request);
}

// Not ok: what is wrong with it.
Status ExamineMember(const etcdserverpb::Member& listed, ConnectionArguments connection, Rollout::Member* member,
                     Rollout* all) {
  if (listed.clienturls().empty()) return Status::Unavailable("has never started, or has no port for clients");
  const Result<client::ClientOptions> options = OptionsOf(connection);
  if (!options.ok()) return options.status();
  connection.endpoints.clear();
  for (const std::string& url : listed.clienturls())
    connection.endpoints.append(connection.endpoints.empty() ? "" : ",").append(url);
  const Result<std::vector<client::Endpoint>> endpoints = Endpoints(connection);
  if (!endpoints.ok()) return endpoints.status();
  client::EtcdClient client(*endpoints, *options);
  const Result<etcdserverpb::StatusResponse> status = client.MemberStatus();
  if (!status.ok()) return Status::Unavailable("does not answer: " + status.status().message());
  if (status->header().member_id() != listed.id())
    return Status::Unavailable("is not who answers at " + connection.endpoints);
  member->host = client.current().host;
  member->leads = status->leader() == listed.id();
  // It passes the barrier only with all that was decided.
  const Status current = status->islearner() ? Status::Ok() : ListMembersLinearizable(client).status();
  RETURN_IF_ERROR(FetchBuildInfo(client.current(), member, all));
  if (status->leader() == 0) return Status::Unavailable("knows no leader");
  if (!status->errors().empty()) return Status::Unavailable("says: " + status->errors(0));
  if (status->islearner() && member->votes) return Status::Unavailable("is catching up, and has no vote yet");
  return current.ok() ? current : Status::Unavailable("is behind: " + current.message());
}

}  // namespace

const Rollout::Member* Rollout::Unwell() const {
  const auto found =
      std::find_if(members.begin(), members.end(), [](const Member& one) { return !one.problem.empty(); });
  return found == members.end() ? nullptr : &*found;
}

const Rollout::Member* Rollout::Behind() const {
  for (const Member& member : members) {
    for (const Member& other : members) {
      const int order = ::strverscmp(member.version.c_str(), other.version.c_str());
      if (order < 0 || (order == 0 && member.knows < other.knows)) return &member;
    }
  }
  return nullptr;
}

std::uint32_t Rollout::CommonLevel() const {
  std::uint32_t common = members.empty() ? 0 : members.front().knows;
  for (const Member& member : members) common = std::min(common, member.knows);
  return common;
}

Result<Rollout> SurveyRollout(const ConnectionArguments& connection) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(connection);
  if (!client.ok()) return client.status();
  const Result<etcdserverpb::MemberListResponse> list = ListMembersLinearizable(**client);
  if (!list.ok()) return list.status();
  Rollout rollout;
  for (const etcdserverpb::Member& listed : list->members()) {
    Rollout::Member& member = rollout.members.emplace_back();
    member.name = listed.name().empty() ? Hex(listed.id()) : listed.name();
    member.votes = !listed.islearner();
    member.problem = Printable(ExamineMember(listed, connection, &member, &rollout).message());
  }
  std::sort(rollout.members.begin(), rollout.members.end(),
            [](const auto& a, const auto& b) { return std::tie(a.leads, a.name) < std::tie(b.leads, b.name); });
  return rollout;
}

}  // namespace quorate::cli
