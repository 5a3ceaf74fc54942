#include "cli/admin/snapshot/standard_streams.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <system_error>

#include "backup/restore/progress.h"
#include "backup/restore/scratch_directory.h"
#include "env/posix/os_random.h"
#include "toolkit/interrupt.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kCopyBytes = 1 << 20;

Status ErrnoFailure(const std::string& what) {
  return Status::FailedPrecondition(what + ": " + std::generic_category().message(errno));
}

// Handles a failed read or write. Returns Ok if the call should be repeated. Another program may have made the pipe
// non-blocking.
Status AwaitRetry(pollfd stream, const std::string& what) {
  if (errno != EINTR && errno != EAGAIN) return ErrnoFailure(what);
  if (errno == EAGAIN) ::poll(&stream, 1, -1);
  return Status::Ok();
}

Status WriteWhole(int descriptor, std::string_view bytes, const std::string& name) {
  while (!bytes.empty()) {
    if (Interrupted() != 0) return {StatusCode::kCancelled, "interrupted"};
    const ssize_t written = ::write(descriptor, bytes.data(), bytes.size());
    if (written >= 0) {
      bytes.remove_prefix(static_cast<std::size_t>(written));
    } else {
      RETURN_IF_ERROR(AwaitRetry({descriptor, POLLOUT, 0}, "cannot write to " + name));
    }
  }
  return Status::Ok();
}

Status CopyStream(int source, const std::string& source_name, int target, const std::string& target_name) {
  server::ProgressStep step("Copying " + source_name + " to " + target_name);
  std::string buffer(kCopyBytes, '\0');
  while (const ssize_t size = ::read(source, buffer.data(), buffer.size())) {
    if (size < 0) {
      RETURN_IF_ERROR(AwaitRetry({source, POLLIN, 0}, "cannot read " + source_name));
      continue;
    }
    RETURN_IF_ERROR(WriteWhole(target, {buffer.data(), static_cast<std::size_t>(size)}, target_name));
    step.Advance(static_cast<std::uint64_t>(size));
  }
  return Status::Ok();
}

std::string PathOfDescriptor(int descriptor) {
  return "/proc/self/fd/" + std::to_string(descriptor);
}

}  // namespace

Status PrepareStdout() {
  if (::isatty(STDOUT_FILENO) != 0)
    return Status::InvalidArgument("standard output is a terminal: redirect it to a file or a program");
  std::signal(SIGPIPE, SIG_IGN);
  return Status::Ok();
}

Status WriteToStdout(std::string_view bytes) {
  return WriteWhole(STDOUT_FILENO, bytes, "standard output");
}

Status SpoolToStdout(const std::string& scratch, const std::function<Status(const std::string& path)>& write_file) {
  CatchInterrupts();  // The directory must be removed, because it holds all the data.
  const server::ScratchDirectory directory(scratch + "/quorate-save-" + std::to_string(env::OsRandom().Next()));
  if (::mkdir(directory.path().c_str(), S_IRWXU) != 0)
    return ErrnoFailure("--scratch: cannot create a directory in " + scratch);
  const std::string path = directory.path() + "/backup.snap";
  RETURN_IF_ERROR(write_file(path));
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return ErrnoFailure("cannot open " + path);
  ::unlink(path.c_str());
  Status copied = CopyStream(file, "the snapshot", STDOUT_FILENO, "standard output");
  ::close(file);
  return copied;
}

Result<std::string> SpoolStdin(const std::string& scratch) {
  if (::isatty(STDIN_FILENO) != 0)
    return Status::InvalidArgument("standard input is a terminal: redirect it from a file or a program");
  struct stat input = {};
  const bool is_whole_file =
      ::fstat(STDIN_FILENO, &input) == 0 && S_ISREG(input.st_mode) && ::lseek(STDIN_FILENO, 0, SEEK_CUR) == 0;
  // A more privileged parent may have opened the file, and then this process cannot open it again.
  if (is_whole_file && ::access(PathOfDescriptor(STDIN_FILENO).c_str(), R_OK) == 0)
    return PathOfDescriptor(STDIN_FILENO);
  std::string name = scratch + "/quorate-input-XXXXXX";
  const int file = ::mkostemp(name.data(), O_CLOEXEC);  // Stays open until the process ends.
  if (file < 0) return ErrnoFailure("--scratch: cannot create a file in " + scratch);
  ::unlink(name.c_str());
  RETURN_IF_ERROR(CopyStream(STDIN_FILENO, "standard input", file, "a temporary file in " + scratch));
  return PathOfDescriptor(file);
}

Status NameStdinIn(const Status& status, const std::string& path) {
  std::string message = status.message();
  for (std::size_t at = message.find(path); at != std::string::npos; at = message.find(path, at))
    message.replace(at, path.size(), "standard input");
  return {status.code(), message};
}

}  // namespace quorate::cli
