#include "cli/data/locks/supervisor.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <utility>

#include "client/boot_time.h"
#include "node/process/parent_exit.h"

namespace quorate::cli {
namespace {

// A message from the parent to the supervisor process. End of file on the socket means Stop.
struct SupervisorMessage {
  std::int64_t token = 0;
  std::chrono::nanoseconds deadline{0};
  std::int64_t signal = 0;
};
constexpr int kCommandTerminated = -1;  // Sent to the parent in place of an exit status.

// Finds processes by ancestry, because any process can leave its process group. The caller is a subreaper, so orphans
// are reparented to it and none escapes.
void SignalDescendants(int signal) {
  std::multimap<pid_t, pid_t> children;
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc", error), end; !error && entry != end; entry.increment(error)) {
    const pid_t pid = std::atoi(entry->path().filename().c_str());
    std::string stat;
    if (pid <= 0 || !std::getline(std::ifstream(entry->path() / "stat"), stat, '\0')) continue;
    pid_t parent = 0;
    if (std::sscanf(stat.c_str() + (stat.rfind(')') + 1), " %*c %d", &parent) == 1) children.emplace(parent, pid);
  }
  std::vector<pid_t> descendants{::getpid()};
  for (std::size_t i = 0; i < descendants.size(); ++i) {
    while (const auto child = children.extract(descendants[i])) {
      ::kill(child.mapped(), signal);
      descendants.push_back(child.mapped());
    }
  }
}

// Repeats until no child is left, because a descendant may fork after the process list was read.
void KillDescendants() {
  for (pid_t exited = 0; exited >= 0; exited = ::waitpid(-1, nullptr, WNOHANG)) {
    if (exited != 0) continue;
    SignalDescendants(SIGKILL);
    ::poll(nullptr, 0, 5);
  }
}

pid_t StartChild(std::vector<std::string> command, const sigset_t& mask) {
  const pid_t supervisor = ::getpid();
  const pid_t pid = ::fork();
  if (pid > 0) return pid;
  if (pid == 0) {
    if (!server::SignalOnParentExit(supervisor, SIGKILL)) ::_exit(1);
    ::sigprocmask(SIG_SETMASK, &mask, nullptr);
    std::vector<char*> argv(command.size() + 1);
    std::transform(command.begin(), command.end(), argv.begin(), [](std::string& arg) { return arg.data(); });
    ::execvp(command[0].c_str(), argv.data());
  }
  const int error = errno;
  std::fprintf(stderr, "quorate locks run: %s: %s\n", command[0].c_str(), std::strerror(error));
  ::_exit(error == ENOENT ? 127 : 126);
}

// Runs until no descendant is left, and returns the command's exit status or kCommandTerminated. Processes that outlive
// the command get SIGTERM, and SIGKILL after the grace period.
int SuperviseCommand(int socket, pid_t command, std::chrono::nanoseconds deadline, std::chrono::nanoseconds grace) {
  sigset_t sigchld_set;
  sigemptyset(&sigchld_set);
  sigaddset(&sigchld_set, SIGCHLD);
  pollfd fds[] = {{socket, POLLIN, 0}, {::signalfd(-1, &sigchld_set, SFD_NONBLOCK), POLLIN, 0}};
  int outcome = kCommandTerminated;
  bool terminating = false;
  for (;;) {
    signalfd_siginfo signal_info;
    while (::read(fds[1].fd, &signal_info, sizeof signal_info) > 0) continue;
    int status = 0;
    pid_t exited = 0;
    while ((exited = ::waitpid(-1, &status, WNOHANG)) > 0) {
      if (exited != command) continue;
      command = 0;
      if (!terminating) outcome = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    }
    if (exited < 0) return outcome;

    SupervisorMessage message;
    ssize_t received = 0;
    while ((received = ::recv(socket, &message, sizeof message, MSG_DONTWAIT)) > 0) {
      if (message.signal != 0 && command != 0) ::kill(command, static_cast<int>(message.signal));
      if (!terminating) deadline = std::max(deadline, message.deadline);
    }
    const auto now = client::BootTime();
    if (received == 0) fds[0].fd = -1;
    if (received == 0 || command == 0) deadline = std::min(deadline, now + grace);
    if (now >= deadline) break;
    if (now >= deadline - grace && !std::exchange(terminating, true)) SignalDescendants(SIGTERM);
    const auto wait = std::min((terminating ? deadline : deadline - grace) - now, client::kBootTimePollInterval);
    ::poll(fds, 2, static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(wait).count()));
  }
  KillDescendants();
  return outcome;
}

