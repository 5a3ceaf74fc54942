// SpaceUsers stores the credentials and auth token that SignInTo (quorate/across.h) established for each space.
// Thread-safe.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace quorate::client {

class SpaceUsers {
 public:
  struct User {
    std::string name;  // Empty if the client has not signed in to the space.
    std::string password;
    std::string token;  // Empty if authentication is disabled in the space.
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
