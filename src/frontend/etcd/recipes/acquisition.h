// Acquisition: the way of one caller to a lock, or to the lead of an election, as etcd's concurrency package goes it:
// put a key of one's own under the name, wait until no key of an earlier create revision is left, look at it again.
//
// Made by RecipesService for each Lock and Campaign, and owned by it until `over`. Thread rule: the reactor's thread.
// Invariants:
//  1. `done` is called at most once, from the executor, and not after Cancel.
//  2. Who fails or is cancelled leaves no key and no lease of its own behind: cleaning up waits for what is under way.
//  3. A lease of its own is kept alive as long as the caller waits.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "etcd/rpc.pb.h"
#include "frontend/etcd/calls/local_steps.h"

namespace quorate::frontend::etcd {

class Acquisition {
 public:
  struct Want {
    std::string name;
    std::int64_t lease = 0;            // 0: one of its own
    std::optional<std::string> value;  // of a candidate; who wants a lock has none
  };
  struct Held {
    etcdserverpb::ResponseHeader header;
    std::string key;
    Revision revision = 0;  // the key's create revision
    std::int64_t lease = 0;
  };
  using Done = std::function<void(const Result<Held>& held)>;

  Acquisition(env::Executor& executor, const OpenCall& open, std::shared_ptr<const Caller> caller, Want want, Done done,
              std::function<void()> over);
  ~Acquisition();
  Acquisition(const Acquisition&) = delete;
  Acquisition& operator=(const Acquisition&) = delete;

  void Start();
  void Cancel();  // the caller has gone

 private:
  void Grant();
  void Acquire();
  void OnAcquired(const Result<etcdserverpb::TxnResponse>& answer);
  void Proclaim();
  void WaitForEarlier();
  void WaitForDeletion(const std::string& key, Revision revision);
  void OnFirst();
  void Succeed(const etcdserverpb::ResponseHeader& header);
  void Fail(const Status& status);
  void CleanUp();
  void Over();
  void ArmRenewal();

  env::Executor& executor_;
  LocalSteps steps_;
  LocalSteps renewal_;
  const Want want_;
  Done done_;  // null once told, or cancelled
  const std::function<void()> over_;
  Held held_;
  Status failure_;
  bool own_lease_ = false;
  bool has_key_ = false;
  bool committing_ = false;  // something is being written, and is waited for
  env::TimerId timer_ = 0;
};

}  // namespace quorate::frontend::etcd
