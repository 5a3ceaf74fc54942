#include "cli/admin/setup/local_node.h"

#include <grp.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/quantities.h"
#include "cli/common/string_pointers.h"
#include "client/retry.h"
#include "env/posix/pem_file.h"
#include "node/process/child_process.h"
#include "node/process/parent_exit.h"
#include "toolkit/blocking_http.h"

namespace quorate::cli::setup {
namespace {

constexpr double kLocalCallSeconds = 60;
constexpr std::chrono::milliseconds kSocketPollInterval(20);

// The settings in the caller's environment are not meant for this server.
std::vector<std::string> EnvironmentWithoutSettings() {
  std::vector<std::string> kept;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    if (!std::string_view(*entry).starts_with("QUORATE_")) kept.emplace_back(*entry);
  }
  return kept;
}

bool SwitchTo(const Account& account) {
  return ::setgroups(0, nullptr) == 0 && ::setgid(account.group) == 0 && ::setuid(account.user) == 0;
}

}  // namespace

bool LocalNode::IsRunning(const std::string& data_dir) {
  ConnectionArguments connection;
  UseAdminSocket(data_dir, &connection);
  return SendHttp(client::Endpoint{connection.endpoints}, {"GET", "/livez", ""}, kLocalCallSeconds).ok();
}

Result<std::unique_ptr<LocalNode>> LocalNode::Open(const std::string& data_dir, std::vector<std::string> flags,
                                                   std::optional<Account> account) {
  std::unique_ptr<LocalNode> node(new LocalNode());
  if (!IsRunning(data_dir)) {
    flags.insert(flags.begin(), {server::OwnExecutablePath(), "serve", "--data-dir", data_dir});
    for (const char* port : {"--listen-etcd", "--listen-admin", "--listen-consul", "--listen-dns"})
      flags.insert(flags.end(), {port, "none"});
    RETURN_IF_ERROR(node->Spawn(std::move(flags), account));
    RETURN_IF_ERROR(node->AwaitSocket(data_dir));
  }

  UseAdminSocket(data_dir, &node->connection_);
  node->connection_.timeout_seconds = kLocalCallSeconds;
  node->connection_.patient = true;
  ASSIGN_OR_RETURN(node->client_, MakeClient(node->connection_));
  return node;
}

LocalNode::~LocalNode() {
  client_.reset();
  if (pid_ == 0) return;
  ::kill(pid_, SIGTERM);
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) continue;
}

Status LocalNode::Spawn(std::vector<std::string> command, std::optional<Account> account) {
  log_.reset(std::tmpfile());
  if (log_ == nullptr) return Status::Internal(std::string("cannot create a temporary file: ") + std::strerror(errno));
  std::vector<std::string> environment = EnvironmentWithoutSettings();
  const std::vector<char*> arguments = PointersTo(command), variables = PointersTo(environment);

  const pid_t parent = ::getpid();
  const pid_t child = ::fork();
  if (child < 0) return Status::Internal(std::string("cannot start a server: ") + std::strerror(errno));
  if (child > 0) {
    pid_ = child;
    return Status::Ok();
  }

  ::dup2(::fileno(log_.get()), STDOUT_FILENO);
  ::dup2(::fileno(log_.get()), STDERR_FILENO);
  // A change of the user clears the signal, so that comes first.
  const bool is_ready = (!account || SwitchTo(*account)) && server::SignalOnParentExit(parent, SIGKILL);
  if (is_ready) ::execve(arguments[0], arguments.data(), variables.data());
  std::perror(arguments[0]);
  ::_exit(kExitCouldNotRun);
}

// There is no deadline, because a restored keyspace can take long to open.
Status LocalNode::AwaitSocket(const std::string& data_dir) {
  for (client::Retry retry({.pause = kSocketPollInterval}); !IsRunning(data_dir); retry.Pause()) {
    if (::waitpid(pid_, nullptr, WNOHANG) == 0) continue;
    pid_ = 0;
    const Result<std::string> log = env::ReadWholeFile("/proc/self/fd/" + std::to_string(::fileno(log_.get())));
    const std::string_view lines = log.ok() ? Trim(*log) : "";
    return Status::FailedPrecondition("no server starts on " + data_dir + ": " +
                                      std::string(lines.substr(lines.rfind('\n') + 1)));
  }
  return Status::Ok();
}

}  // namespace quorate::cli::setup