[[noreturn]] void SupervisorMain(int socket, const std::vector<std::string>& command, std::chrono::nanoseconds grace,
                                 const sigset_t& mask) {
  sigset_t all;
  sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, nullptr);
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  ::prctl(PR_SET_NAME, "lock-warden");  // Survive `killall quorate`, in order to clean up.
  int outcome = kCommandTerminated;
  SupervisorMessage first;
  if (::recv(socket, &first, sizeof first, 0) > 0 && client::BootTime() < first.deadline - grace) {
    ::setenv("QUORATE_FENCING_TOKEN", std::to_string(first.token).c_str(), 1);
    const pid_t pid = StartChild(command, mask);
    ::setsid();  // Signals that suspend or kill the whole job must not reach the supervisor.
    outcome = SuperviseCommand(socket, pid, first.deadline, grace);
  }
  ::send(socket, &outcome, sizeof outcome, MSG_NOSIGNAL);
  ::_exit(0);
}

void SendToSupervisor(int socket, const SupervisorMessage& message) {
  ::send(socket, &message, sizeof message, MSG_NOSIGNAL | MSG_DONTWAIT);
}

}  // namespace

Status Supervisor::Fork(const std::vector<std::string>& command, std::chrono::nanoseconds grace, const sigset_t& mask) {
  std::error_code error;
  if (std::filesystem::read_symlink("/proc/self", error) != std::to_string(::getpid())) {
    return Status::Internal("/proc is not mounted for this process: the command's children could not be found");
  }
  int sockets[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) != 0) {
    return Status::Internal(std::string("socketpair: ") + std::strerror(errno));
  }
  std::signal(SIGCHLD, SIG_DFL);  // If SIGCHLD is ignored, exit statuses are discarded.
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  socket_ = sockets[0];
  pid_ = ::fork();
  if (pid_ == 0) {
    ::close(sockets[0]);
    SupervisorMain(sockets[1], command, grace, mask);
  }
  ::close(sockets[1]);
  return pid_ > 0 ? Status::Ok() : Status::Internal(std::string("fork: ") + std::strerror(errno));
}

Supervisor::~Supervisor() {
  if (socket_ >= 0) ::close(socket_);
  if (pid_ > 0) ::waitpid(pid_, nullptr, 0);
}

void Supervisor::AllowUntil(std::int64_t token, std::chrono::nanoseconds deadline) {
  SendToSupervisor(socket_, {token, deadline});
}

void Supervisor::Signal(int signal) {
  SendToSupervisor(socket_, {.signal = signal});
}

void Supervisor::Stop() {
  ::shutdown(socket_, SHUT_WR);
}

std::optional<int> Supervisor::Finish() {
  ::waitpid(std::exchange(pid_, -1), nullptr, 0);
  int outcome = kCommandTerminated;
  ssize_t received = 0;
  do {
    received = ::recv(socket_, &outcome, sizeof outcome, 0);
  } while (received < 0 && errno == ECONNRESET);  // Reported once if the supervisor left messages unread.
  if (received <= 0) KillDescendants();           // The supervisor was killed, and its orphans are our children.
  return outcome == kCommandTerminated ? std::nullopt : std::optional(outcome);
}

}  // namespace quorate::cli
