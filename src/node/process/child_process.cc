#include "node/process/child_process.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <string_view>
#include <utility>

#include "base/lifetime_guard.h"
#include "base/log.h"
#include "base/time_units.h"
#include "env/posix/posix_clock.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kInitialBackoffNs = kSecond;
constexpr std::uint64_t kMaxBackoffNs = kMinute;  // A persistent failure is logged every minute.
constexpr std::uint64_t kReapIntervalNs = 50 * kMillisecond;
constexpr std::uint64_t kSteadyRunMs = 5'000;
constexpr std::size_t kLineMax = 8 << 10;
constexpr std::size_t kLogPrefixBytes = 26;  // "2026-12-21T17:25:11.000Z W". A space follows.

// A line in the format of base/log.h keeps its level.
void LogChildLine(const ChildProcess::Options& options, std::string_view line) {
  if (line.empty()) return;
  const bool has_prefix =
      line.size() > kLogPrefixBytes && line[kLogPrefixBytes] == ' ' && line[kLogPrefixBytes - 2] == ' ';
  const bool is_progress = options.reports_progress && !line.starts_with("quorate ") && !line.starts_with("warning");
  const char level = has_prefix ? line[kLogPrefixBytes - 1] : is_progress ? 'I' : 'W';
  if (has_prefix) line.remove_prefix(kLogPrefixBytes + 1);
  const LogLevel log_level = level == 'D'   ? LogLevel::kDebug
                             : level == 'I' ? LogLevel::kInfo
                             : level == 'E' ? LogLevel::kError
                                            : LogLevel::kWarn;
  LogLine(log_level, (options.topic + ": ").append(line));
}

}  // namespace

std::string OwnExecutablePath() {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self/exe", ignored);
}

// Logs the child's output line by line.
class ChildProcess::OutputReader {
 public:
  OutputReader(ChildProcess& process, int descriptor)
      : process_(process), pipe_(process.executor_.context(), descriptor) {
    Read();
  }

 private:
  void Read() {
    pipe_.async_read_some(boost::asio::buffer(buffer_),
                          lifetime_.Guard([this](const boost::system::error_code& error, std::size_t size) {
                            pending_.append(buffer_.data(), size);
                            LogLines(error || pending_.size() > kLineMax);
                            if (error) return process_.OnOutputClosed();
                            Read();
                          }));
  }
  void LogLines(bool flush_partial) {
    std::string_view rest = pending_;
    for (std::size_t end = rest.find('\n'); end != std::string_view::npos; end = rest.find('\n')) {
      LogChildLine(process_.options_, rest.substr(0, end));
      rest.remove_prefix(end + 1);
    }
    if (flush_partial) LogChildLine(process_.options_, std::exchange(rest, {}));
    pending_ = std::string(rest);
  }

  ChildProcess& process_;
  boost::asio::posix::stream_descriptor pipe_;
  std::array<char, 4096> buffer_{};
  std::string pending_;
  LifetimeGuard lifetime_;
};

ChildProcess::ChildProcess(env::AsioExecutor& executor, Options options)
    : executor_(executor), options_(std::move(options)), backoff_ns_(kInitialBackoffNs) {
  Start();
}

ChildProcess::~ChildProcess() {
  if (pid_ == 0 || HasExited()) return;
  kill(pid_, SIGKILL);
  while (waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) continue;
}

void ChildProcess::Stop() {
  stopped_ = true;
  if (pid_ != 0 && !HasExited()) kill(pid_, SIGTERM);
}

std::string ChildProcess::problem() const {
  return pid_ != 0 && env::MonotonicMs() >= started_ms_ + kSteadyRunMs ? "" : problem_;
}

void ChildProcess::Start() {
  started_ms_ = env::MonotonicMs();
  std::array<int, 2> pipe{};
  if (pipe2(pipe.data(), O_CLOEXEC) != 0) {
    problem_ = "no pipe to " + options_.name + ": " + std::strerror(errno);
    LogError(options_.topic + ": " + problem_);
    return ScheduleRestart();
  }
  const bool started = Spawn(pipe[1]);
  close(pipe[1]);
  if (!started) {
    close(pipe[0]);
    return ScheduleRestart();
  }
  output_ = std::make_unique<OutputReader>(*this, pipe[0]);
}

bool ChildProcess::Spawn(int output_fd) {
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&files, output_fd, STDOUT_FILENO);
  posix_spawn_file_actions_adddup2(&files, output_fd, STDERR_FILENO);
  posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);  // Do not leak client sockets to the child.
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigfillset(&signals);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  std::vector<char*> argv;
  argv.reserve(options_.command.size() + 1);
  for (std::string& argument : options_.command) argv.push_back(argument.data());
  argv.push_back(nullptr);
  const int error = posix_spawnp(&pid_, argv[0], &files, &attributes, argv.data(), environ);
  posix_spawn_file_actions_destroy(&files);
  posix_spawnattr_destroy(&attributes);
  if (error == 0) return true;
  pid_ = 0;
  backoff_ns_ = kMaxBackoffNs;
  problem_ = options_.name + " does not start: " + std::strerror(error);
  LogError(options_.topic + ": " + options_.command[0] + " cannot be started, so " + options_.consequence + ": " +
           std::strerror(error) + (error == ENOENT ? options_.note_if_missing : ""));
  return false;
}

// The pipe closes shortly before waitpid can reap the child, so this polls.
void ChildProcess::OnOutputClosed() {
  if (!HasExited()) {
    executor_.After(kReapIntervalNs, lifetime_.Guard([this] { OnOutputClosed(); }));
    return;
  }
  pid_ = 0;
  if (env::MonotonicMs() >= started_ms_ + NsToMs(kMaxBackoffNs)) backoff_ns_ = kInitialBackoffNs;  // Not a crash loop.
  problem_ = options_.name + " has exited";
  ScheduleRestart();
}

bool ChildProcess::HasExited() {
  int status = 0;
  const pid_t waited = waitpid(pid_, &status, WNOHANG);
  if (waited == pid_ && !stopped_) {
    LogWarn(WIFSIGNALED(status) ? options_.name + " was killed by signal " + std::to_string(WTERMSIG(status))
                                : options_.name + " exited with status " + std::to_string(WEXITSTATUS(status)));
  }
  return waited == pid_ || (waited < 0 && errno == ECHILD);  // ECHILD if SIGCHLD is ignored.
}

void ChildProcess::ScheduleRestart() {
  if (stopped_) return;
  executor_.After(backoff_ns_, lifetime_.Guard([this] {
    if (!stopped_) Start();
  }));
  backoff_ns_ = std::min(2 * backoff_ns_, kMaxBackoffNs);
}

}  // namespace quorate::server
