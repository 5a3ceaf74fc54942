#include "cli/data/locks/warden.h"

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

namespace quorate::cli {
namespace {

// What the warden is sent. The end of these means Stop.
struct SupervisorMessage {
  std::int64_t token = 0;
  std::chrono::nanoseconds deadline{0};
  std::int64_t signal = 0;
};
constexpr int kCutShort = -1;  // its answer in the place of an exit status

// By descent and not by process group, which anybody can leave. Orphans come to a subreaper, so none gets away.
void SignalDescendants(int signal) {
  std::multimap<pid_t, pid_t> children;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc", error), end; !error && at != end; at.increment(error)) {
    const pid_t pid = std::atoi(at->path().filename().c_str());
    std::string stat;
    if (pid <= 0 || !std::getline(std::ifstream(at->path() / "stat"), stat, '\0')) continue;
    pid_t parent = 0;
    if (std::sscanf(stat.c_str() + (stat.rfind(')') + 1), " %*c %d", &parent) == 1) children.emplace(parent, pid);
  }
  std::vector<pid_t> family{::getpid()};
  for (std::size_t i = 0; i < family.size(); ++i) {
    while (const auto child = children.extract(family[i])) {
      ::kill(child.mapped(), signal);
      family.push_back(child.mapped());
    }
  }
}

// Again and again: one may have forked since the list was made.
void KillDescendants() {
  for (pid_t ended = 0; ended >= 0; ended = ::waitpid(-1, nullptr, WNOHANG)) {
    if (ended != 0) continue;
    SignalDescendants(SIGKILL);
    ::poll(nullptr, 0, 5);
  }
}

pid_t StartChild(std::vector<std::string> command, const sigset_t& mask) {
  const pid_t pid = ::fork();
  if (pid > 0) return pid;
  if (pid == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    ::sigprocmask(SIG_SETMASK, &mask, nullptr);
    std::vector<char*> words(command.size() + 1);
    std::transform(command.begin(), command.end(), words.begin(), [](std::string& word) { return word.data(); });
    ::execvp(command[0].c_str(), words.data());
  }
  const int error = errno;
  std::fprintf(stderr, "quorate locks run: %s: %s\n", command[0].c_str(), std::strerror(error));
  ::_exit(error == ENOENT ? 127 : 126);
}

// Until no descendant is left. What the command leaves behind is ended like a command whose time is up.
int Oversee(int socket, pid_t command, std::chrono::nanoseconds deadline, std::chrono::nanoseconds grace) {
  sigset_t deaths;
  sigemptyset(&deaths);
  sigaddset(&deaths, SIGCHLD);
  pollfd news[] = {{socket, POLLIN, 0}, {::signalfd(-1, &deaths, SFD_NONBLOCK), POLLIN, 0}};
  int outcome = kCutShort;
  bool ending = false;
  for (;;) {
    signalfd_siginfo death;
    while (::read(news[1].fd, &death, sizeof death) > 0) continue;
    int status = 0;
    pid_t ended = 0;
    while ((ended = ::waitpid(-1, &status, WNOHANG)) > 0) {
      if (ended != command) continue;
      command = 0;
      if (!ending) outcome = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    }
    if (ended < 0) return outcome;

    SupervisorMessage message;
    ssize_t got = 0;
    while ((got = ::recv(socket, &message, sizeof message, MSG_DONTWAIT)) > 0) {
      if (message.signal != 0 && command != 0) ::kill(command, static_cast<int>(message.signal));
      if (!ending) deadline = std::max(deadline, message.deadline);
    }
    const auto now = client::BootTime();
    if (got == 0) news[0].fd = -1;
    if (got == 0 || command == 0) deadline = std::min(deadline, now + grace);
    if (now >= deadline) break;
    if (now >= deadline - grace && !std::exchange(ending, true)) SignalDescendants(SIGTERM);
    const auto wait = std::min((ending ? deadline : deadline - grace) - now, client::kBootTimePollInterval);
    ::poll(news, 2, static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(wait).count()));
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
  ::prctl(PR_SET_NAME, "lock-warden");  // `killall quorate` leaves it to clean up
  int outcome = kCutShort;
  SupervisorMessage first;
  if (::recv(socket, &first, sizeof first, 0) > 0 && client::BootTime() < first.deadline - grace) {
    ::setenv("QUORATE_FENCING_TOKEN", std::to_string(first.token).c_str(), 1);
    const pid_t pid = StartChild(command, mask);
    ::setsid();  // what stops or kills the whole job does not reach this
    outcome = Oversee(socket, pid, first.deadline, grace);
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
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
    return Status::Internal(std::string("socketpair: ") + std::strerror(errno));
  }
  std::signal(SIGCHLD, SIG_DFL);  // where it is ignored there are no exit statuses
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  socket_ = ends[0];
  pid_ = ::fork();
  if (pid_ == 0) {
    ::close(ends[0]);
    SupervisorMain(ends[1], command, grace, mask);
  }
  ::close(ends[1]);
  return pid_ > 0 ? Status::Ok() : Status::Internal(std::string("fork: ") + std::strerror(errno));
}

Supervisor::~Supervisor() {
  if (socket_ >= 0) ::close(socket_);
  if (pid_ > 0) ::waitpid(pid_, nullptr, 0);
}

void Supervisor::Allow(std::int64_t token, std::chrono::nanoseconds deadline) {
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
  int outcome = kCutShort;
  ssize_t got = 0;
  do {
    got = ::recv(socket_, &outcome, sizeof outcome, 0);
  } while (got < 0 && errno == ECONNRESET);  // said once, of orders that it has not read
  if (got <= 0) KillDescendants();           // it was killed, and its orphans are ours
  return outcome == kCutShort ? std::nullopt : std::optional(outcome);
}

}  // namespace quorate::cli
