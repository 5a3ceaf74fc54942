#include "cli/data/locks/supervisor.h"

#include <fcntl.h>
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
#include <deque>
#include <filesystem>
#include <fstream>
#include <map>
#include <string_view>
#include <utility>

#include "base/quantities.h"
#include "client/boot_time.h"
#include "node/process/parent_exit.h"

namespace quorate::cli {
namespace {

// A message from the parent to the runner. End of file on the socket means Stop.
struct RunnerOrder {
  enum class Kind { kAllowUntil, kStart, kSignal, kStopFrom };
  Kind kind = Kind::kAllowUntil;
  std::chrono::nanoseconds deadline{0};
  std::int64_t token = 0;
  std::optional<std::uint32_t> partition = {};
  int signal = 0;
};

// A message from a reaper to the runner.
struct CommandExit {
  pid_t reaper = 0;
  int status = 0;
  bool leaves_processes = false;
};

// What all jobs have in common.
struct JobSettings {
  std::vector<std::string> command;
  std::chrono::nanoseconds grace;
  sigset_t mask;
  pid_t process_group;
};

constexpr int kExitCannotExecute = 126;
constexpr int kExitCommandNotFound = 127;
constexpr int kStartsPerTurnMax = 16;  // Between two checks of the deadline.
// A process may fork after the process list was read, so a search for processes to kill is repeated this often.
constexpr auto kProcessSearchInterval = std::chrono::milliseconds(5);

// ProcessTree is a snapshot of all processes. It finds them by ancestry, because any process can leave its group.
class ProcessTree {
 public:
  ProcessTree() {
    std::error_code error;
    for (std::filesystem::directory_iterator entry("/proc", error), end; !error && entry != end;
         entry.increment(error)) {
      const pid_t pid = ParseLeadingInteger<pid_t>(entry->path().filename().native());
      std::string stat;
      if (pid <= 0 || !std::getline(std::ifstream(entry->path() / "stat"), stat, '\0')) continue;
      // The name ends with the last parenthesis. The state, which is one letter, and the parent follow.
      const std::size_t parent_offset = std::min(stat.rfind(')') + std::strlen(") S "), stat.size());
      children_.emplace(ParseLeadingInteger<pid_t>(std::string_view(stat).substr(parent_offset)), pid);
    }
  }

  // Signals the descendants of `root`, and removes them from the snapshot. Returns false if there are none. `is_spared`
  // selects processes that are skipped together with their own descendants.
  template <class IsSpared>
  bool SignalDescendants(pid_t root, int signal, const IsSpared& is_spared) {
    std::vector<pid_t> found{root};
    for (std::size_t i = 0; i < found.size(); ++i) {
      while (const auto child = children_.extract(found[i])) {
        if (is_spared(child.mapped())) continue;
        ::kill(child.mapped(), signal);
        found.push_back(child.mapped());
      }
    }
    return found.size() > 1;
  }
  bool SignalDescendants(pid_t root, int signal) {
    return SignalDescendants(root, signal, [](pid_t) { return false; });
  }

