#include "node/directory/admin_socket_path.h"

#include <fcntl.h>
#include <unistd.h>

#include <filesystem>

#include "env/posix/host_port.h"

namespace quorate::server {

AdminSocketPath::AdminSocketPath(const std::string& data_dir) : path_(std::filesystem::path(data_dir) / kFileName) {
  if (env::ParseSocketFile(url()).ok() && path_.find_first_of(", \t\n") == std::string::npos) return;
  // If the directory cannot be opened, the address names no descriptor, and using it fails as for a missing file.
  directory_ = ::open(data_dir.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
  path_ = std::filesystem::path("/proc/self/fd") / std::to_string(directory_) / kFileName;
}

AdminSocketPath::~AdminSocketPath() {
  if (directory_ >= 0) ::close(directory_);
}

std::string AdminSocketPath::url() const {
  return std::string(env::kSocketFileScheme) + path_;
}

}  // namespace quorate::server
