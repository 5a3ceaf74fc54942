#include "sql/service/drivers_process.h"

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

#include "base/log.h"
#include "dtx/host.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kFirstPauseNs = 1'000'000'000;
constexpr std::uint64_t kLongestPauseNs = 60'000'000'000;  // so what is wrong is said every minute
constexpr std::uint64_t kReapNs = 50'000'000;
constexpr std::uint64_t kSteadyRunMs = 5'000;
constexpr std::size_t kLineMax = 8 << 10;
constexpr std::size_t kStampSize = 26;  // "2026-12-21T17:25:11.000Z W", and a blank

// As base/log.h writes them; anything else is an error in words.
void LogChildsLine(std::string_view line) {
  if (line.empty()) return;
  const bool stamped = line.size() > kStampSize && line[kStampSize] == ' ' && line[kStampSize - 2] == ' ';
  const char level = stamped ? line[kStampSize - 1] : 'W';
  if (stamped) line.remove_prefix(kStampSize + 1);
  const LogLevel as = level == 'D'   ? LogLevel::kDebug
                      : level == 'I' ? LogLevel::kInfo
                      : level == 'E' ? LogLevel::kError
                                     : LogLevel::kWarn;
  LogLine(as, std::string("databases: ").append(line));
}

}  // namespace

std::string DriversProgram() {
  std::error_code error;
  const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
  const std::string beside = (self.parent_path() / "quorate-drivers").string();
  return !error && access(beside.c_str(), X_OK) == 0 ? beside : "quorate-drivers";
}

// What it writes, line by line.
class DriversProcess::Output {
 public:
  Output(DriversProcess& process, int descriptor) : process_(process), pipe_(process.executor_.context(), descriptor) {
    Read();
  }

 private:
  void Read() {
    pipe_.async_read_some(boost::asio::buffer(buffer_), [this, alive = std::weak_ptr<const bool>(alive_)](
                                                            const boost::system::error_code& error, std::size_t size) {
      if (alive.expired()) return;
      text_.append(buffer_.data(), size);
      LogLines(error || text_.size() > kLineMax);
      if (error) return process_.OnOutputEnd();
      Read();
    });
  }
  void LogLines(bool all) {
    std::string_view left = text_;
    for (std::size_t end = left.find('\n'); end != std::string_view::npos; end = left.find('\n')) {
      LogChildsLine(left.substr(0, end));
      left.remove_prefix(end + 1);
    }
    if (all) LogChildsLine(std::exchange(left, {}));
    text_ = std::string(left);
  }

  DriversProcess& process_;
  boost::asio::posix::stream_descriptor pipe_;
  std::array<char, 4096> buffer_{};
  std::string text_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

DriversProcess::DriversProcess(env::AsioExecutor& executor, std::vector<std::string> arguments)
    : executor_(executor), words_{DriversProgram(), "recover", "--with-parent"}, pause_ns_(kFirstPauseNs) {
  words_.insert(words_.end(), std::make_move_iterator(arguments.begin()), std::make_move_iterator(arguments.end()));
  Start();
}

DriversProcess::~DriversProcess() {
  if (pid_ == 0 || HasEnded()) return;
  kill(pid_, SIGKILL);
  while (waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) continue;
}

void DriversProcess::End() {
  over_ = true;
  if (pid_ != 0 && !HasEnded()) kill(pid_, SIGTERM);
}

std::string DriversProcess::problem() const {
  return pid_ != 0 && dtx::MonotonicMs() >= started_ms_ + kSteadyRunMs ? "" : problem_;
}

void DriversProcess::Start() {
  started_ms_ = dtx::MonotonicMs();
  std::array<int, 2> pipe{};
  if (pipe2(pipe.data(), O_CLOEXEC) != 0) {
    problem_ = std::string("no pipe to quorate-drivers: ") + std::strerror(errno);
    LogError("databases: " + problem_);
    return StartLater();
  }
  const bool started = Spawn(pipe[1]);
  close(pipe[1]);
  if (!started) {
    close(pipe[0]);
    return StartLater();
  }
  output_ = std::make_unique<Output>(*this, pipe[0]);
}

bool DriversProcess::Spawn(int output) {
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO);
  posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);  // a client's socket must end with this process
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigfillset(&signals);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  std::vector<char*> words;
  words.reserve(words_.size() + 1);
  for (std::string& word : words_) words.push_back(word.data());
  words.push_back(nullptr);
  const int failed = posix_spawnp(&pid_, words[0], &files, &attributes, words.data(), environ);
  posix_spawn_file_actions_destroy(&files);
  posix_spawnattr_destroy(&attributes);
  if (failed == 0) return true;
  pid_ = 0;
  pause_ns_ = kLongestPauseNs;
  problem_ = std::string("quorate-drivers does not start: ") + std::strerror(failed);
  LogError("databases: " + words_[0] + " does not start, and nobody ends what programs leave there: " +
           std::strerror(failed) + (failed == ENOENT ? " (it is a package of its own)" : ""));
  return false;
}

// Its end closes the pipe, a moment before it can be waited for.
void DriversProcess::OnOutputEnd() {
  if (!HasEnded()) {
    executor_.After(kReapNs, [this, alive = std::weak_ptr<const bool>(alive_)] {
      if (!alive.expired()) OnOutputEnd();
    });
    return;
  }
  pid_ = 0;
  if (dtx::MonotonicMs() >= started_ms_ + kLongestPauseNs / 1'000'000) pause_ns_ = kFirstPauseNs;  // Not a crash loop.
  problem_ = "quorate-drivers has exited";
  StartLater();
}

bool DriversProcess::HasEnded() {
  const pid_t waited = waitpid(pid_, nullptr, WNOHANG);
  return waited == pid_ || (waited < 0 && errno == ECHILD);  // the kernel takes the children of a first process away
}

void DriversProcess::StartLater() {
  if (over_) return;
  executor_.After(pause_ns_, [this, alive = std::weak_ptr<const bool>(alive_)] {
    if (!alive.expired() && !over_) Start();
  });
  pause_ns_ = std::min(2 * pause_ns_, kLongestPauseNs);
}

}  // namespace quorate::server
