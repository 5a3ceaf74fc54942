// Passwords: bcrypt hashes, made and compared where they stop nobody: one comparison takes as long as hundreds of
// requests.
//
// Used by AuthService. Thread rule: the reactor's thread; the work is done on a thread of its own, which the first job
// starts, and `done` is called on the executor, never from inside, and not once this is gone. At most kWaitingMax jobs
// wait.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "env/executor.h"
#include "env/random.h"

namespace quorate::frontend::etcd {

// crypt(3)'s bcrypt with a fresh salt of 16 bytes. REQUIRES kBcryptCostMin <= cost <= kBcryptCostMax.
inline constexpr int kBcryptCostMin = 4;
inline constexpr int kBcryptCostMax = 31;
inline constexpr int kBcryptCostDefault = 10;
inline constexpr std::size_t kPasswordBytesMax = 72;  // bcrypt reads no more

std::string HashPassword(const std::string& password, int cost, const std::string& salt);
// Any bytes may be compared, however many; it takes the same time for all of them.
bool PasswordIs(const std::string& password, const std::string& hash);

class Passwords {
 public:
  static constexpr std::size_t kWaitingMax = 1'000;

  // `apart`: false works inside the calls (for tests). `with`: whose thread it uses, in turns with the others that do.
  Passwords(env::Executor& executor, env::Random& random, int cost, bool apart, Passwords* with = nullptr);
  ~Passwords();
  Passwords(const Passwords&) = delete;
  Passwords& operator=(const Passwords&) = delete;

  void Hash(std::string password, std::function<void(Result<std::string>)> done);
  // `hash` empty: of a user who is not there. It takes as long.
  // If `caller` has expired when the job's turn comes, the password counts as wrong without a comparison.
  void Check(std::string password, std::string hash, std::function<void(Result<bool>)> done,
             std::optional<std::weak_ptr<const void>> caller = std::nullopt);

 private:
  class Worker;
  template <class Answer>
  void Run(std::function<Answer()> work, std::function<void(Result<Answer>)> done);

  env::Executor& executor_;
  env::Random& random_;
  const int cost_;
  const bool apart_;
  Passwords& with_;
  std::unique_ptr<Worker> worker_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::frontend::etcd
