#include "cli/agent/registrar.h"

#include <algorithm>

#include "base/log.h"
#include "cli/common/output.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/texts.h"
#include "server/consul/checks/target.h"

namespace quorate::cli::consul {
namespace {

std::vector<std::string> NamesInMemory(const Defined& defined) {
  std::vector<std::string> names{defined.kind + "/" + defined.id};
  for (const coord::consul::Check& check : defined.checks) names.push_back("check/" + check.id);
  return names;
}

}  // namespace

void Registrar::Want(const std::vector<Defined>& files) {
  to_register_.assign(files.begin(), files.end());
  for (const auto& known : memory_.from_files) to_withdraw_.insert(known.first);
  for (const Defined& defined : files) {
    for (const std::string& name : NamesInMemory(defined)) {
      to_withdraw_.erase(name);
      memory_.from_files[name] = defined.token;
    }
  }
}

Status Registrar::Apply() {
  if (to_register_.empty() && to_withdraw_.empty()) return Status::Ok();
  RETURN_IF_ERROR(memory_.Save());  // first: what a crash leaves registered is still known to be a file's
  Status failure;
  const auto reachable = [&failure] { return failure.code() != StatusCode::kUnavailable; };
  const auto done = [&failure](const Status& step) {
    if (!step.ok()) failure = step;
    return step.ok();
  };
  std::erase_if(to_withdraw_, [&](const std::string& name) { return reachable() && done(Withdraw(name)); });
  std::erase_if(to_register_, [&](const Defined& defined) { return reachable() && done(Register(defined)); });
  return failure;
}

Status Registrar::Register(const Defined& defined) {
  const Status status =
      BodyOf(servers_.Await(servers_.Put("agent/" + defined.kind + "/register", defined.body, defined.token))).status();
  if (status.ok()) return checks_.Register(defined, false);
  return {status.code(), Printable(defined.file + ": " + defined.kind + " " + defined.id) + ": " + status.message()};
}

Status Registrar::Withdraw(const std::string& name) {
  const std::string kind = name.substr(0, name.find('/')), id = name.substr(name.find('/') + 1);
  const Question question =
      servers_.Put("agent/" + kind + "/deregister/" + frontend::consul::EscapeUrl(id), "", memory_.from_files[name]);
  const Status done = BodyOf(servers_.Await(question)).status();
  if (!done.ok()) {
    return {done.code(), Printable(name) + " cannot be deregistered: " + done.message()};
  }
  memory_.from_files.erase(name);
  return checks_.Deregister(kind, id);
}

Status Registrar::Adopt(const std::string& node, const std::vector<Defined>& inherited) {
  const Result<std::string> listed =
      BodyOf(servers_.Await(servers_.Get("health/node/" + frontend::consul::EscapeUrl(node))));
  RETURN_IF_ERROR(listed.status());
  frontend::consul::Input input(*listed);
  for (const frontend::consul::Value& json : input.root().Items()) {
    const coord::consul::Check check = frontend::consul::ParseCheck(json);
    const std::string& id = check.id;
    if (memory_.checks.contains(coord::consul::Lower(id)) || memory_.from_files.contains("check/" + id)) continue;
    if (server::consul::HasTarget(check.definition)) continue;  // the servers' own
    if (const auto defined = std::ranges::find(inherited, id, &Defined::id); defined != inherited.end()) {
      RETURN_IF_ERROR(Register(*defined));
    } else if (check.type == "http" || check.type == "tcp" || check.type == "grpc" || check.type == "script" ||
               check.type == "docker") {
      const std::string why = "The agent has no definition of this check: register it again";
      const Status reported = BodyOf(servers_.Await(ReportOf(servers_, id, {coord::consul::kCritical, why}))).status();
      LogWarn("check " + Printable(id) + ": " + why + (reported.ok() ? "" : ". It keeps its status: " + reported.message()));
    }
  }
  return Status::Ok();
}

}  // namespace quorate::cli::consul
