#include "base/log_sinks.h"

#include <fcntl.h>
#include <pthread.h>
#include <spdlog/sinks/base_sink.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <thread>
#include <utility>

namespace quorate {
namespace {

constexpr int kFileFlags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC;
constexpr int kFileMode = 0640;

// The signal handler reads these entries, so paths and descriptors stay valid until the process exits.
struct ReopenedFile {
  const char* path = nullptr;
  int fd = -1;
};
constexpr std::size_t kFilesMax = 16;
std::array<ReopenedFile, kFilesMax> reopened_files;
std::atomic<std::size_t> reopened_count{0};

// Uses only async-signal-safe calls (signal-safety(7)). The descriptor keeps its number, so writers need no
// synchronization.
void ReopenFiles(int /*signal*/) {
  const int saved_errno = errno;
  for (std::size_t i = 0; i < reopened_count; ++i) {
    const int new_fd = ::open(reopened_files[i].path, kFileFlags, kFileMode);
    if (new_fd < 0) continue;  // Keep writing to the old file.
    ::dup3(new_fd, reopened_files[i].fd, O_CLOEXEC);
    ::close(new_fd);
  }
  errno = saved_errno;
}

constexpr const char* kRotatedTimeFormat = "%Y-%m-%dT%H-%M-%S";

// Renames the log file to NAME-TIME.EXTENSION. Returns false if that fails.
bool RenameLogFile(const std::filesystem::path& path) {
  const auto now = std::chrono::system_clock::now();
  const std::time_t seconds = std::chrono::system_clock::to_time_t(now);
  std::tm utc{};
  std::array<char, 32> time{};
  std::strftime(time.data(), time.size(), kRotatedTimeFormat, ::gmtime_r(&seconds, &utc));
  const std::string millis = std::to_string(1000 + now.time_since_epoch() / std::chrono::milliseconds(1) % 1000);
  const std::string name =
      path.stem().string() + "-" + time.data() + "." + millis.substr(1) + path.extension().string();
  return std::rename(path.c_str(), (path.parent_path() / name).c_str()) == 0;
}

void RemoveOldLogFiles(const std::filesystem::path& path, const LogRotation& rotation) {
  const std::string prefix = path.stem().string() + "-";
  std::set<std::pair<std::time_t, std::filesystem::path>, std::greater<>> newest_first;
  std::error_code error;
  for (std::filesystem::directory_iterator at(path.parent_path(), error), end; !error && at != end;
       at.increment(error)) {
    const std::string name = at->path().filename();
    std::tm utc{};
    const char* rest =
        name.starts_with(prefix) ? ::strptime(name.c_str() + prefix.size(), kRotatedTimeFormat, &utc) : nullptr;
    constexpr std::size_t kMillisBytes = 4;  // Such as ".123".
    if (rest != nullptr && std::strlen(rest) >= kMillisBytes && path.extension() == rest + kMillisBytes)
      newest_first.emplace(::timegm(&utc), at->path());
  }
  const std::time_t oldest = std::time(nullptr) - static_cast<std::time_t>(rotation.age_days_max * 86'400);
  std::uint64_t count = 0;
  for (const auto& [time, file] : newest_first) {
    const bool too_many = rotation.files_max != 0 && ++count > rotation.files_max;
    if (too_many || (rotation.age_days_max != 0 && time < oldest)) std::filesystem::remove(file, error);
  }
}

// Throws on a failed write, which spdlog reports on standard error.
class FileSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  FileSink(int fd, const std::string& path, LogRotation rotation)
      : fd_(fd), path_(std::filesystem::absolute(path)), rotation_(rotation) {}

 private:
  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    if (rotation_.bytes_max != 0) RotateIfFull(line.size());
    const char* next = line.data();
    for (std::size_t left = line.size(); left > 0;) {
      const ssize_t written = ::write(fd_, next, left);
      if (written < 0 && errno == EINTR) continue;
      if (written <= 0) throw spdlog::spdlog_ex("the log file cannot be written", errno);
      next += written;
      left -= static_cast<std::size_t>(written);
    }
  }
  void flush_() override {}

  void RotateIfFull(std::uint64_t line_bytes) {
    struct stat file {};
    if (::fstat(fd_, &file) != 0 || !S_ISREG(file.st_mode) || file.st_size == 0) return;
    if (static_cast<std::uint64_t>(file.st_size) + line_bytes <= rotation_.bytes_max || !RenameLogFile(path_)) return;
    ReopenFiles(0);
    RemoveOldLogFiles(path_, rotation_);
  }

