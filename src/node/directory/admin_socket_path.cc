#include "node/directory/admin_socket_path.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <filesystem>

#include "env/posix/host_port.h"

namespace quorate::server {
namespace {

// An abstract socket has no permissions, so any user could have taken its name.
bool IsServedByOwnerOrRoot(const std::string& name, uid_t owner) {
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  name.copy(address.sun_path + 1, name.size());
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());

  const int probe = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  ucred server{};
  socklen_t server_size = sizeof server;
  const bool is_served = ::connect(probe, reinterpret_cast<const sockaddr*>(&address), size) == 0 &&
                         ::getsockopt(probe, SOL_SOCKET, SO_PEERCRED, &server, &server_size) == 0;
  ::close(probe);
  return is_served && (server.uid == owner || server.uid == 0);
}

}  // namespace

AdminSocketPath::AdminSocketPath(const std::string& data_dir, Kind kind)
    : path_(std::filesystem::path(data_dir) / kFileName) {
  if (struct stat found{}; kind != Kind::kFile && ::stat(data_dir.c_str(), &found) == 0) {
    const std::string name = "quorate-admin-" + std::to_string(found.st_dev) + "-" + std::to_string(found.st_ino);
    if (kind == Kind::kAbstract || IsServedByOwnerOrRoot(name, found.st_uid)) path_ = "@" + name;
  }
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
