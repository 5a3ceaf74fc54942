#include "cli/consul_compat/api_client.h"

#include <cstdlib>
#include <utility>

#include "agent/config/ca_directory.h"
#include "env/posix/text_file.h"
#include "frontend/consul/text_util.h"
#include "toolkit/blocking_http.h"
#include "toolkit/connection.h"
#include "toolkit/go_text.h"
#include "toolkit/json.h"

namespace quorate::cli::consul {
namespace {

constexpr double kConsulApiTimeoutSeconds = 120, kConsulRestoreTimeoutSeconds = 660;
constexpr std::size_t kConsulApiBodyBytesMax = std::size_t{1} << 30;

std::string VariableOrEmpty(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

bool BoolVariable(const char* name, bool fallback) {
  const Result<bool> value = ParseBool(VariableOrEmpty(name));
  return value.ok() ? *value : fallback;
}

std::string FlagOrVariable(const GoArguments& arguments, std::string_view flag, const char* variable) {
  return arguments.Find(flag).value_or(VariableOrEmpty(variable));
}

Result<std::shared_ptr<env::TlsContext>> OpenConsulApiTls(const GoArguments& arguments) {
  env::TlsOptions options;
  options.ca_file = FlagOrVariable(arguments, "ca-file", "CONSUL_CACERT");
  const std::string directory = FlagOrVariable(arguments, "ca-path", "CONSUL_CAPATH");
  if (options.ca_file.empty() && !directory.empty()) {
    ASSIGN_OR_RETURN(options.ca_file, BundleCaDirectory(directory));
  }
  options.certificate_file = FlagOrVariable(arguments, "client-cert", "CONSUL_CLIENT_CERT");
  options.key_file = FlagOrVariable(arguments, "client-key", "CONSUL_CLIENT_KEY");
  options.skip_verify = !BoolVariable("CONSUL_HTTP_SSL_VERIFY", true);
  options.allowed_host = FlagOrVariable(arguments, "tls-server-name", "CONSUL_TLS_SERVER_NAME");
  if (!options.allowed_host.empty()) options.hosts = env::TlsOptions::Hosts::kNobody;
  return env::TlsContext::Open(std::move(options));
}

Result<client::Endpoint> ConsulApiEndpoint(const GoArguments& arguments) {
  RETURN_IF_ERROR(RefuseSelectedSpace("-http-addr"));
  std::string address = FlagOrVariable(arguments, "http-addr", "CONSUL_HTTP_ADDR");
  if (address.empty()) address = "127.0.0.1:8500";
  if (address.starts_with(env::kSocketFileScheme)) return client::Endpoint{address};
  const bool https = address.starts_with("https://") || BoolVariable("CONSUL_HTTP_SSL", false);
  if (address.starts_with("https://") || address.starts_with("http://")) address.erase(0, address.find("://") + 3);
  if (address.ends_with('/')) address.pop_back();
  if (address.starts_with(':')) address.insert(0, "127.0.0.1");
  if (address.ends_with(']') || address.find(':') == std::string::npos) address += https ? ":443" : ":80";
  ASSIGN_OR_RETURN(const env::HostPort server, env::ParseHostPort(address));
  const auto tls = https ? OpenConsulApiTls(arguments) : std::shared_ptr<env::TlsContext>();
  RETURN_IF_ERROR(tls.status());
  return client::Endpoint{server.host, server.port, *tls};
}

}  // namespace

Result<std::string> ConsulApiToken(const GoArguments& arguments) {
  std::string file = arguments.Text("token-file");
  if (!arguments.Text("token").empty()) return arguments.Text("token");
  if (file.empty()) file = VariableOrEmpty("CONSUL_HTTP_TOKEN_FILE");
  const Result<std::string> text = file.empty() ? std::string() : env::ReadTextFile(file);
  RETURN_IF_ERROR(text.status());
  return Trim(*text).empty() ? VariableOrEmpty("CONSUL_HTTP_TOKEN") : std::string(Trim(*text));
}

std::vector<GoFlag> WithConsulApiFlags(std::vector<GoFlag> flags) {
  flags.insert(flags.end(),
               {{"http-addr", false, "Contact the agent at this address (CONSUL_HTTP_ADDR; default 127.0.0.1:8500)."},
                {"token", false, "Send this ACL token (CONSUL_HTTP_TOKEN)."},
                {"token-file", false, "Read the ACL token from this file (CONSUL_HTTP_TOKEN_FILE)."},
                {"ca-file", false, "Trust the CA certificates in this file (CONSUL_CACERT)."},
                {"ca-path", false, "Trust the CA certificates in this directory (CONSUL_CAPATH)."},
                {"client-cert", false, "Present the certificate in this file (CONSUL_CLIENT_CERT)."},
                {"client-key", false, "Read the certificate's key from this file (CONSUL_CLIENT_KEY)."},
                {"tls-server-name", false, "Expect this name in the agent's certificate (CONSUL_TLS_SERVER_NAME)."}});
  return flags;
}

std::vector<GoFlag> WithConsulServerFlags(std::vector<GoFlag> flags) {
  flags.insert(flags.end(), {{"datacenter", false, "Address this datacenter."},
                             {"stale", true, "Allow a server that is not the leader to answer."}});
  return WithConsulApiFlags(std::move(flags));
}

std::string ConsulApiTarget(const GoArguments& arguments, const std::string& path, coord::consul::Pairs parameters) {
  for (const auto& [flag, parameter] :
       {std::pair{"datacenter", "dc"}, {"namespace", "ns"}, {"partition", "partition"}}) {
    if (!arguments.Text(flag).empty()) parameters.push_back({parameter, arguments.Text(flag)});
  }
  if (arguments.IsOn("stale")) parameters.push_back({"stale", ""});
  std::string target = "/v1/" + frontend::consul::EscapeUrl(path);
  for (const coord::consul::Pair& parameter : parameters) {
    target += &parameter == parameters.data() ? '?' : '&';
    target.append(parameter.name).append("=").append(frontend::consul::EscapeUrl(parameter.value));
  }
  return target;
}

Result<std::string> CallConsulApi(const GoArguments& arguments, net::HttpRequest request, net::HttpStreams streams) {
  ASSIGN_OR_RETURN(const client::Endpoint endpoint, ConsulApiEndpoint(arguments));
  ASSIGN_OR_RETURN(const std::string token, ConsulApiToken(arguments));
  if (!token.empty()) request.headers.emplace_back("x-consul-token", token);
  if (std::string login = VariableOrEmpty("CONSUL_HTTP_AUTH"); !login.empty()) {
    if (login.find(':') == std::string::npos) login += ':';
    request.headers.emplace_back("authorization", "Basic " + Base64(login));
  }
  const double timeout_seconds = streams.source ? kConsulRestoreTimeoutSeconds : kConsulApiTimeoutSeconds;
  Result<net::HttpReply> reply =
      SendHttp(endpoint, std::move(request), timeout_seconds, kConsulApiBodyBytesMax, std::move(streams));
  if (!reply.ok()) return Status::Unavailable(endpoint.Url() + ": " + reply.status().message());
  if (!reply->complete) return Status::Unavailable(endpoint.Url() + ": the response is incomplete");
  if (reply->status == 200) return std::move(reply->body);
  return Status(reply->status == 404 ? StatusCode::kNotFound : StatusCode::kUnknown,
                "Unexpected response code: " + std::to_string(reply->status) + " (" + reply->body + ")");
}

}  // namespace quorate::cli::consul