  const int fd_;
  const std::filesystem::path path_;
  const LogRotation rotation_;
};

int SyslogPriority(spdlog::level::level_enum level) {
  if (level >= spdlog::level::err) return 3;
  if (level == spdlog::level::warn) return 4;
  return level == spdlog::level::info ? 6 : 7;
}

class JournalSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit JournalSink(int fd) : fd_(fd) {}
  ~JournalSink() override { ::close(fd_); }
  JournalSink(const JournalSink&) = delete;
  JournalSink& operator=(const JournalSink&) = delete;

 private:
  // Sends one field per line. The message is length-prefixed, so it may contain newlines
  // (systemd.io/JOURNAL_NATIVE_PROTOCOL).
  void sink_it_(const spdlog::details::log_msg& message) override {
    std::string fields =
        "SYSLOG_IDENTIFIER=quorate\nPRIORITY=" + std::to_string(SyslogPriority(message.level)) + "\nMESSAGE\n";
    for (int shift = 0; shift < 64; shift += 8) fields += static_cast<char>(message.payload.size() >> shift & 0xff);
    fields.append(message.payload.data(), message.payload.size()).append("\n");
    if (::send(fd_, fields.data(), fields.size(), MSG_NOSIGNAL) < 0) {
      throw spdlog::spdlog_ex("cannot write to the systemd journal", errno);
    }
  }
  void flush_() override {}

  const int fd_;
};

Status CannotOpen(const std::string& what) {
  return Status::InvalidArgument("cannot open " + what + ": " + std::strerror(errno));
}

}  // namespace

Result<LogOutput> OpenLogFile(const std::string& path, const LogRotation& rotation) {
  const std::size_t count = reopened_count;
  if (count == kFilesMax) return Status::InvalidArgument("at most " + std::to_string(kFilesMax) + " files");
  const int fd = ::open(path.c_str(), kFileFlags, kFileMode);
  if (fd < 0) return CannotOpen(path);
  reopened_files[count] = {::strdup(path.c_str()), fd};
  reopened_count = count + 1;
  struct sigaction reopen {};
  reopen.sa_handler = ReopenFiles;
  reopen.sa_flags = SA_RESTART;
  ::sigaction(SIGHUP, &reopen, nullptr);
  return LogOutput{std::make_shared<FileSink>(fd, path, rotation), fd};
}

Result<LogOutput> OpenJournal(const std::string& socket) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (socket.size() >= sizeof address.sun_path)
    return Status::InvalidArgument("the socket path is too long: " + socket);
  std::memcpy(address.sun_path, socket.data(), socket.size());
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return CannotOpen(socket);
  if (::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) < 0) {
    const Status status = CannotOpen("systemd's journal, " + socket);
    ::close(fd);
    return status;
  }
  return LogOutput{std::make_shared<JournalSink>(fd), fd};
}

BackgroundWriter::BackgroundWriter(std::function<void(std::size_t)> on_dropped) : on_dropped_(std::move(on_dropped)) {
  // The thread inherits this mask. It must not take a signal that the main thread blocks later in order to wait for it.
  sigset_t all, previous;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &previous);
  std::thread([this] { Run(); }).detach();
  ::pthread_sigmask(SIG_SETMASK, &previous, nullptr);
}

void BackgroundWriter::Write(std::function<void()> write) {
  constexpr std::chrono::milliseconds kWaitMax(100);  // Well below the election timeout.
  std::unique_lock lock(mutex_);
  if (queue_.size() >= kQueuedMax) {
    ++dropped_;
    return;
  }
  queue_.push_back(std::move(write));
  changed_.notify_all();
  if (!behind_ && !changed_.wait_for(lock, kWaitMax, [this] { return queue_.empty(); })) behind_ = true;
}

bool BackgroundWriter::Drain(std::chrono::milliseconds timeout) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, timeout, [this] { return queue_.empty(); });
}

void BackgroundWriter::Run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return !queue_.empty(); });
    const std::function<void()> write = std::move(queue_.front());
    lock.unlock();
    write();
    lock.lock();
    queue_.pop_front();
    if (!queue_.empty()) continue;
    if (dropped_ != 0) {
      queue_.emplace_back([this, dropped = std::exchange(dropped_, 0)] { on_dropped_(dropped); });
    } else {
      behind_ = false;
      changed_.notify_all();
    }
  }
}

}  // namespace quorate
