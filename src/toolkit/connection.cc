#include "toolkit/connection.h"

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <utility>

#include "client/error_reasons.h"
#include "node/config/zoo_cfg.h"
#include "node/directory/admin_socket_path.h"
#include "toolkit/connection_report.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"
#include "toolkit/password.h"
#include "toolkit/program_name.h"

namespace quorate::cli {
namespace {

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

void ReportWaitForLimit() {
  static std::atomic_flag reported;
  if (reported.test_and_set()) return;
  const std::string note = "The server has too many requests, so this command waits. See `quorate limit list`.\n";
  std::fputs(WithProgramName(note).c_str(), stderr);
}

void SpeakAsEtcdctl() {
  as_etcdctl = true;
}

bool SpeaksAsEtcdctl() {
  return as_etcdctl;
}

std::string EtcdctlWords(const Status& status) {
  if (client::HasEtcdText(status)) return status.message();
  if (status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded) {
    if (status.reason() != Reason::kDeadlineExceeded) {
      std::fflush(stdout);
      std::fprintf(stderr, "%s\n", JsonObject().Add("level", "warn").Add("error", status.message()).Line().c_str());
    }
    return kTimeIsOver;
  }
  return status.code() == StatusCode::kCancelled ? "context canceled" : status.message();
}

void UseAdminSocket(const std::string& data_dir, ConnectionArguments* arguments) {
  const auto socket = std::make_shared<server::AdminSocketPath>(server::zookeeper::MemberDirectoryOf(data_dir),
                                                                server::AdminSocketPath::Kind::kListening);
  arguments->admin_socket = socket;
  arguments->endpoints = socket->url();
  for (std::string* unused : {&arguments->cacert, &arguments->cert, &arguments->key, &arguments->user}) unused->clear();
}

Status RefuseSelectedSpace(const std::string& address_flag) {
  const char* const variable = std::getenv("QUORATE_SPACE");
  const std::string space = variable == nullptr ? "" : variable;
  if (space.empty() || space == "default") return Status::Ok();
  return Status::InvalidArgument("QUORATE_SPACE selects the space " + space +
                                 ", but this command can select a space only by its port. "
                                 "Unset the variable, and give the space's port to " +
                                 address_flag);
}

Result<std::vector<client::Endpoint>> Endpoints(const ConnectionArguments& arguments) {
  Remember(arguments);
  if (arguments.cert.empty() != arguments.key.empty()) {
    return Status::InvalidArgument("a certificate needs its key: give both --cert and --key");
  }
  const bool asked = !arguments.cacert.empty() || !arguments.cert.empty() || arguments.insecure_skip_verify ||
                     !arguments.insecure_transport;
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
  if (!arguments.reason.empty()) options.metadata.emplace_back("quorate-reason", arguments.reason);
  if (!arguments.backup_secret.empty()) options.metadata.emplace_back("quorate-backup-secret", arguments.backup_secret);
  options.patient = arguments.patient;
  options.limit_wait_ns = as_etcdctl ? 0 : kLimitWaitNs;  // Scripts for etcdctl expect its error.
  options.on_limit_wait = [] {
    ReportWaitForLimit();
    return Interrupted() == 0;
  };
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
    if (!status.ok() && status.reason() != Reason::kAuthNotEnabled) return status;
    tokens[space] = response.token();
  }
  for (client::Endpoint& endpoint : *endpoints) endpoint.token = tokens[endpoint.space];
  return Status::Ok();
}

bool IsNobodyThere(const Status& status) {
  return status.code() == StatusCode::kUnavailable && status.reason() == Reason::kConnectFailed;
}

bool IsAway(const Status& status) {
  const bool is_busy = status.reason() == Reason::kTooManyRequests || status.reason() == Reason::kOverloaded;
  return status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded ||
         (status.code() == StatusCode::kResourceExhausted && is_busy);
}

int Fail(const std::string& command, const Status& status) {
  std::fflush(stdout);
  if (as_etcdctl) return FailAsEtcdctl(EtcdctlWords(status));
  const bool nobody = IsNobodyThere(status);
  std::fprintf(stderr, "quorate %s: %s%s\n", command.c_str(),
               nobody ? "no member could be reached; the last failure was: " : "",
               WithProgramName(status.message()).c_str());
  // A refused member change has the same code as a server that does not answer, but a longer timeout cannot help it.
  const bool silence = status.reason() != Reason::kUnhealthyCluster &&
                       (status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded);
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
