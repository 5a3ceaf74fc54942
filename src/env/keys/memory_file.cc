#include "env/keys/memory_file.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <map>
#include <mutex>
#include <system_error>

namespace quorate::env {

Result<std::string> MemoryFileWith(const std::string& content) {
  static std::mutex mutex;
  static std::map<std::string, std::string> paths_by_content;
  const std::lock_guard lock(mutex);
  std::string& path = paths_by_content[content];
  if (!path.empty()) return path;

  const int descriptor = ::memfd_create("quorate", MFD_CLOEXEC);
  if (descriptor < 0 || ::write(descriptor, content.data(), content.size()) != std::ssize(content))
    return Status::Internal("cannot create a file in memory: " + std::generic_category().message(errno));
  path = "/proc/self/fd/" + std::to_string(descriptor);
  return path;
}

}  // namespace quorate::env
