// AdminSocketPath gives the address of the admin socket in a data directory (server/ports/admin_socket.h), for the
// server and for the commands that connect to it. Not thread-safe.
//
// The address of a Unix socket holds only 107 bytes, and a list of endpoints cannot hold commas or spaces. If the
// socket's path does not fit, the address leads through a descriptor of the directory, below /proc/self/fd. Such an
// address is valid only in this process, and only while this object exists.
//
// A member that runs as `etcd` puts no socket into its data directory, because RKE2 copies that directory at each start
// and fails on a socket. It listens on an abstract socket instead, which is named after the directory's inode.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::server {

class AdminSocketPath {
 public:
  static constexpr std::string_view kFileName = "admin.sock";

  enum class Kind : std::uint8_t {
    kFile,
    kAbstract,
    kListening,  // For a client: the abstract socket if the directory's owner or root listens there, else the file.
  };

  AdminSocketPath(const std::string& data_dir, Kind kind);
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
