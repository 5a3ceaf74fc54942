#include "frontend/etcd/common/passwords.h"

#include <crypt.h>
#include <openssl/crypto.h>

#include <condition_variable>
#include <map>
#include <mutex>
#include <string_view>
#include <thread>
#include <utility>

#include "base/check.h"
#include "frontend/etcd/common/errors.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::size_t kSaltBytes = 16;

// What bcrypt reads of a password. crypt refuses texts of 512 bytes and more outright (CRYPT_MAX_PASSPHRASE_SIZE).
std::string_view Read(std::string_view password) {
  return password.substr(0, kPasswordBytesMax);
}

std::string Crypt(std::string_view password, const std::string& setting) {
  const auto scratch = std::make_unique<crypt_data>();
  const char* hash = crypt_r(std::string(Read(password)).c_str(), setting.c_str(), scratch.get());
  return hash == nullptr || hash[0] == '*' ? std::string() : std::string(hash);
}

}  // namespace

std::string HashPassword(const std::string& password, int cost, const std::string& salt) {
  char setting[CRYPT_GENSALT_OUTPUT_SIZE];
  const char* made = crypt_gensalt_rn("$2b$", static_cast<unsigned long>(cost), salt.data(),
                                      static_cast<int>(salt.size()), setting, sizeof setting);
  CHECK(made != nullptr) << "crypt refuses the cost " << cost;
  std::string hash = Crypt(password, setting);
  CHECK(!hash.empty()) << "crypt refuses its own setting";
  return hash;
}

bool PasswordIs(const std::string& password, const std::string& hash) {
  const std::string made = Crypt(password, hash);
  const bool same =
      !made.empty() && made.size() == hash.size() && CRYPTO_memcmp(made.data(), hash.data(), hash.size()) == 0;
  return same && Read(password).find('\0') == std::string_view::npos;  // crypt takes a zero byte for the end
}

class Passwords::Worker {
 public:
  Worker() : thread_([this] { Loop(); }) {}
  ~Worker() {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    wake_.notify_one();
    thread_.join();
  }
  bool Add(const Passwords* of, std::function<void()> job) {
    {
      const std::lock_guard lock(mutex_);
      if (jobs_.size() + jobs_.count(of) >= 2 * kWaitingMax) return false;
      jobs_.emplace(of, std::move(job));
    }
    wake_.notify_one();
    return true;
  }

 private:
  void Loop() {
    std::unique_lock lock(mutex_);
    for (const Passwords* last = nullptr;;) {
      wake_.wait(lock, [this] { return stopping_ || !jobs_.empty(); });
      if (stopping_) return;
      const auto next = jobs_.upper_bound(last);
      const auto job = jobs_.extract(next == jobs_.end() ? jobs_.begin() : next);
      last = job.key();
      lock.unlock();
      job.mapped()();
      lock.lock();
    }
  }

  std::mutex mutex_;
  std::condition_variable wake_;
  std::multimap<const Passwords*, std::function<void()>> jobs_;
  bool stopping_ = false;
  std::thread thread_;
};

Passwords::Passwords(env::Executor& executor, env::Random& random, int cost, bool apart, Passwords* with)
    : executor_(executor), random_(random), cost_(cost), apart_(apart), with_(with == nullptr ? *this : *with) {}

Passwords::~Passwords() = default;

template <class Answer>
void Passwords::Run(std::function<Answer()> work, std::function<void(Result<Answer>)> done) {
  auto job = [&executor = executor_, work = std::move(work), done, alive = std::weak_ptr<const bool>(alive_)] {
    executor.Post([answer = work(), done, alive]() mutable {
      if (!alive.expired()) done(std::move(answer));
    });
  };
  if (!apart_) return job();
  if (with_.worker_ == nullptr) with_.worker_ = std::make_unique<Worker>();
  if (with_.worker_->Add(this, std::move(job))) return;
  executor_.Post([done = std::move(done)] { done(TooManyRequests()); });
}

void Passwords::Hash(std::string password, std::function<void(Result<std::string>)> done) {
  std::string salt;
  while (salt.size() < kSaltBytes) {
    const std::uint64_t bits = random_.Next();
    salt.append(reinterpret_cast<const char*>(&bits), sizeof bits);
  }
  Run<std::string>([password = std::move(password), cost = cost_, salt] { return HashPassword(password, cost, salt); },
                   std::move(done));
}

void Passwords::Check(std::string password, std::string hash, std::function<void(Result<bool>)> done,
                      std::optional<std::weak_ptr<const void>> caller) {
  Run<bool>(
      [password = std::move(password), hash = std::move(hash), cost = cost_, caller = std::move(caller)] {
        if (caller && caller->expired()) return false;
        if (!hash.empty()) return PasswordIs(password, hash);
        HashPassword(password, cost, std::string(kSaltBytes, 's'));
        return false;
      },
      std::move(done));
}

}  // namespace quorate::frontend::etcd
