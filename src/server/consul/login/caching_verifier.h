// CachingVerifier is the server's SignatureVerifier. It keeps the keys of each auth method in memory. Its methods run
// on the main thread, while fetches and signature checks run on background threads that all spaces share.
//
// Anyone can send a login, so a login must not be able to flood the key server or this one:
// 1. Keys are fetched again if the last attempt is a minute old, or if a token may be signed by an unknown key. That
//    picks up new keys at once, and revoked keys within a minute.
// 2. A source has one fetch at a time, and at most one a second. Logins that need the same fetch wait for it together.
// 3. If a fetch fails, the previous keys stay in use for up to a day.
// 4. The numbers of logins that wait for a source and for the signature check are limited. Further ones are refused.
// 5. A space uses at most half of the threads that fetch, so its slow key servers do not hold up other spaces.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "env/clock.h"
#include "env/executor.h"
#include "frontend/consul/login/signature_verifier.h"
#include "net/ip_address.h"

namespace quorate::store {
class WorkPool;
}

namespace quorate::server::consul {

class KeySet;

class CachingVerifier final : public frontend::consul::SignatureVerifier {
 public:
  using KeySource = frontend::consul::KeySource;
  using LoadDone = std::function<void(const Status&)>;
  using VerifyDone = std::function<void(const Result<std::string>&)>;

  CachingVerifier(env::Executor& executor, const env::Clock& clock, std::vector<net::IpNetwork> check_networks);
  ~CachingVerifier() override;

  void LoadKeys(const KeySource& source, LoadDone done) override;
  void Verify(const KeySource& source, std::string jwt, VerifyDone done) override;

 private:
  struct CachedKeys;
  struct ReturnPath;
  using CachedKeysPtr = std::shared_ptr<CachedKeys>;

  CachedKeysPtr KeysOf(const KeySource& source);
  void AwaitLoad(const CachedKeysPtr& cached, LoadDone done);
  void StartDueLoad();
  void LoadAndCheck(const CachedKeysPtr& cached, std::string jwt, VerifyDone done);
  void CheckSignature(const CachedKeysPtr& cached, std::string jwt, bool may_load, VerifyDone done);
  // Runs `work` in `pool`, and passes its result to `then` on the main thread, unless the verifier has been destroyed.
  template <class Value>
  void RunInBackground(store::WorkPool& pool, std::function<Value()> work, std::function<void(Value)> then);

  env::Executor& executor_;
  const env::Clock& clock_;
  const std::vector<net::IpNetwork> check_networks_;
  const std::shared_ptr<ReturnPath> return_path_;
  std::map<KeySource, CachedKeysPtr> cache_;
  std::deque<CachedKeysPtr> due_loads_;
  std::size_t running_loads_ = 0, pending_checks_ = 0;
};

}  // namespace quorate::server::consul
