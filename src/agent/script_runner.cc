#include "agent/script_runner.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "base/quantities.h"
#include "base/time_units.h"
#include "frontend/consul/parse.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kScriptTimeoutNs = 30 * kSecond, kScriptPollNs = 20 * kMillisecond;
// Together with the line that reports a truncation, the output fits in the 4 KiB that the catalog keeps.
constexpr std::size_t kScriptOutputBytesMax = 4'000;
constexpr int kReadsPerPollMax = 64;
constexpr std::size_t kDetachedPipesMax = 64;

// Returns an errno value, or zero on success.
int SpawnInOwnGroup(ScriptRunner::Command command, int output, pid_t* pid) {
  // Unlike a pipe, a file in memory takes input of any size without waiting for the command.
  const int input = ::memfd_create("input", MFD_CLOEXEC);
  if (input < 0) return errno;
  if (!command.input.empty() &&
      ::pwrite(input, command.input.data(), command.input.size(), 0) != std::ssize(command.input)) {
    ::close(input);
    return ENOMEM;
  }
  std::vector<char*> variables;
  const std::string replaced = command.variable.substr(0, command.variable.find('=') + 1);
  for (char** variable = environ; *variable != nullptr; ++variable) {
    if (replaced.empty() || !std::string_view(*variable).starts_with(replaced)) variables.push_back(*variable);
  }
  if (!replaced.empty()) variables.push_back(command.variable.data());
  variables.push_back(nullptr);
  std::vector<char*> arguments;
  for (std::string& word : command.words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO);
  ::posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
  sigset_t none, all;
  ::sigemptyset(&none);
  ::sigfillset(&all);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setsigmask(&attributes, &none);
  ::posix_spawnattr_setsigdefault(&attributes, &all);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  const int error = ::posix_spawnp(pid, arguments[0], &files, &attributes, arguments.data(), variables.data());
  ::close(input);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  return error;
}

}  // namespace

class ScriptRunner::Script final : public server::consul::Prober::Probe {
 public:
  Script(ScriptRunner& runner, server::consul::Prober::Done done)
      : runner_(runner), done_(std::move(done)), timer_(runner.executor_) {}
  ~Script() override {
    if (pipe_ >= 0) ::close(pipe_);
    if (pid_ == 0) return;
    ::kill(-pid_, SIGKILL);
    runner_.children_[pid_] = nullptr;
  }

  void Start(const Command& command) {
    if (command.output_max > 0) bytes_max_ = std::min<std::size_t>(bytes_max_, command.output_max);
    int ends[2];
    int error = ::pipe2(ends, O_CLOEXEC) == 0 ? 0 : errno;
    if (error == 0) {
      pipe_ = ends[0];
      ::fcntl(pipe_, F_SETFL, O_NONBLOCK);
      error = SpawnInOwnGroup(command, ends[1], &pid_);
      ::close(ends[1]);
    }
    if (error != 0) {
      pid_ = 0;
      return Finish(coord::consul::kCritical, command.words[0] + ": " + std::generic_category().message(error));
    }
    runner_.children_[pid_] = this;
    if (command.timeout_ns == 0) return;
    timer_.Set(command.timeout_ns, [this, timeout_ns = command.timeout_ns] {
      const std::string output = tail_.empty() ? "" : "\n\n" + CapturedOutput();
      std::exchange(done_, nullptr)(
          {coord::consul::kCritical, "Timed out (" + FormatGoDuration(timeout_ns) + ") running check" + output});
    });
  }

  void ReadOutput() {
    char buffer[16 << 10];
    for (int reads = 0; reads < kReadsPerPollMax; ++reads) {
      const ssize_t size = ::read(pipe_, buffer, sizeof buffer);
      if (size <= 0) return;
      total_bytes_ += size;
      tail_.append(buffer, size);
      tail_.erase(0, tail_.size() - std::min(tail_.size(), bytes_max_));
    }
  }

  void OnExit(int wait_status) {
    pid_ = 0;
    ReadOutput();
    if (runner_.detached_pipes_.size() < kDetachedPipesMax) runner_.detached_pipes_.push_back(std::exchange(pipe_, -1));
    const int code = WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : -1;
    const char* failure = code == 1 ? coord::consul::kWarning : coord::consul::kCritical;
    Finish(code == 0 ? coord::consul::kPassing : failure, CapturedOutput());
  }

 private:
  std::string CapturedOutput() const {
    if (total_bytes_ == tail_.size()) return tail_;
    return "Captured " + std::to_string(tail_.size()) + " of " + std::to_string(total_bytes_) + " bytes\n...\n" + tail_;
  }

  void Finish(const char* status, std::string output) {
    timer_.Set(0, [this, result = server::consul::CheckResult{status, std::move(output)}] {
      std::exchange(done_, nullptr)(result);
    });
  }

  ScriptRunner& runner_;
  server::consul::Prober::Done done_;
  env::ScopedTimer timer_;
  pid_t pid_ = 0;
  int pipe_ = -1;
  std::string tail_;
  std::size_t total_bytes_ = 0, bytes_max_ = kScriptOutputBytesMax;
};

std::unique_ptr<server::consul::Prober::Probe> ScriptRunner::Start(const coord::consul::CheckDefinition& definition,
                                                                   const server::consul::Prober::Done& done) {
  const coord::consul::Strings command = frontend::consul::ScriptOf(definition);
  if (command.empty()) return nullptr;
  const std::uint64_t timeout_ns = definition.timeout_ns == 0 ? kScriptTimeoutNs : definition.timeout_ns;
  return Run({.words = command, .timeout_ns = timeout_ns, .output_max = definition.output_max}, done);
}

std::unique_ptr<server::consul::Prober::Probe> ScriptRunner::Run(const Command& command,
                                                                 const server::consul::Prober::Done& done) {
  std::signal(SIGCHLD, SIG_DFL);  // While the signal is ignored, the kernel discards exit statuses.
  if (children_.empty()) timer_.Set(kScriptPollNs, [this] { Poll(); });
  auto script = std::make_unique<Script>(*this, done);
  script->Start(command);
  return script;
}

void ScriptRunner::Poll() {
  const auto reap = [this](pid_t wanted) {
    int wait_status = 0;
    const pid_t pid = ::waitpid(wanted, &wait_status, WNOHANG);
    const auto child = children_.extract(pid);
    if (child && child.mapped() != nullptr) child.mapped()->OnExit(wait_status);
    return pid > 0;
  };
  for (auto next = children_.begin(); next != children_.end();) {
    const auto [pid, script] = *next++;
    if (script != nullptr) script->ReadOutput();
    reap(pid);
  }
  // The first process of a container also inherits orphans.
  for (bool more = ::getpid() == 1; more;) more = reap(-1);
  std::erase_if(detached_pipes_, [](int pipe) {
    char discarded[64 << 10];
    const bool ended = ::read(pipe, discarded, sizeof discarded) == 0;
    if (ended) ::close(pipe);
    return ended;
  });
  if (!children_.empty() || !detached_pipes_.empty()) timer_.Set(kScriptPollNs, [this] { Poll(); });
}

}  // namespace quorate::cli::consul
