#include "cli/common/subprocess.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <memory>

namespace quorate::cli {

Subprocess::Subprocess(const std::vector<std::string>& command, const std::vector<std::string>& more) {
  Spawn(command, more, nullptr, nullptr);
}

Subprocess::Subprocess(const std::vector<std::string>& command, const Background& background) {
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, background.input_file.c_str(), O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
  posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
  Spawn(command, {}, &files, &attributes);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
}

Result<std::string> Subprocess::OutputOf(const std::vector<std::string>& command, std::string_view input,
                                         int status_max) {
  // Unlike a pipe, a file cannot fill up while the command's output is unread.
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> source(std::tmpfile(), std::fclose);
  if (!source || std::fwrite(input.data(), 1, input.size(), source.get()) != input.size() ||
      std::fseek(source.get(), 0, SEEK_SET) != 0)
    return Status::Internal(std::strerror(errno));

  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return Status::Internal(std::strerror(errno));
  const auto [reading, writing] = ends;
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_adddup2(&files, ::fileno(source.get()), STDIN_FILENO);
  posix_spawn_file_actions_adddup2(&files, writing, STDOUT_FILENO);
  Subprocess process;
  process.Spawn(command, {}, &files, nullptr);
  posix_spawn_file_actions_destroy(&files);
  ::close(writing);

  std::string output;
  std::array<char, 16 << 10> chunk;
  ssize_t count = 0;
  do {
    count = ::read(reading, chunk.data(), chunk.size());
    if (count > 0) output.append(chunk.data(), static_cast<std::size_t>(count));
  } while (count > 0);
  ::close(reading);

  if (!process.error().empty()) return Status::FailedPrecondition(process.error());
  const int status = process.WaitForEnd();
  if (status > status_max) return Status::FailedPrecondition("its exit status is " + std::to_string(status));
  if (count < 0) return Status::Internal("its output cannot be read");
  return output;
}

void Subprocess::Spawn(std::vector<std::string> words, const std::vector<std::string>& more,
                       const posix_spawn_file_actions_t* files, const posix_spawnattr_t* attributes) {
  std::vector<std::string> environment;
  for (char** variable = environ; *variable != nullptr; ++variable) environment.emplace_back(*variable);
  environment.insert(environment.end(), more.begin(), more.end());
  const auto pointers = [](std::vector<std::string>* texts) {
    std::vector<char*> list;
    for (std::string& text : *texts) list.push_back(text.data());
    list.push_back(nullptr);
    return list;
  };
  std::vector<char*> arguments = pointers(&words);
  std::vector<char*> variables = pointers(&environment);
  const int failed = posix_spawnp(&pid_, arguments[0], files, attributes, arguments.data(), variables.data());
  if (failed != 0) {
    error_ = words[0] + ": " + std::strerror(failed);
    ended_ = true;
  }
}

bool Subprocess::Ended() {
  if (!ended_) ended_ = waitpid(pid_, &status_, WNOHANG) == pid_;
  return ended_;
}

void Subprocess::Signal(int signal) {
  if (!Ended()) kill(pid_, signal);
}

void Subprocess::SignalGroup(int signal) const {
  if (error_.empty()) kill(-pid_, signal);
}

int Subprocess::WaitForEnd() {
  while (!ended_) {
    const pid_t waited = waitpid(pid_, &status_, 0);
    ended_ = waited == pid_ || (waited < 0 && errno != EINTR);
  }
  return ExitStatus();
}

int Subprocess::ExitStatus() const {
  return WIFSIGNALED(status_) ? 128 + WTERMSIG(status_) : WEXITSTATUS(status_);
}

}  // namespace quorate::cli
