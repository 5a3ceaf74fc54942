#include "cli/agent/registrar.h"

#include <algorithm>

#include "base/log.h"
#include "cli/common/output.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"
#include "server/consul/checks/target.h"

namespace quorate::cli::consul {
namespace {

std::vector<std::string> StateKeysOf(const AgentDefinition& definition) {
  std::vector<std::string> names{definition.kind + "/" + definition.id};
  for (const coord::consul::Check& check : definition.checks) names.push_back("check/" + check.id);
  return names;
}

}  // namespace

void Registrar::SetDesired(const std::vector<AgentDefinition>& files) {
  to_register_.assign(files.begin(), files.end());
  for (const auto& entry : state_.file_tokens) to_deregister_.insert(entry.first);
  for (const AgentDefinition& definition : files) {
    for (const std::string& name : StateKeysOf(definition)) {
      to_deregister_.erase(name);
      state_.file_tokens[name] = definition.token;
    }
  }
}

Status Registrar::Apply() {
  if (to_register_.empty() && to_deregister_.empty()) return Status::Ok();
  RETURN_IF_ERROR(state_.Save());  // Save first, so that after a crash the registrations are known to come from files.
  Status failure;
  const auto reachable = [&failure] { return failure.code() != StatusCode::kUnavailable; };
  const auto succeeded = [&failure](const Status& step) {
    if (!step.ok()) failure = step;
    return step.ok();
  };
  std::erase_if(to_deregister_, [&](const std::string& name) { return reachable() && succeeded(Deregister(name)); });
  std::erase_if(to_register_,
                [&](const AgentDefinition& definition) { return reachable() && succeeded(Register(definition)); });
  return failure;
}

Status Registrar::Register(const AgentDefinition& definition) {
  const Status status = BodyOf(servers_.SendAndWait(servers_.MakePut("agent/" + definition.kind + "/register",
                                                                     definition.body, definition.token)))
                            .status();
  if (status.ok()) return checks_.Register(definition, false);
  return {status.code(),
          Printable(definition.file + ": " + definition.kind + " " + definition.id) + ": " + status.message()};
}

Status Registrar::Deregister(const std::string& name) {
  const std::string kind = name.substr(0, name.find('/')), id = name.substr(name.find('/') + 1);
  const ServerRequest server_request = servers_.MakePut(
      "agent/" + kind + "/deregister/" + frontend::consul::EscapeUrl(id), "", state_.file_tokens[name]);
  const Status status = BodyOf(servers_.SendAndWait(server_request)).status();
  if (!status.ok()) {
    return {status.code(), Printable(name) + " cannot be deregistered: " + status.message()};
  }
  state_.file_tokens.erase(name);
  return checks_.Deregister(kind, id);
}

Status Registrar::AdoptExistingChecks(const std::string& node, const std::vector<AgentDefinition>& inherited) {
  const Result<std::string> body =
      BodyOf(servers_.SendAndWait(servers_.MakeGet("health/node/" + frontend::consul::EscapeUrl(node))));
  RETURN_IF_ERROR(body.status());
  frontend::consul::Input input(*body);
  for (const frontend::consul::Value& json : input.root().Items()) {
    const coord::consul::Check check = frontend::consul::ParseCheck(json);
    const std::string& id = check.id;
    if (state_.checks.contains(coord::consul::Lower(id)) || state_.file_tokens.contains("check/" + id)) continue;
    if (server::consul::HasTarget(check.definition)) continue;  // The servers run this check.
    if (const auto definition = std::ranges::find(inherited, id, &AgentDefinition::id); definition != inherited.end()) {
      RETURN_IF_ERROR(Register(*definition));
    } else if (check.type == "http" || check.type == "tcp" || check.type == "grpc" || check.type == "script" ||
               check.type == "docker") {
      const std::string reason = "The agent has no definition of this check: register it again";
      const Status reported =
          BodyOf(servers_.SendAndWait(MakeCheckUpdate(servers_, id, {coord::consul::kCritical, reason}))).status();
      LogWarn("check " + Printable(id) + ": " + reason +
              (reported.ok() ? "" : ". It keeps its status: " + reported.message()));
    }
  }
  return Status::Ok();
}

}  // namespace quorate::cli::consul