 private:
  std::multimap<pid_t, pid_t> children_;
};

// REQUIRES: the caller is a subreaper, so that no orphan escapes.
void KillDescendants() {
  for (pid_t exited = 0; exited >= 0; exited = ::waitpid(-1, nullptr, WNOHANG)) {
    if (exited != 0) continue;
    ProcessTree().SignalDescendants(::getpid(), SIGKILL);
    ::poll(nullptr, 0, kProcessSearchInterval.count());
  }
}

// Prints errno as the reason why the command cannot run, and returns the exit status that a shell would report.
int ReportStartFailure(const JobSettings& settings) {
  const int error = errno;
  std::fprintf(stderr, "quorate locks run: %s: %s\n", settings.command[0].c_str(), std::strerror(error));
  return error == ENOENT ? kExitCommandNotFound : kExitCannotExecute;
}

// ---- The reaper of one job

[[noreturn]] void ExecuteCommand(JobSettings settings, pid_t reaper) {
  if (!server::SignalOnParentExit(reaper, SIGKILL)) ::_exit(1);
  if (::getpgrp() != settings.process_group) ::setpgid(0, settings.process_group);
  ::sigprocmask(SIG_SETMASK, &settings.mask, nullptr);

  std::vector<char*> argv(settings.command.size() + 1);
  std::ranges::transform(settings.command, argv.begin(), [](std::string& argument) { return argument.data(); });
  ::execvp(argv[0], argv.data());
  ::_exit(ReportStartFailure(settings));
}

void SendCommandExit(int pipe, const CommandExit& exit) {
  if (::write(pipe, &exit, sizeof exit) < 0) ::_exit(1);
}

// Exits with 0 once no process of the job is left. The runner sends a signal for the command as the value of SIGRTMIN.
[[noreturn]] void ReaperMain(const JobSettings& settings, const RunnerOrder& start, pid_t runner, int exit_pipe) {
  if (!server::SignalOnParentExit(runner, SIGKILL)) ::_exit(1);
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  ::setenv("QUORATE_FENCING_TOKEN", std::to_string(start.token).c_str(), 1);
  if (start.partition) ::setenv("QUORATE_PARTITION", std::to_string(*start.partition).c_str(), 1);

  const pid_t self = ::getpid();
  pid_t command = ::fork();
  if (command == 0) ExecuteCommand(settings, self);
  if (command < 0) SendCommandExit(exit_pipe, {.reaper = self, .status = ReportStartFailure(settings)});
  ::setsid();

  sigset_t awaited;
  sigemptyset(&awaited);
  sigaddset(&awaited, SIGCHLD);
  sigaddset(&awaited, SIGRTMIN);
  for (;;) {
    std::optional<int> command_status;
    int status = 0;
    pid_t exited = 0;
    while ((exited = ::waitpid(-1, &status, WNOHANG)) > 0) {
      if (exited != command) continue;
      command = 0;
      command_status = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    }
    const bool has_children = exited == 0;
    if (command_status) SendCommandExit(exit_pipe, {self, *command_status, has_children});
    if (!has_children) ::_exit(0);

    siginfo_t signal{};
    if (::sigwaitinfo(&awaited, &signal) == SIGRTMIN && command > 0) ::kill(command, signal.si_value.sival_int);
  }
}

// ---- The runner

// JobRunner starts and stops the jobs. It runs in its own process, with all signals blocked.
class JobRunner {
 public:
  JobRunner(int socket, JobSettings settings) : socket_(socket), settings_(std::move(settings)) {}

  // Returns when it has been stopped or the deadline is near, and all jobs have ended.
  void Run() {
    sigset_t child_exits;
    sigemptyset(&child_exits);
    sigaddset(&child_exits, SIGCHLD);
    signal_fd_ = ::signalfd(-1, &child_exits, SFD_NONBLOCK | SFD_CLOEXEC);
    if (signal_fd_ < 0 || ::pipe2(exit_pipe_, O_CLOEXEC) != 0) return;
    ::fcntl(exit_pipe_[0], F_SETFL, O_NONBLOCK);

    RunnerOrder first;
    if (::recv(socket_, &first, sizeof first, 0) <= 0) return;
    deadline_ = first.deadline;

    for (;;) {
      CollectExits();
      ReadOrders();
      if (client::BootTime() >= deadline_ - settings_.grace) StopAll();
      SignalDueJobs();
      StartQueuedJobs();
      SendEnds();
      if (stopping_ && running_.empty() && killed_.empty()) return;
      Wait();
    }
  }

 private:
  struct Job {
    Supervisor::JobEnd end;
    std::optional<std::chrono::nanoseconds> kill_at = {};  // Set once the job must stop.
    bool got_sigterm = false;
  };

  void CollectExits() {
    signalfd_siginfo signal;
    while (::read(signal_fd_, &signal, sizeof signal) > 0) continue;
    // A reaper writes before it exits, so this order misses no message of a reaper that is gone.
    std::vector<std::pair<pid_t, int>> exited;
    int status = 0;
    for (pid_t pid = 0; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;) exited.emplace_back(pid, status);

    CommandExit exit;
    while (::read(exit_pipe_[0], &exit, sizeof exit) > 0) {
      const auto job = running_.find(exit.reaper);
      if (job == running_.end()) continue;
      if (!job->second.got_sigterm) job->second.end.status = exit.status;
      if (exit.leaves_processes) StopJob(job->second);
    }

    for (const auto& [pid, wait_status] : exited) {
      const auto job = running_.extract(pid);
      if (!job) continue;
      const bool has_left_orphans = wait_status != 0;
      (has_left_orphans ? killed_ : unsent_ends_).push_back(job.mapped().end);
    }
  }

