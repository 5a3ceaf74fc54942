// AdminSocketPath gives the address of the admin socket in a data directory (server/ports/admin_socket.h), for the
// server and for the commands that connect to it. Not thread-safe.
//
// The address of a Unix socket holds only 107 bytes, and a list of endpoints cannot hold commas or spaces. If the
// socket's path does not fit, the address leads through a descriptor of the directory, below /proc/self/fd. Such an
// address is valid only in this process, and only while this object exists.
#pragma once

#include <string>
#include <string_view>

namespace quorate::server {

class AdminSocketPath {
 public:
  static constexpr std::string_view kFileName = "admin.sock";

  explicit AdminSocketPath(const std::string& data_dir);
  AdminSocketPath(const AdminSocketPath&) = delete;
  AdminSocketPath& operator=(const AdminSocketPath&) = delete;
  ~AdminSocketPath();

  const std::string& path() const { return path_; }
  std::string url() const;  // Returns "unix://" and the path.

 private:
  int directory_ = -1;
  std::string path_;
};

}  // namespace quorate::server
