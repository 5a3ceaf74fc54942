// SpaceUsers: who a client is in other spaces than its own (SignInTo of quorate/across.h).
//
// Owned by Client::Core, used by across.cc. Thread rule: any thread.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace quorate::client {

class SpaceUsers {
 public:
  struct User {
    std::string name;  // empty: nobody
    std::string password;
    std::string token;  // empty: the space has no users
  };
  User Get(const std::string& space) {
    const std::lock_guard lock(mutex_);
    const auto found = users_.find(space);
    return found == users_.end() ? User() : found->second;
  }
  void Set(const std::string& space, User user) {
    const std::lock_guard lock(mutex_);
    users_[space] = std::move(user);
  }

 private:
  std::mutex mutex_;
  std::map<std::string, User> users_;
};

}  // namespace quorate::client
