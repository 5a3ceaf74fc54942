#include "agent/local_reads.h"

#include <map>
#include <utility>

#include "frontend/consul/format.h"
#include "frontend/consul/input.h"
#include "frontend/consul/routes/filter.h"

namespace quorate::cli::consul {
namespace {

constexpr std::string_view kOneServicePath = "/v1/agent/service/";

}  // namespace

bool LocalReads::Serves(const std::string& path) {
  return path == "/v1/agent/services" || path == "/v1/agent/checks" || path.starts_with(kOneServicePath);
}

Result<std::string> LocalReads::Read(const std::string& path, const frontend::consul::Request& request,
                                     const frontend::consul::Rights& rights) const {
  frontend::consul::Output out;
  if (path.starts_with(kOneServicePath)) {
    const std::string id = path.substr(kOneServicePath.size());
    const LocalEntry* entry = state_.FindLive(EntryKey::OfService(id));
    if (entry == nullptr) return Status::NotFound("unknown service ID: " + id);
    if (!rights.CanRead(frontend::consul::Resource::kService, entry->service.name)) return frontend::consul::Denied();
    frontend::consul::WriteAgentJson(out, entry->service);
  } else {
    RETURN_IF_ERROR(path == "/v1/agent/checks" ? ListChecks(request["filter"], rights, out.Object())
                                               : ListServices(request["filter"], rights, out.Object()));
  }
  if (request.Has("pretty")) out.Indent();
  return out.Take();
}

Status LocalReads::ListServices(const std::string& filter_text, const frontend::consul::Rights& rights,
                                frontend::consul::Output& out) const {
  const auto write = [](frontend::consul::Output& to, const coord::consul::Service& service) {
    frontend::consul::WriteAgentJson(to, service);
  };
  const auto filter = frontend::consul::Filter::Create(filter_text, *frontend::consul::SchemaSample().service, write);
  RETURN_IF_ERROR(filter.ok() ? filter->Prepare(out) : filter.status());
  for (const auto& [key, entry] : state_.entries()) {
    if (key.is_check || entry.removed || !rights.CanRead(frontend::consul::Resource::kService, entry.service.name))
      continue;
    if (filter->Matches(entry.service, write, out)) write(out.Key(entry.service.id), entry.service);
  }
  return Status::Ok();
}

Status LocalReads::ListChecks(const std::string& filter_text, const frontend::consul::Rights& rights,
                              frontend::consul::Output& out) const {
  const auto write = [](frontend::consul::Output& to, const coord::consul::Check& check) {
    frontend::consul::WriteAgentJson(to, check, nullptr);
  };
  const auto filter = frontend::consul::Filter::Create(filter_text, *frontend::consul::SchemaSample().checks[0], write);
  RETURN_IF_ERROR(filter.ok() ? filter->Prepare(out) : filter.status());
  for (const auto& [key, entry] : state_.entries()) {
    if (!key.is_check || entry.removed || out.full()) continue;
    coord::consul::Check check = entry.check;
    check.node = node_;
    if (const LocalEntry* service = state_.FindLive(EntryKey::OfService(check.service_id))) {
      check.service_name = service->service.name;
      check.service_tags = service->service.tags;
    }
    CheckResult result = checks_.ResultOf(key);
    check.status = std::move(result.status);
    check.output = std::move(result.output);
    if (rights.CanSeeIgnoringNode(check) && filter->Matches(check, write, out)) write(out.Key(check.id), check);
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
