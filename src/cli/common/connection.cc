#include "cli/common/connection.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <utility>

#include "cli/common/connection_report.h"
#include "cli/common/json.h"
#include "cli/common/password.h"
#include "cli/common/program_name.h"
#include "node/config/zoo_cfg.h"
#include "node/directory/admin_socket_path.h"

namespace quorate::cli {
namespace {

// etcdctl's flags that are taken and change nothing: what they tune is decided elsewhere here.
void AddIgnoredOptions(CLI::App& command) {
  static std::string unused;
  static bool unused_flag = false;
  for (const char* name : {"--dial-timeout", "--keepalive-time", "--keepalive-timeout"}) {
    command.add_option(name, unused)->group("");
  }
  command.add_flag("--debug,--insecure-discovery", unused_flag)->group("");
}

// What this thread's command could have asked; an interactive watch has a thread for each.
std::vector<ConnectionArguments>& Asked() {
  static thread_local std::vector<ConnectionArguments> asked;
  return asked;
}

void Remember(const ConnectionArguments& arguments) {
  const auto same = [&](const ConnectionArguments& other) { return other.endpoints == arguments.endpoints; };
  if (std::none_of(Asked().begin(), Asked().end(), same)) Asked().push_back(arguments);
}

bool as_etcdctl = false;
constexpr const char* kTimeIsOver = "context deadline exceeded";

int FailAsEtcdctl(const std::string& why) {
  std::fprintf(stderr, "Error: %s\n", why.c_str());
  return kExitRefused;
}

}  // namespace

void SpeakAsEtcdctl() {
  as_etcdctl = true;
}

bool SpeaksAsEtcdctl() {
  return as_etcdctl;
}

std::string EtcdctlWords(const Status& status) {
  if (status.message().starts_with("etcdserver:")) return status.message();
  if (status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded) {
    if (status.message() != kTimeIsOver) {
      std::fflush(stdout);
      std::fprintf(stderr, "%s\n", JsonObject().Add("level", "warn").Add("error", status.message()).Line().c_str());
    }
    return kTimeIsOver;
  }
  return status.code() == StatusCode::kCancelled ? "context canceled" : status.message();
}

std::string Variable(const std::string& name) {
  const std::string etcdctls = "ETCDCTL_" + name;
  std::string ours = "QUORATE_" + name;
  return std::getenv(ours.c_str()) == nullptr && std::getenv(etcdctls.c_str()) != nullptr ? etcdctls : ours;
}

void AddSecurityOptions(CLI::App& command, const std::string& of, ConnectionArguments* arguments) {
  const std::string to = "--" + of;
  command.add_option(to + "cacert", arguments->cacert, "PEM CA certificates used to verify the members");
  command.add_option(to + "cert", arguments->cert, "PEM client certificate for TLS");
  command.add_option(to + "key", arguments->key, "private key of the client certificate");
  command.add_flag(to + "insecure-skip-tls-verify," + to + "insecure-skip-verify", arguments->insecure_skip_verify,
                   "use TLS without verifying the server's certificate");
  command.add_option(to + "user", arguments->user,
                     "user to log in as: NAME:PASSWORD, or NAME to be prompted for the password");
  static bool unused = false;  // what has https:// or a CA speaks TLS, the rest does not
  command.add_flag(to + "insecure-transport", unused)->group("");
  command.add_option(to + "password", arguments->password,
                     "password for " + to + "user, which must then be a name only");
}

void AddSpaceOption(CLI::App& command, const std::string& of, ConnectionArguments* arguments) {
  CLI::Option* option =
      command.add_option("--" + of + "space", arguments->space, "space to use, unless the address selects one");
  if (of.empty()) option->envname("QUORATE_SPACE");
}

void AddEndpointOptions(CLI::App& command, ConnectionArguments* arguments) {
  command
      .add_option("--endpoints", arguments->endpoints,
                  "members to connect to: host:port,... https://host:port, unix:///path")
      ->envname(Variable("ENDPOINTS"))
      ->capture_default_str();
  AddSpaceOption(command, "", arguments);
  AddSecurityOptions(command, "", arguments);
  for (const char* name : {"cacert", "cert", "key", "user", "password"}) {
    std::string variable = name;
    for (char& c : variable) c = static_cast<char>(c - 'a' + 'A');
    command.get_option("--" + std::string(name))->envname(Variable(variable));
  }
  command.get_option("--insecure-skip-tls-verify")->envname(Variable("INSECURE_SKIP_TLS_VERIFY"));
  command.add_flag("--json", arguments->json, "print one JSON object per line");
  AddIgnoredOptions(command);
}

void AddConnectionOptions(CLI::App& command, ConnectionArguments* arguments) {
  AddEndpointOptions(command, arguments);
  command
      .add_option("--timeout,--command-timeout", arguments->timeout_seconds,
                  "timeout for the whole call, including retries on other members, like 500ms or 2m")
      ->envname(Variable("COMMAND_TIMEOUT"))
      ->check(CLI::Range(0.001, 86400.0))
      ->capture_default_str();
}

void AddDataDirOption(CLI::App& command, ConnectionArguments* arguments) {
  const auto check = [endpoints = command.get_option("--endpoints")](const std::string& data_dir) -> std::string {
    if (data_dir.empty()) return "the path is empty";
    const char* const variable = std::getenv(endpoints->get_envname().c_str());
    const bool has_flag = endpoints->count() > 0 && (variable == nullptr || endpoints->results().back() != variable);
    return has_flag ? "--endpoints also selects a member: give only one of them" : "";
  };
  // CLI11 runs the function after it has stored the options that were registered earlier.
  command
      .add_option_function<std::string>(
          "--data-dir", [arguments](const std::string& data_dir) { UseAdminSocket(data_dir, arguments); },
          "data directory of a member that runs on this machine; needs no port or login")
      ->check(check);
}

void UseAdminSocket(const std::string& data_dir, ConnectionArguments* arguments) {
  const auto socket = std::make_shared<server::AdminSocketPath>(server::zookeeper::MemberDirectoryOf(data_dir));
  arguments->admin_socket = socket;
  arguments->endpoints = socket->url();
  for (std::string* unused : {&arguments->cacert, &arguments->cert, &arguments->key, &arguments->user}) unused->clear();
}

Result<std::vector<client::Endpoint>> Endpoints(const ConnectionArguments& arguments) {
  Remember(arguments);
  if (arguments.cert.empty() != arguments.key.empty()) {
    return Status::InvalidArgument("a certificate needs its key: give both --cert and --key");
  }
  const bool asked = !arguments.cacert.empty() || !arguments.cert.empty() || arguments.insecure_skip_verify;
  if (!asked && arguments.endpoints.find("https://") == std::string::npos) {
    return client::InSpace(arguments.space, client::ParseEndpoints(arguments.endpoints));
  }
  env::TlsOptions options;
  options.certificate_file = arguments.cert;
  options.key_file = arguments.key;
  options.ca_file = arguments.cacert;
  options.skip_verify = arguments.insecure_skip_verify;
  options.http = true;
  const Result<std::shared_ptr<env::TlsContext>> tls = env::TlsContext::Open(std::move(options));
  if (!tls.ok()) return tls.status();
  return client::InSpace(arguments.space, client::ParseEndpoints(arguments.endpoints, *tls));
}

Result<std::unique_ptr<client::EtcdClient>> MakeClient(const ConnectionArguments& arguments) {
  Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments);
  if (!endpoints.ok()) return endpoints.status();
  const Result<client::ClientOptions> options = OptionsOf(arguments);
  if (!options.ok()) return options.status();
  return std::make_unique<client::EtcdClient>(std::move(endpoints).value(), *options);
}

