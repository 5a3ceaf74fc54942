#include "cli/etcd_compat/etcdctl/connection_flags.h"

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <cstdlib>

#include "base/quantities.h"
#include "cli/etcd_commands/report.h"
#include "toolkit/fields.h"
#include "toolkit/password.h"

extern char** environ;

namespace quorate::cli::etcdctl {
namespace {

std::string EtcdctlVariableName(std::string_view flag) {
  std::string name = "ETCDCTL_";
  for (const char c : flag) name += c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return name;
}

// Sets flags from their ETCDCTL_ variables. Giving both a flag and its variable is an error. Invalid values are
// ignored.
int ReadEnvVariables(Flags& flags) {
  for (const Flag& flag : flags.definitions()) {
    const std::string name = EtcdctlVariableName(flag.name);
    const char* const value = std::getenv(name.c_str());
    if (value == nullptr || *value == '\0') continue;
    if (flags.IsSet(flag.name)) {
      return ReportError(kExitError, "conflicting environment variable " + GoQuoted(name) +
                                         " is shadowed by corresponding command-line flag (either unset environment "
                                         "variable or disable flag)");
    }
    if (!flags.Set(flag, value).ok()) continue;
  }
  return 0;
}

void PrintDebugSettings(const Flags& flags) {
  for (const Flag& flag : flags.definitions()) {
    const std::string& value = flags.GetString(flag.name);
    std::fprintf(stderr, "%s=%s\n", EtcdctlVariableName(flag.name).c_str(),
                 flag.type == FlagType::kList ? ("[" + value + "]").c_str() : value.c_str());
  }
}

// As in etcdctl, --insecure-transport=false selects TLS, so this adds https:// to endpoints that have no scheme.
std::string EndpointsFromFlags(const Flags& flags) {
  std::string list = NormalizeList(flags.GetString("endpoints"));
  if (flags.GetBool("insecure-transport")) return list;
  std::string secure;
  for (const std::string_view endpoint : SplitList(list)) {
    secure += (secure.empty() ? "" : ",");
    secure.append(endpoint.find("://") == std::string_view::npos ? "https://" : "").append(endpoint);
  }
  return secure;
}

}  // namespace

int ReadConnectionFlags(Invocation& call) {
  Flags& flags = call.flags;
  if (const int exit = ReadEnvVariables(flags); exit != 0) return exit;
  if (flags.GetBool("debug")) PrintDebugSettings(flags);
  if (!flags.GetString("discovery-srv").empty()) {
    return ReportError(kExitBadFeature,
                       "--discovery-srv is not supported: name the members in --endpoints or ETCDCTL_ENDPOINTS");
  }
  for (const char* name : {"cert", "key", "cacert"}) {
    if (flags.IsSet(name) && flags.GetString(name).empty()) {
      return ReportError(kExitBadArguments, std::string("empty string is passed to --") + name + " option");
    }
  }
  ConnectionArguments& connection = call.connection;
  connection.max_request_bytes = std::max<std::int64_t>(flags.GetInt("max-request-bytes"), 0);
  connection.max_response_bytes = std::max<std::int64_t>(flags.GetInt("max-recv-bytes"), 0);
  if (connection.max_response_bytes != 0 && connection.max_request_bytes > connection.max_response_bytes) {
    return ReportError(kExitBadConnection, "gRPC message recv limit (" + std::to_string(connection.max_response_bytes) +
                                               " bytes) must be greater than send limit (" +
                                               std::to_string(connection.max_request_bytes) + " bytes)");
  }
  connection.endpoints = EndpointsFromFlags(flags);
  connection.timeout_seconds = flags.GetSeconds("command-timeout");
  connection.patient = true;
  if (const char* const space = std::getenv("QUORATE_SPACE")) connection.space = space;
  connection.cert = flags.GetString("cert");
  connection.key = flags.GetString("key");
  connection.cacert = flags.GetString("cacert");
  if (connection.cert.empty() && connection.cacert.empty()) {
    for (const auto& [name, file] : {std::pair("QUORATE_CACERT", &connection.cacert),
                                     {"QUORATE_CERT", &connection.cert},
                                     {"QUORATE_KEY", &connection.key}}) {
      if (const char* const value = std::getenv(name)) *file = value;
    }
  }
  const bool secure = !connection.cert.empty() || !connection.cacert.empty() ||
                      connection.endpoints.find("https://") != std::string::npos;
  connection.insecure_skip_verify = secure && flags.GetBool("insecure-skip-tls-verify");
  connection.user = flags.GetString("user");
  connection.password = flags.GetString("password");
  connection.hex = flags.GetBool("hex");
  connection.write_out = flags.GetString("write-out");
  if (!connection.user.empty() && connection.password.empty() && connection.user.find(':') == std::string::npos) {
    const Result<std::string> password = AskPassword("Password: ");
    if (!password.ok()) return ReportError(kExitError, password.status().message());
    connection.password = *password;
  }
  const std::string_view formats = " simple table json fields protobuf ";
  if (formats.find(" " + connection.write_out + " ") == std::string_view::npos) {
    return ReportError(kExitBadFeature, "unsupported output format");
  }
  return 0;
}

}  // namespace quorate::cli::etcdctl