  void ReadOrders() {
    RunnerOrder order;
    ssize_t received = 0;
    while ((received = ::recv(socket_, &order, sizeof order, MSG_DONTWAIT)) > 0) {
      switch (order.kind) {
        case RunnerOrder::Kind::kAllowUntil:
          if (!stopping_) deadline_ = std::max(deadline_, order.deadline);
          break;
        case RunnerOrder::Kind::kStart:
          queued_.push_back(order);
          break;
        case RunnerOrder::Kind::kSignal:
          StartQueuedJobs();  // The signal is also meant for a job that was ordered just before.
          for (const auto& [reaper, job] : running_) ::sigqueue(reaper, SIGRTMIN, {.sival_int = order.signal});
          break;
        case RunnerOrder::Kind::kStopFrom:
          StopFrom(order.token);
          break;
      }
    }
    if (received != 0) return;
    has_more_orders_ = false;
    StopAll();
  }

  void StartQueuedJobs() {
    for (int started = 0; started < kStartsPerTurnMax && !queued_.empty(); ++started) {
      if (stopping_ || client::BootTime() >= deadline_ - settings_.grace) return;
      StartJob(queued_.front());
      queued_.pop_front();
    }
  }

  void StartJob(const RunnerOrder& start) {
    const pid_t runner = ::getpid();
    const pid_t reaper = ::fork();
    if (reaper == 0) {
      ::close(socket_);
      ReaperMain(settings_, start, runner, exit_pipe_[1]);
    }
    if (reaper < 0) {
      unsent_ends_.push_back({start.token, ReportStartFailure(settings_)});
      return;
    }
    running_.emplace(reaper, Job{.end = {start.token, std::nullopt}});

    // Signals that suspend or kill the caller's process group must not reach the runner. If more commands will follow,
    // the runner stays in the session, because they could not join that group from another session.
    if (start.partition) {
      ::setpgid(0, 0);
    } else {
      ::setsid();
    }
  }

  void StopJob(Job& job) const {
    if (!job.kill_at) job.kill_at = std::min(deadline_, client::BootTime() + settings_.grace);
  }

  void StopFrom(std::int64_t token) {
    for (auto& [reaper, job] : running_) {
      if (job.end.token >= token) StopJob(job);
    }
    const auto is_cancelled = [token](const RunnerOrder& start) { return start.token >= token; };
    for (const RunnerOrder& start : queued_) {
      if (is_cancelled(start)) unsent_ends_.push_back({start.token, std::nullopt});
    }
    std::erase_if(queued_, is_cancelled);
  }

  void StopAll() {
    stopping_ = true;
    StopFrom(0);
  }

  // Reads the process list at most once, however many jobs are due.
  void SignalDueJobs() {
    std::optional<ProcessTree> tree;
    const auto now = client::BootTime();
    for (auto& [reaper, job] : running_) {
      if (!job.kill_at || (job.got_sigterm && now < *job.kill_at)) continue;
      if (!tree) tree.emplace();
      if (now < *job.kill_at) {
        // If the reaper has not forked the command yet, the next turn tries again.
        job.got_sigterm = tree->SignalDescendants(reaper, SIGTERM);
        continue;
      }
      job.got_sigterm = true;
      // The reaper must outlive the command. If a child of the runner left the caller's process group, the kernel could
      // take that group for newly orphaned, and send it SIGHUP.
      const bool has_processes = tree->SignalDescendants(reaper, SIGKILL);
      ::kill(reaper, has_processes ? SIGCONT : SIGKILL);
    }

    // The runner adopts the processes of a killed reaper. It cannot tell their jobs apart, so those jobs end together.
    if (killed_.empty()) return;
    if (!tree) tree.emplace();
    const auto is_reaper = [this](pid_t pid) { return running_.contains(pid); };
    if (tree->SignalDescendants(::getpid(), SIGKILL, is_reaper)) return;
    unsent_ends_.insert(unsent_ends_.end(), killed_.begin(), killed_.end());
    killed_.clear();
  }

  void SendEnds() {
    for (; !unsent_ends_.empty(); unsent_ends_.pop_front()) {
      const Supervisor::JobEnd& end = unsent_ends_.front();
      if (::send(socket_, &end, sizeof end, MSG_NOSIGNAL | MSG_DONTWAIT) < 0 && errno == EAGAIN) return;
    }
  }

