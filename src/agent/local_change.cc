#include "agent/local_change.h"

#include <algorithm>
#include <utility>

#include "frontend/consul/builtin_registrar.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/agent_responses.h"
#include "frontend/json/scanner.h"

namespace quorate::cli::consul {
namespace {

using frontend::consul::Resource;

std::optional<LocalChange> ParseMaintenance(const std::string& service, const frontend::consul::Request& request) {
  const Result<bool> enable = ParseBoolValue(request["enable"]);
  if (!enable.ok()) return std::nullopt;
  const coord::consul::Check check = frontend::consul::MaintenanceCheck("", service, request["reason"]);
  return *enable ? LocalChange{.checks = {check}} : LocalChange{.removed = EntryKey::OfCheck(check.id)};
}

Result<std::optional<LocalChange>> ParseRegistration(bool is_check, const frontend::consul::Request& request) {
  LocalChange change;
  if (is_check) {
    ASSIGN_OR_RETURN(coord::consul::Check check, frontend::consul::ParseAgentCheck(request.body));
    change.checks.push_back(std::move(check));
  } else {
    ASSIGN_OR_RETURN(frontend::consul::Registration registration, frontend::consul::ParseAgentService(request.body));
    const std::string replace = coord::consul::Lower(request["replace-existing-checks"]);
    change = {std::move(registration.service), std::move(registration.checks),
              request.Has("replace-existing-checks") && (replace.empty() || replace == "true")};
  }
  const auto is_reserved = [](const coord::consul::Check& check) { return IsReserved(EntryKey::OfCheck(check.id)); };
  if ((change.service && IsReserved(EntryKey::OfService(change.service->id))) ||
      std::ranges::any_of(change.checks, is_reserved)) {
    return Status::InvalidArgument("quorate: the ids consul, serfHealth and _member_host:* are reserved");
  }
  return std::optional(std::move(change));
}

Status AuthorizeServiceName(const std::string& name, const frontend::consul::Rights& rights) {
  return rights.CanWrite(Resource::kService, name) ? Status()
                                                   : frontend::consul::Denied("Missing service:write on " + name);
}

}  // namespace

bool IsReserved(const EntryKey& key) {
  return key == EntryKey::OfService("consul") || key == EntryKey::OfCheck(coord::consul::kSerfHealth) ||
         (key.is_check && key.id.starts_with(frontend::consul::kHostCheckPrefix));
}

Result<std::optional<LocalChange>> ParseChange(const std::string& path, const frontend::consul::Request& request) {
  const auto name_after = [&path](std::string_view prefix) {
    return path.starts_with(prefix) ? path.substr(prefix.size()) : std::string();
  };
  if (path == "/v1/agent/service/register") return ParseRegistration(false, request);
  if (path == "/v1/agent/check/register") return ParseRegistration(true, request);
  std::optional<LocalChange> change;
  if (const std::string id = name_after("/v1/agent/service/deregister/"); !id.empty())
    change = LocalChange{.removed = EntryKey::OfService(id)};
  if (const std::string id = name_after("/v1/agent/check/deregister/"); !id.empty())
    change = LocalChange{.removed = EntryKey::OfCheck(id)};
  if (const std::string id = name_after("/v1/agent/service/maintenance/");
      !id.empty() || path == "/v1/agent/maintenance")
    change = ParseMaintenance(id, request);
  return change;
}

Status AuthorizeCheck(const coord::consul::Check& check, const frontend::consul::Rights& rights,
                      const AgentState& state, const std::string& node) {
  const LocalEntry* service = state.Find(EntryKey::OfService(check.service_id));
  const std::string& name = service == nullptr ? check.service_name : service->service.name;
  if (!name.empty()) return AuthorizeServiceName(name, rights);
  return rights.CanWrite(Resource::kNode, node) ? Status() : frontend::consul::Denied("Missing node:write on " + node);
}

Status AuthorizeLocalChange(const LocalChange& change, const frontend::consul::Rights& rights, const AgentState& state,
                            const std::string& node) {
  const auto authorize_stored = [&](const EntryKey& key) {
    const LocalEntry* entry = state.Find(key);
    if (entry == nullptr) return Status();
    return key.is_check ? AuthorizeCheck(entry->check, rights, state, node)
                        : AuthorizeServiceName(entry->service.name, rights);
  };
  if (change.removed) return authorize_stored(*change.removed);
  if (change.service) {
    RETURN_IF_ERROR(AuthorizeServiceName(change.service->name, rights));
    RETURN_IF_ERROR(authorize_stored(EntryKey::OfService(change.service->id)));
  }
  for (const coord::consul::Check& check : change.checks) {
    // While the agent is adopting, only the servers know the check's service.
    const bool service_is_known = check.service_id.empty() || state.Find(EntryKey::OfService(check.service_id));
    if (service_is_known) RETURN_IF_ERROR(AuthorizeCheck(check, rights, state, node));
    RETURN_IF_ERROR(authorize_stored(EntryKey::OfCheck(check.id)));
  }
  return Status::Ok();
}

Status RequireServiceOfCheck(const LocalChange& change, const AgentState& state) {
  if (change.service || change.checks.empty()) return Status::Ok();
  const coord::consul::Check& check = change.checks.front();
  if (check.service_id.empty() || state.FindLive(EntryKey::OfService(check.service_id))) return Status::Ok();
  const std::string id = frontend::json::Quoted(check.service_id);
  return check.type == kMaintenanceType ? Status::NotFound("No service registered with ID " + id)
                                        : Status::Internal("ServiceID " + id + " does not exist");
}

}  // namespace quorate::cli::consul
