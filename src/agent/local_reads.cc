#include "agent/local_reads.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <utility>

#include "frontend/consul/input.h"
#include "frontend/consul/routes/agent_responses.h"
#include "frontend/consul/routes/filter.h"
#include "frontend/consul/routes/format.h"

namespace quorate::cli::consul {
namespace {

constexpr std::string_view kOneServicePath = "/v1/agent/service/";
constexpr std::string_view kHealthByIdPath = "/v1/agent/health/service/id/";
constexpr std::string_view kHealthByNamePath = "/v1/agent/health/service/name/";

}  // namespace

bool LocalReads::Serves(const std::string& path) {
  return path == "/v1/agent/services" || path == "/v1/agent/checks" || path.starts_with(kOneServicePath) ||
         IsHealthPath(path);
}

bool LocalReads::IsHealthPath(const std::string& path) {
  return path.starts_with(kHealthByIdPath) || path.starts_with(kHealthByNamePath);
}

bool LocalReads::DependsOnServers() const {
  return std::ranges::any_of(
      state_.entries(), [](const auto& entry) { return entry.second.foreign || entry.second.check.type == "alias"; });
}

Result<net::HttpResponse> LocalReads::Read(const std::string& path, const frontend::consul::Request& request,
                                           const frontend::consul::Rights& rights) const {
  frontend::consul::Output out;
  net::HttpResponse response{200, "application/json"};
  if (IsHealthPath(path)) {
    ASSIGN_OR_RETURN(response, ReadHealth(path, request.wants_text, rights, out));
    if (request.wants_text) return response;
  } else if (path.starts_with(kOneServicePath)) {
    const std::string id = path.substr(kOneServicePath.size());
    const LocalEntry* entry = state_.FindLive(EntryKey::OfService(id));
    if (entry == nullptr) return Status::NotFound("unknown service ID: " + id);
    if (!rights.CanRead(frontend::consul::Resource::kService, entry->service.name)) return frontend::consul::Denied();
    const std::string hash = frontend::consul::ContentHashOf(entry->service);
    response.headers.emplace_back("X-Consul-ContentHash", hash);
    frontend::consul::WriteAgentJson(out, entry->service, hash);
  } else {
    RETURN_IF_ERROR(path == "/v1/agent/checks" ? ListChecks(request["filter"], rights, out.Object())
                                               : ListServices(request["filter"], rights, out.Object()));
  }
  if (request.Has("pretty")) out.Indent();
  response.body = out.Take();
  return response;
}

coord::consul::Check LocalReads::CurrentCheck(const EntryKey& key) const {
  coord::consul::Check check = state_.Find(key)->check;
  check.node = node_;
  if (const LocalEntry* service = state_.FindLive(EntryKey::OfService(check.service_id))) {
    check.service_name = service->service.name;
    check.service_tags = service->service.tags;
  }
  CheckResult result = checks_.ResultOf(key);
  check.status = std::move(result.status);
  check.output = std::move(result.output);
  if (check.type == "alias" && check.definition.alias_node.empty()) {
    const std::string status = StatusOfAliasTo(EntryKey::OfService(check.definition.alias_service));
    if (std::exchange(check.status, status) != status) check.output.clear();
  }
  return check;
}

std::string LocalReads::StatusOfAliasTo(const EntryKey& service) const {
  std::string worst = state_.FindLive(service) == nullptr ? coord::consul::kCritical : coord::consul::kPassing;
  for (const EntryKey& key : state_.ChecksOf(service)) {
    if (state_.FindLive(key) == nullptr || worst == coord::consul::kCritical) continue;
    if (const CheckResult result = checks_.ResultOf(key); result.status != coord::consul::kPassing)
      worst = result.status;
  }
  return worst;
}

Result<net::HttpResponse> LocalReads::ReadHealth(const std::string& path, bool as_text,
                                                 const frontend::consul::Rights& rights,
                                                 frontend::consul::Output& out) const {
  using frontend::consul::Resource;
  const bool by_name = path.starts_with(kHealthByNamePath);
  const std::string wanted = path.substr((by_name ? kHealthByNamePath : kHealthByIdPath).size());
  if (wanted.empty())
    return Status::InvalidArgument(by_name ? "Bad request: Missing service Name" : "Bad request: Missing serviceID");
  if (by_name && !rights.CanRead(Resource::kService, wanted)) return frontend::consul::Denied();
  const EntryKey wanted_id = EntryKey::OfService(wanted);
  frontend::consul::ServiceHealth health{wanted, by_name};
  std::deque<coord::consul::Check> checks;  // The instances point to these.
  const auto node_checks = std::make_shared<coord::consul::Checks>();
  for (const auto& [key, entry] : state_.entries()) {
    if (entry.removed) continue;
    if (key.is_check && entry.check.service_id.empty()) node_checks->push_back(&checks.emplace_back(CurrentCheck(key)));
    if (by_name ? entry.service.name != wanted : key != wanted_id) continue;
    if (!rights.CanRead(Resource::kService, entry.service.name)) return frontend::consul::Denied();
    health.instances.push_back({.service = &entry.service, .node_checks = node_checks});
    for (const EntryKey& check : state_.ChecksOf(key)) {
      if (state_.FindLive(check)) health.instances.back().checks.push_back(&checks.emplace_back(CurrentCheck(check)));
    }
  }
  if (!as_text) health.WriteDetails(out);
  return health.Summarize(as_text);
}

Status LocalReads::ListServices(const std::string& filter_text, const frontend::consul::Rights& rights,
                                frontend::consul::Output& out) const {
  const auto filter = frontend::consul::Filter::Create(filter_text, frontend::consul::ServiceSchema());
  RETURN_IF_ERROR(filter.ok() ? filter->Prepare(out) : filter.status());
  for (const auto& [key, entry] : state_.entries()) {
    if (key.is_check || entry.removed || !rights.CanRead(frontend::consul::Resource::kService, entry.service.name))
      continue;
    if (filter->Matches({.service = &entry.service}, out))
      frontend::consul::WriteAgentJson(out.Key(entry.service.id), entry.service);
  }
  return Status::Ok();
}

Status LocalReads::ListChecks(const std::string& filter_text, const frontend::consul::Rights& rights,
                              frontend::consul::Output& out) const {
  const auto filter = frontend::consul::Filter::Create(filter_text, frontend::consul::CheckSchema());
  RETURN_IF_ERROR(filter.ok() ? filter->Prepare(out) : filter.status());
  for (const auto& [key, entry] : state_.entries()) {
    if (!key.is_check || entry.removed || out.full()) continue;
    const coord::consul::Check check = CurrentCheck(key);
    if (rights.CanSeeIgnoringNode(check) && filter->Matches({.check = &check}, out))
      frontend::consul::WriteAgentJson(out.Key(check.id), check, nullptr);
  }
  return Status::Ok();
}

std::string LocalReads::WithLatestProbes(const std::string& json) const {
  frontend::consul::Input input(json);
  std::map<std::size_t, std::pair<std::size_t, std::string>> replacements;  // By offset: old size and new text.
  const auto replace = [&](frontend::consul::Value value, const std::string& text) {
    if (!value) return;
    replacements[value.raw().data() - json.data()] = {value.raw().size(),
                                                      frontend::consul::Output().Text({}, text).Take()};
  };
  for (const auto& [id, check] : input.root().Members()) {
    const CheckResult* probe = checks_.LatestProbe(EntryKey::OfCheck(id));
    if (probe == nullptr) continue;
    replace(check["Status"], probe->status);
    replace(check["Output"], probe->output);
  }
  std::string result;
  std::size_t copied = 0;
  for (const auto& [offset, replacement] : replacements) {
    result.append(json, copied, offset - copied).append(replacement.second);
    copied = offset + replacement.first;
  }
  return result.append(json, copied);
}

}  // namespace quorate::cli::consul
