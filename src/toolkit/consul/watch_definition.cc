#include "toolkit/consul/watch_definition.h"

#include <cstdlib>

#include "frontend/consul/input.h"
#include "frontend/consul/text_util.h"

namespace quorate::cli::consul {
namespace {

using frontend::consul::EscapeUrl;
using frontend::consul::Value;

coord::consul::Strings OneOrManyStrings(Value value) {
  return value.kind() == frontend::json::Kind::kString ? coord::consul::Strings{value.Text()} : value.List();
}

std::string WatchParameter(const std::string& name, const std::string& value) {
  return value.empty() ? "" : name + "=" + EscapeUrl(value) + "&";
}

// Reads only the fields that `type` allows, so that the caller can reject the others.
std::string QueryOfWatch(const std::string& type, Value watch) {
  const auto required = [&](const char* name) {
    const std::string text = watch[name].Text();
    if (text.empty()) watch.Fail("the type " + type + " needs `" + name + "`");
    return EscapeUrl(text.substr(text.starts_with('/') ? 1 : 0));
  };
  if (type == "event") return "event/list?" + WatchParameter("name", watch["name"].Text());
  if (type == "agent_service") return "agent/service/" + required("ServiceID") + "?";
  // There is no service mesh. These two are valid in Consul, so their queries fail instead of the agent's start.
  if (type == "connect_roots") return "agent/connect/ca/roots?";
  if (type == "connect_leaf") return "agent/connect/ca/leaf/" + required("service") + "?";
  std::string options = watch["stale"].Bool() ? "?stale&" : "?";
  if (type == "key") return "kv/" + required("key") + options;
  if (type == "keyprefix") return "kv/" + required("prefix") + options + "recurse&";
  options += WatchParameter("filter", watch["filter"].Text());
  if (type == "services" || type == "nodes") return "catalog/" + type + options;
  if (type == "service") {
    for (const std::string& tag : OneOrManyStrings(watch["tag"])) options += WatchParameter("tag", tag);
    return "health/service/" + required("service") + options + (watch["passingonly"].Bool() ? "passing&" : "");
  }
  if (type != "checks")
    watch.Fail("the type must be key, keyprefix, services, nodes, service, checks, event or agent_service");
  const std::string service = EscapeUrl(watch["service"].Text()), state = EscapeUrl(watch["state"].Text());
  if (service.empty()) return "health/state/" + (state.empty() ? "any" : state) + options;
  if (!state.empty()) watch.Fail("`service` and `state` are mutually exclusive");
  return "health/checks/" + service + options;
}

coord::consul::CheckDefinition ParseHttpHandler(Value config) {
  coord::consul::CheckDefinition http{.http = config["path"].Text(),
                                      .method = config["method"].Text(),
                                      .tls_skip_verify = config["TLSSkipVerify"].Bool(),
                                      .timeout_ns = config["timeout"].Duration()};
  if (http.http.empty()) config.Fail("an HTTP handler needs `path` in http_handler_config");
  if (http.method.empty()) http.method = "POST";
  for (const auto& [name, values] : config["header"].Members()) {
    for (const std::string& value : OneOrManyStrings(values))
      http.header.push_back({coord::consul::Lower(name), value});
  }
  return http;
}

}  // namespace

Result<WatchDefinition> ParseWatch(std::string_view json) {
  frontend::consul::Input input(json);
  const Value fields = input.root();
  WatchDefinition watch;
  watch.type = fields["type"].Text();
  watch.token = fields["token"].Text();
  if (const char* token = std::getenv("CONSUL_HTTP_TOKEN"); token != nullptr && watch.token.empty())
    watch.token = token;
  watch.query = QueryOfWatch(watch.type, fields) + WatchParameter("dc", fields["datacenter"].Text());
  watch.command = OneOrManyStrings(fields["args"]);
  const std::string script = fields["handler"].Text(), kind = fields["HandlerType"].Text();
  if (!kind.empty() && kind != "script" && kind != "http") fields.Fail("handler_type must be script or http");
  const int handlers = int{!watch.command.empty()} + int{!script.empty()} + int{kind == "http"};
  if (handlers != 1) fields.Fail("give exactly one of `args`, `handler` and handler_type = \"http\"");
  if (kind == "http") watch.http = ParseHttpHandler(fields["HTTPHandlerConfig"]);
  if (const char* shell = std::getenv("SHELL"); !script.empty())
    watch.command = {shell != nullptr && *shell != '\0' ? shell : "/bin/sh", "-c", script};
  fields.RejectUnknownFields();
  RETURN_IF_ERROR(input.status("invalid watch: "));
  return watch;
}

}  // namespace quorate::cli::consul