Result<client::ClientOptions> OptionsOf(const ConnectionArguments& arguments) {
  client::ClientOptions options;
  options.timeout_ns = arguments.timeout_ns();
  RETURN_IF_ERROR(AddFenceMetadata(arguments.fence, &options));
  if (const std::optional<double> seconds = arguments.max_staleness_seconds)
    options.metadata.emplace_back("quorate-max-staleness", std::to_string(*seconds) + "s");
  options.patient = arguments.patient;
  options.max_request_bytes = arguments.max_request_bytes;
  options.max_response_bytes = arguments.max_response_bytes;
  options.user = arguments.user;
  options.password = arguments.password;
  const std::size_t colon = arguments.user.find(':');
  if (options.user.empty() || !options.password.empty()) return options;
  if (colon != std::string::npos) {
    options.password = options.user.substr(colon + 1);
    options.user.resize(colon);
  } else {
    // Once for a user of a cluster, however many clients are made.
    static std::map<std::pair<std::string, std::string>, std::string> typed;
    std::string& password = typed[{arguments.endpoints + "=" + arguments.space, arguments.user}];
    if (password.empty()) {
      Result<std::string> answer = AskPassword("Password of " + arguments.user + ": ");
      if (!answer.ok()) return answer.status();
      password = *std::move(answer);
    }
    options.password = password;
  }
  return options;
}

Status LogIn(const ConnectionArguments& arguments, std::vector<client::Endpoint>* endpoints) {
  if (arguments.user.empty()) return Status::Ok();
  const Result<client::ClientOptions> options = OptionsOf(arguments);
  if (!options.ok()) return options.status();
  etcdserverpb::AuthenticateRequest request;
  request.set_name(options->user);
  request.set_password(options->password);
  std::map<std::string, std::vector<client::Endpoint>> by_space;
  for (const client::Endpoint& endpoint : *endpoints) by_space[endpoint.space].push_back(endpoint);
  std::map<std::string, std::string> tokens;
  for (const auto& [space, members] : by_space) {
    etcdserverpb::AuthenticateResponse response;
    Status status =
        client::EtcdClient(members, {.timeout_ns = options->timeout_ns}).Auth("Authenticate", request, &response, true);
    if (!status.ok() && status.message() != "etcdserver: authentication is not enabled") return status;
    tokens[space] = response.token();
  }
  for (client::Endpoint& endpoint : *endpoints) endpoint.token = tokens[endpoint.space];
  return Status::Ok();
}

bool IsNobodyThere(const Status& status) {
  return status.code() == StatusCode::kUnavailable &&
         (status.message().starts_with("connect:") || status.message().starts_with("no time left to connect"));
}

int Fail(const std::string& command, const Status& status) {
  std::fflush(stdout);
  if (as_etcdctl) return FailAsEtcdctl(EtcdctlWords(status));
  const bool nobody = IsNobodyThere(status);
  std::fprintf(stderr, "quorate %s: %s%s\n", command.c_str(),
               nobody ? "no member could be reached; the last failure was: " : "",
               WithProgramName(status.message()).c_str());
  const bool silence = status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded;
  const std::vector<ConnectionArguments> asked = std::exchange(Asked(), {});
  std::fputs(WithProgramName(AdviceForError(status, asked)).c_str(), stderr);
  if (silence && !asked.empty()) std::fputs(WithProgramName(DiagnoseConnectionFailure(asked)).c_str(), stderr);
  return nobody ? kExitCouldNotRun : kExitRefused;
}

int FailToRun(const std::string& command, const std::string& why) {
  std::fflush(stdout);
  if (as_etcdctl) return FailAsEtcdctl(why);
  std::fprintf(stderr, "quorate %s: %s\n", command.c_str(), WithProgramName(why).c_str());
  return kExitCouldNotRun;
}

}  // namespace quorate::cli
