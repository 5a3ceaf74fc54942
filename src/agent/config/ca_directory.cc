#include "agent/config/ca_directory.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>
#include <mutex>

#include "env/posix/text_file.h"
#include "toolkit/consul/config_tree.h"

namespace quorate::cli::consul {

Result<std::string> BundleCaDirectory(const std::string& directory) {
  ASSIGN_OR_RETURN(const std::vector<std::string> files, ListConfigDirectory(directory));
  std::string bundle;
  for (const std::string& file : files) {
    if (std::error_code ignored; !std::filesystem::is_regular_file(file, ignored)) continue;
    ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(file));
    if (text.find("-----BEGIN CERTIFICATE-----") != std::string::npos) bundle.append(text) += '\n';
  }
  if (bundle.empty()) return Status::InvalidArgument(directory + " contains no certificate");
  // Without this cache, each reload would use up a descriptor.
  static std::mutex mutex;
  static std::map<std::string, std::string> paths_by_content;
  const std::lock_guard lock(mutex);
  std::string& path = paths_by_content[bundle];
  if (!path.empty()) return path;
  const int descriptor = memfd_create("ca_path", MFD_CLOEXEC);
  if (descriptor < 0 || write(descriptor, bundle.data(), bundle.size()) != std::ssize(bundle))
    return Status::Internal("the certificates in " + directory + " cannot be copied: " + std::strerror(errno));
  path = "/proc/self/fd/" + std::to_string(descriptor);
  return path;
}

}  // namespace quorate::cli::consul
