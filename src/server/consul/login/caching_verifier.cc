#include "server/consul/login/caching_verifier.h"

#include <openssl/crypto.h>

#include <mutex>
#include <optional>
#include <utility>

#include "base/time_units.h"
#include "server/consul/login/key_fetcher.h"
#include "store/engine_rocksdb/work_pool.h"

namespace quorate::server::consul {
namespace {

constexpr std::uint64_t kKeyRefreshNs = 60 * kSecond, kKeyLoadPauseNs = kSecond, kKeyLifetimeNs = 86'400 * kSecond;
constexpr std::size_t kPendingLoginsMax = 512, kCachedSourcesMax = 256, kKeyLoadThreads = 8;

// Each pool starts its threads when it is first needed.
store::WorkPool& KeyLoadPool() {
  // OpenSSL starts before the pools, so that at exit it is cleaned up after their threads have ended.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
  static store::WorkPool pool(kKeyLoadThreads, /*niceness=*/10);
  return pool;
}
store::WorkPool& SignaturePool() {
  static store::WorkPool pool(1, /*niceness=*/10);
  return pool;
}

Status TooManyLogins() {
  return {StatusCode::kResourceExhausted, "quorate: too many logins are pending: try again"};
}

}  // namespace

struct CachingVerifier::CachedKeys {
  KeySource source;
  std::shared_ptr<const KeySet> keys = nullptr;  // Null until a load has succeeded.
  std::uint64_t loaded_ns = 0;
  std::optional<std::uint64_t> attempted_ns = {};  // When the last load ended.
  std::vector<LoadDone> waiters = {};              // Not empty while a load is scheduled or running.
};

// Background work can outlive the verifier and its executor.
struct CachingVerifier::ReturnPath {
  std::mutex mutex;
  bool open = true;  // The main thread writes it with the mutex held.
};

CachingVerifier::CachingVerifier(env::Executor& executor, const env::Clock& clock,
                                 std::vector<net::IpNetwork> check_networks)
    : executor_(executor),
      clock_(clock),
      check_networks_(std::move(check_networks)),
      return_path_(std::make_shared<ReturnPath>()) {}

CachingVerifier::~CachingVerifier() {
  for (const auto& [source, cached] : cache_) cached->waiters.clear();  // They hold pointers to their own entry.
  const std::lock_guard lock(return_path_->mutex);
  return_path_->open = false;
}

template <class Value>
void CachingVerifier::RunInBackground(store::WorkPool& pool, std::function<Value()> work,
                                      std::function<void(Value)> then) {
  pool.Post([&executor = executor_, path = return_path_, work = std::move(work), then = std::move(then)]() mutable {
    Value value = work();
    const std::lock_guard lock(path->mutex);
    if (!path->open) return;
    executor.Post([path, value = std::move(value), then = std::move(then)] {
      if (path->open) then(value);
    });
  });
}

CachingVerifier::CachedKeysPtr CachingVerifier::KeysOf(const KeySource& source) {
  if (const auto found = cache_.find(source); found != cache_.end()) return found->second;
  // Changed and deleted methods leave their entries behind.
  if (cache_.size() >= kCachedSourcesMax) {
    const std::uint64_t now_ns = clock_.MonotonicNs();
    std::erase_if(cache_, [now_ns](const auto& entry) {
      const CachedKeys& cached = *entry.second;
      return cached.waiters.empty() && now_ns - cached.attempted_ns.value_or(0) >= kKeyRefreshNs;
    });
  }
  return cache_[source] = std::make_shared<CachedKeys>(CachedKeys{source});
}

void CachingVerifier::LoadKeys(const KeySource& source, LoadDone done) {
  AwaitLoad(KeysOf(source), std::move(done));
}

void CachingVerifier::AwaitLoad(const CachedKeysPtr& cached, LoadDone done) {
  cached->waiters.push_back(std::move(done));
  if (cached->waiters.size() > 1) return;
  const std::uint64_t now_ns = clock_.MonotonicNs();
  const bool paced = cached->attempted_ns && cached->source.public_keys.empty();
  const std::uint64_t due_ns = paced ? std::max(now_ns, *cached->attempted_ns + kKeyLoadPauseNs) : now_ns;
  executor_.After(due_ns - now_ns, [this, path = return_path_, cached] {
    if (!path->open) return;
    due_loads_.push_back(cached);
    StartDueLoad();
  });
}

void CachingVerifier::StartDueLoad() {
  if (due_loads_.empty() || running_loads_ == kKeyLoadThreads / 2) return;
  const CachedKeysPtr cached = std::move(due_loads_.front());
  due_loads_.pop_front();
  ++running_loads_;
  RunInBackground<Result<KeySet>>(
      KeyLoadPool(), [source = cached->source, networks = check_networks_] { return LoadKeySet(source, networks); },
      [this, cached](const Result<KeySet>& keys) {
        const std::uint64_t now_ns = clock_.MonotonicNs();
        cached->attempted_ns = now_ns;
        --running_loads_;
        StartDueLoad();
        if (keys.ok()) {
          cached->keys = std::make_shared<const KeySet>(*keys);
          cached->loaded_ns = now_ns;
        } else if (now_ns - cached->loaded_ns >= kKeyLifetimeNs) {
          cached->keys = nullptr;
        }
        for (const LoadDone& done : std::exchange(cached->waiters, {}))
          done(keys.ok() ? keys->unfit_key() : keys.status());
      });
}

void CachingVerifier::Verify(const KeySource& source, std::string jwt, VerifyDone done) {
  const CachedKeysPtr cached = KeysOf(source);
  const bool fetched = source.public_keys.empty();
  if (cached->keys == nullptr || (fetched && clock_.MonotonicNs() - *cached->attempted_ns >= kKeyRefreshNs))
    return LoadAndCheck(cached, std::move(jwt), std::move(done));
  CheckSignature(cached, std::move(jwt), /*may_load=*/fetched, std::move(done));
}

void CachingVerifier::LoadAndCheck(const CachedKeysPtr& cached, std::string jwt, VerifyDone done) {
  if (cached->waiters.size() >= kPendingLoginsMax)
    return executor_.Post([done = std::move(done)] { done(TooManyLogins()); });
  AwaitLoad(cached, [this, cached, jwt = std::move(jwt), done = std::move(done)](const Status& loaded) {
    if (cached->keys == nullptr) return done(loaded);
    CheckSignature(cached, jwt, /*may_load=*/false, done);
  });
}

void CachingVerifier::CheckSignature(const CachedKeysPtr& cached, std::string jwt, bool may_load, VerifyDone done) {
  if (pending_checks_ >= kPendingLoginsMax) return executor_.Post([done = std::move(done)] { done(TooManyLogins()); });
  ++pending_checks_;
  const auto shared_jwt = std::make_shared<const std::string>(std::move(jwt));
  RunInBackground<Result<std::string>>(
      SignaturePool(), [keys = cached->keys, shared_jwt] { return keys->Verify(*shared_jwt); },
      [this, cached, shared_jwt, may_load, done = std::move(done)](const Result<std::string>& claims) {
        --pending_checks_;
        if (claims.status().code() != StatusCode::kNotFound) return done(claims);
        if (may_load) return LoadAndCheck(cached, *shared_jwt, done);
        done(Status(StatusCode::kPermissionDenied, claims.status().message()));
      });
}

}  // namespace quorate::server::consul
