#include "cli/consul_compat/switching/consul_process.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <ranges>
#include <system_error>
#include <utility>

#include "cli/common/string_pointers.h"

namespace quorate::cli::consul {
namespace {

constexpr char kConsulsProgram[] = "consul.distrib";
constexpr auto kChildPollInterval = std::chrono::milliseconds(50);
constexpr int kExitCannotExecute = 126, kExitBySignal = 128;

bool IsStopSignal(int number) {
  return number == SIGTERM || number == SIGINT;
}

// Returns zero in the child, which has no descriptors but the standard ones.
pid_t ForkBoundChild() {
  const pid_t parent = ::getpid(), child = ::fork();
  if (child != 0) return child;

  for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGUSR1}) std::signal(number, SIG_DFL);
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(EXIT_FAILURE);
  ::closefrom(STDERR_FILENO + 1);
  return 0;
}

void KillAndReap(pid_t child) {
  ::kill(child, SIGKILL);
  while (::waitpid(child, nullptr, 0) < 0 && errno == EINTR) continue;
}

// A terminal or a service manager may signal all processes at once. Consul must then not get the signal again, because
// a second one aborts its graceful stop. An idle child tells the cases apart: it dies only if all were signalled.
class GroupSignalWitness {
 public:
  GroupSignalWitness() : pid_(ForkBoundChild()) {
    if (pid_ != 0) return;
    for (const int number : {SIGHUP, SIGUSR1}) std::signal(number, SIG_IGN);
    for (;;) ::pause();
  }
  GroupSignalWitness(const GroupSignalWitness&) = delete;
  GroupSignalWitness& operator=(const GroupSignalWitness&) = delete;
  ~GroupSignalWitness() {
    if (pid_ > 0) KillAndReap(pid_);
  }

  void OnChildEnded(pid_t child) {
    if (child == pid_) pid_ = -1;
  }
  bool has_died() const { return pid_ < 0; }

 private:
  pid_t pid_;
};

}  // namespace

std::optional<std::string> FindConsulsProgram(const std::string& own_path) {
  const char* const path = std::getenv("PATH");
  const std::string folders =
      std::filesystem::path(own_path).parent_path().string() + ":" + (path == nullptr ? "" : path);
  for (const auto folder : folders | std::views::split(':')) {
    std::string program = std::string(std::from_range, folder) + "/" + kConsulsProgram;
    if (!folder.empty() && ::access(program.c_str(), X_OK) == 0) return program;
  }
  return std::nullopt;
}

Status ExecuteConsul(std::vector<std::string> command) {
  ::execv(command.front().c_str(), PointersTo(command).data());
  return Status::Internal(command.front() + ": " + std::generic_category().message(errno));
}

Result<ConsulExit> RunConsulAsChild(const std::vector<std::string>& command,
                                    const std::function<bool()>& should_replace) {
  std::signal(SIGCHLD, SIG_DFL);  // An agent that runs as PID 1 has let the kernel reap its children.
  boost::asio::io_context context;
  boost::asio::signal_set signals(context, SIGTERM, SIGINT, SIGHUP);
  signals.add(SIGUSR1);
  std::vector<int> received;
  const std::function<void(const boost::system::error_code&, int)> on_signal = [&](const auto& error, int number) {
    if (error) return;
    received.push_back(number);
    signals.async_wait(on_signal);
  };
  signals.async_wait(on_signal);

  std::vector<std::string> words = command;
  const std::vector<char*> argv = PointersTo(words);
  GroupSignalWitness witness;
  const pid_t consul = ForkBoundChild();
  if (consul < 0) return Status::Internal("cannot start Consul: " + std::generic_category().message(errno));
  if (consul == 0) {
    ::execv(argv.front(), argv.data());
    ::_exit(kExitCannotExecute);
  }

  for (bool stopping = false;;) {
    const std::vector<int> due = std::exchange(received, {});
    context.run_for(kChildPollInterval);  // Meanwhile, the witness dies if it got the signal too.
    const bool was_stopping = stopping;
    stopping = stopping || std::ranges::any_of(due, IsStopSignal);

    int status = 0;
    for (pid_t ended = 0; (ended = ::waitpid(-1, &status, WNOHANG)) > 0;) {
      witness.OnChildEnded(ended);
      if (ended != consul) continue;
      return ConsulExit{stopping || !received.empty() ? ConsulExit::Kind::kStopped : ConsulExit::Kind::kEnded,
                        WIFEXITED(status) ? WEXITSTATUS(status) : kExitBySignal + WTERMSIG(status)};
    }

    for (const int number : due) {
      if (!IsStopSignal(number) || was_stopping || !witness.has_died()) ::kill(consul, number);
    }
    if (!stopping && received.empty() && should_replace()) {
      KillAndReap(consul);
      return ConsulExit{ConsulExit::Kind::kReplaced};
    }
  }
}

}  // namespace quorate::cli::consul
