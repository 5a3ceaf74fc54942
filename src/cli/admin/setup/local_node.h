// LocalNode gives `quorate init` and `quorate join` a client for the admin socket of a data directory. If no server
// uses the directory, it runs one without client ports until it is destroyed. That server also ends if this process is
// killed.
//
// The methods block. Not thread-safe.
#pragma once

#include <sys/types.h>

#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "toolkit/connection.h"

namespace quorate::cli::setup {

struct Account {
  uid_t user = 0;
  gid_t group = 0;
};

class LocalNode {
 public:
  // `flags` are further flags of `quorate serve`. The server runs as `account`, if that is set.
  static Result<std::unique_ptr<LocalNode>> Open(const std::string& data_dir, std::vector<std::string> flags,
                                                 std::optional<Account> account);
  static bool IsRunning(const std::string& data_dir);

  LocalNode(const LocalNode&) = delete;
  LocalNode& operator=(const LocalNode&) = delete;
  ~LocalNode();  // Stops its own server in order, and waits for it.

  client::EtcdClient& client() { return *client_; }

 private:
  LocalNode() = default;

  Status Spawn(std::vector<std::string> command, std::optional<Account> account);
  Status AwaitSocket(const std::string& data_dir);

  pid_t pid_ = 0;  // Zero if another server uses the directory.
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> log_{nullptr, &std::fclose};
  ConnectionArguments connection_;
  std::unique_ptr<client::EtcdClient> client_;
};

}  // namespace quorate::cli::setup
