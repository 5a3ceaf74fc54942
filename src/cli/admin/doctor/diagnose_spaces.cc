// Implements the functions of gather.h that ask about spaces.
#include <algorithm>

#include "cli/admin/doctor/gather.h"
#include "cli/admin/space/spaces_client.h"
#include "coord/space/errors.h"
#include "coord/space/types.h"
#include "monitor/health/diagnosis.h"
#include "quorate/traffic.pb.h"
#include "server/services/space_overview.h"
#include "toolkit/output.h"

namespace quorate::cli::doctor {
namespace {

Result<v1::ListSpacesResponse> FetchSpaceList(const ConnectionArguments& connection) {
  ASSIGN_OR_RETURN(const std::unique_ptr<client::EtcdClient> client, MakeClient(connection));
  v1::ListSpacesRequest request;
  request.set_serializable(true);
  v1::ListSpacesResponse list;
  RETURN_IF_ERROR(space::SpacesClient(*client, false).Read("List", request, &list));
  return list;
}

// A URL that the user did not give may be the admin port, so this prefers the member's client URL to it.
std::string ClientUrlOf(const ProbeResult& probe) {
  const health::HealthReport& report = probe.reports.front();
  const health::MemberStatus* member = report.FindMember(report.id);
  return probe.user_specified || member == nullptr || member->client_url.empty() ? probe.url : member->client_url;
}

health::Remedy ListFailureRemedy(const Status& failure, const ProbeResult& probe) {
  const bool timed_out = failure.code() == StatusCode::kDeadlineExceeded || failure.code() == StatusCode::kUnavailable;
  if (timed_out && !health::ClusterHealth(probe.reports).best_report().leader)
    return {"Logging in needs a leader. Run the doctor again when the cluster has one"};
  return {
      "Connect to a client port, as the user root of the space default. With --require-auth, use root's profile or "
      "certificate",
      "quorate doctor --user root"};
}

}  // namespace

Result<health::Findings> DiagnoseSpaces(Facts& facts, ConnectionArguments connection) {
  const std::string selected_space = std::exchange(connection.space, {});
  // Query the member that relayed the most health reports, because it is in contact with the most peers.
  const ProbeResult* best = nullptr;
  for (const ProbeResult& probe : facts.probes) {
    if (probe.reports.size() > (best == nullptr ? 0 : best->reports.size())) best = &probe;
  }
  if (best == nullptr) return health::Findings();
  if (connection.admin_socket == nullptr) connection.endpoints = ClientUrlOf(*best);
  facts.admin_connection = connection;
  const health::HealthReport& report = best->reports.front();
  const bool only_default = selected_space == coord::kDefaultSpace || (report.spaces == 0 && selected_space.empty());
  const auto has_zone = [](const health::MemberStatus& member) { return !member.zone.empty(); };
  if (only_default && std::ranges::none_of(report.members, has_zone)) return health::Findings();
  Result<v1::ListSpacesResponse> list = FetchSpaceList(connection);
  if (!list.ok()) {
    // A space may be down, so the verdict must not say that the cluster is healthy.
    return health::Findings{{only_default ? health::Severity::kNote : health::Severity::kWarning,
                             health::Check::kSpaces,
                             "",
                             "the spaces were not checked: " + list.status().message(),
                             {ListFailureRemedy(list.status(), *best)}}};
  }
  if (!selected_space.empty()) {
    auto& spaces = *list->mutable_spaces();
    const auto is_other = [&](const v1::SpaceInfo& space) { return space.settings().name() != selected_space; };
    spaces.erase(std::remove_if(spaces.begin(), spaces.end(), is_other), spaces.end());
    if (spaces.empty() && !only_default) return coord::errors::NoSuchSpace(selected_space);
  }
  for (const v1::SpaceInfo& space : list->spaces()) {
    if (space.state() != "deleting" && space.state() != "restoring")
      facts.serving_spaces.push_back({GroupId(space.id()), space.settings().name(), space.created_unix_ms()});
  }
  health::Findings findings = server::CheckSpaces(*list, facts.wall_ms);
  std::ranges::move(server::CheckZones(*list, selected_space.empty() || only_default), std::back_inserter(findings));
  return findings;
}

void NameLargestPrefixes(const Facts& facts, health::Findings* findings) {
  constexpr int kPrefixesShown = 3;
  for (health::Finding& finding : *findings) {
    if (finding.full_space.empty()) continue;
    v1::TopRequest request;
    request.set_space(finding.full_space);
    v1::TopResponse storage;
    const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(facts.admin_connection);
    if (!client.ok() || !space::SpacesClient(**client, false).CallTraffic("Storage", request, &storage).ok())
      finding.details.push_back("root can list the largest prefixes with: quorate top --storage " + finding.full_space);
    for (int i = 0; i < std::min(kPrefixesShown, storage.prefixes_size()); ++i) {
      const v1::UsageRow& row = storage.prefixes(i);
      finding.details.push_back(Printable(
          health::Concat("in ", row.space(), ", the ", row.protocol(), " prefix \"", row.name(), "\" uses ",
                         health::FormatBytes(static_cast<std::int64_t>(row.stored_bytes())), ", of which ",
                         health::FormatBytes(static_cast<std::int64_t>(row.history_bytes())), " is history")));
    }
  }
}

void NameBusiestSpaces(const Facts& facts, health::Findings* findings) {
  constexpr std::uint32_t kSpacesShown = 3;
  constexpr std::uint64_t kMicrosecondsPerPercent = 10'000;
  const auto finding = std::ranges::find(*findings, health::Check::kCpu, &health::Finding::check);
  if (finding == findings->end()) return;

  v1::TopRequest request;
  request.set_sort_by("cpu_microseconds");
  request.set_rows(kSpacesShown);
  v1::TopResponse top;
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(facts.admin_connection);
  if (!client.ok() || !space::SpacesClient(**client, false).CallTraffic("Top", request, &top).ok()) return;

  for (const v1::SpaceUsage& usage : top.spaces()) {
    finding->details.push_back(
        Printable(health::Concat("the requests of space ", usage.space(), " take ",
                                 usage.cpu_microseconds() / kMicrosecondsPerPercent, " % of a core, and it holds ",
                                 health::FormatBytes(static_cast<std::int64_t>(usage.memory_bytes())), " of memory")));
  }
}

}  // namespace quorate::cli::doctor