  void Wait() const {
    const auto now = client::BootTime();
    auto wake_at = now + client::kBootTimePollInterval;
    if (!stopping_) wake_at = std::min(wake_at, queued_.empty() ? deadline_ - settings_.grace : now);
    if (!killed_.empty()) wake_at = std::min(wake_at, now + kProcessSearchInterval);
    for (const auto& [reaper, job] : running_) {
      if (!job.kill_at) continue;
      const bool is_in_grace_period = job.got_sigterm && now < *job.kill_at;
      wake_at = std::min(wake_at, is_in_grace_period ? *job.kill_at : now + kProcessSearchInterval);
    }

    const short socket_events = unsent_ends_.empty() ? POLLIN : POLLIN | POLLOUT;
    pollfd fds[] = {
        {has_more_orders_ ? socket_ : -1, socket_events, 0}, {signal_fd_, POLLIN, 0}, {exit_pipe_[0], POLLIN, 0}};
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(std::max(wake_at, now) - now);
    ::poll(fds, 3, static_cast<int>(wait.count()));
  }

  const int socket_;
  const JobSettings settings_;
  int signal_fd_ = -1;
  int exit_pipe_[2] = {-1, -1};
  std::chrono::nanoseconds deadline_{0};
  bool has_more_orders_ = true;
  bool stopping_ = false;  // The deadline is final, and no job starts.

  // A job passes through these in order. It skips killed_ unless its reaper is killed.
  std::deque<RunnerOrder> queued_;
  std::map<pid_t, Job> running_;  // Indexed by the reaper.
  std::deque<Supervisor::JobEnd> killed_;
  std::deque<Supervisor::JobEnd> unsent_ends_;
};

[[noreturn]] void RunnerMain(int socket, JobSettings settings) {
  sigset_t all;
  sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, nullptr);
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  ::prctl(PR_SET_NAME, "lock-warden");  // Survive `killall quorate`, in order to clean up.
  JobRunner(socket, std::move(settings)).Run();
  ::_exit(0);
}

void SendToRunner(int socket, const RunnerOrder& order) {
  while (::send(socket, &order, sizeof order, MSG_NOSIGNAL) < 0 && errno == EINTR) continue;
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
    RunnerMain(sockets[1], {command, grace, mask, ::getpgrp()});
  }
  ::close(sockets[1]);
  return pid_ > 0 ? Status::Ok() : Status::Internal(std::string("fork: ") + std::strerror(errno));
}

Supervisor::~Supervisor() {
  Finish();
  if (socket_ >= 0) ::close(socket_);
}

void Supervisor::AllowUntil(std::chrono::nanoseconds deadline) {
  SendToRunner(socket_, {.kind = RunnerOrder::Kind::kAllowUntil, .deadline = deadline});
}

void Supervisor::Start(std::int64_t token, std::optional<std::uint32_t> partition) {
  SendToRunner(socket_, {.kind = RunnerOrder::Kind::kStart, .token = token, .partition = partition});
}

void Supervisor::Signal(int signal) {
  SendToRunner(socket_, {.kind = RunnerOrder::Kind::kSignal, .signal = signal});
}

void Supervisor::StopFrom(std::int64_t token) {
  SendToRunner(socket_, {.kind = RunnerOrder::Kind::kStopFrom, .token = token});
}

void Supervisor::Stop() {
  ::shutdown(socket_, SHUT_WR);
}

std::vector<Supervisor::JobEnd> Supervisor::TakeEnds() {
  std::vector<JobEnd> ends;
  for (;;) {
    JobEnd end;
    const ssize_t received = ::recv(socket_, &end, sizeof end, MSG_DONTWAIT);
    if (received < 0 && errno == ECONNRESET) continue;  // Reported once if the runner left messages unread.
    if (received == 0) has_exited_ = true;
    if (received <= 0) return ends;
    ends.push_back(end);
  }
}

void Supervisor::Finish() {
  if (pid_ <= 0) return;
  Stop();
  int status = 0;
  ::waitpid(std::exchange(pid_, -1), &status, 0);
  if (status != 0) KillDescendants();  // The runner was killed, and its orphans are our children.
}

}  // namespace quorate::cli
