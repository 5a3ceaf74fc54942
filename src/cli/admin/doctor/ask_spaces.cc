// See gather.h.
#include "cli/admin/doctor/gather.h"
#include "cli/admin/space/spaces_client.h"
#include "coord/space/texts.h"
#include "coord/space/types.h"
#include "server/services/overview.h"

namespace quorate::cli::doctor {
namespace {

Result<v1::ListSpacesResponse> SpacesAt(const ConnectionArguments& how) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(how);
  if (!client.ok()) return client.status();
  v1::ListSpacesRequest request;
  request.set_serializable(true);
  v1::ListSpacesResponse list;
  RETURN_IF_ERROR(space::SpacesClient(**client, false).Read("List", request, &list));
  return list;
}

}  // namespace

Result<health::Findings> DiagnoseSpaces(const Facts& facts, ConnectionArguments how) {
  const std::string only = std::exchange(how.space, {});
  // Who hears the most knows the most.
  const Reply* best = nullptr;
  for (const Reply& reply : facts.replies) {
    if (reply.reports.size() > (best == nullptr ? 0 : best->reports.size())) best = &reply;
  }
  if (best == nullptr || only == coord::kDefaultSpace || (best->reports.front().spaces == 0 && only.empty()))
    return health::Findings();
  how.endpoints = best->url;
  for (const health::MemberStatus& member : best->reports.front().members) {  // that may be the admin port
    if (member.id == best->reports.front().id && !best->named) how.endpoints = member.client_url;
  }
  Result<v1::ListSpacesResponse> list = SpacesAt(how);
  if (!list.ok()) {
    return health::Findings{{health::Severity::kNote,
                             health::Check::kSpaces,
                             "",
                             "the spaces were not looked at: " + list.status().message(),
                             {{"Ask a client port, as root", "quorate doctor --user root"}}}};
  }
  if (only.empty()) return server::spaces::CheckSpaces(*list, facts.wall_ms);
  v1::ListSpacesResponse one;
  for (const v1::SpaceInfo& space : list->spaces()) {
    if (space.settings().name() == only) *one.add_spaces() = space;
  }
  if (one.spaces().empty()) return coord::errors::NoSuchSpace(only);
  return server::spaces::CheckSpaces(one, facts.wall_ms);
}

}  // namespace quorate::cli::doctor
