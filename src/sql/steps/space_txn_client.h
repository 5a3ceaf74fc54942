// SpaceTxnClient runs the steps that a `quorate dtx run` file has for spaces. The steps are either a whole cross-space
// transaction (Run), or the spaces' part of a transaction that includes SQL databases (Prepare and Finish).
//
// The requests are idempotent. Run and Prepare retry on one member after another, until a member gives a definite
// response or the time limit expires. All calls block. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "quorate/transactions.pb.h"
#include "sql/steps/config_files.h"

namespace quorate::client {

struct StoreAccess {
  std::vector<Endpoint> endpoints;
  ClientOptions options;
};

class SpaceTxnClient {
 public:
  SpaceTxnClient(StoreAccess store, std::vector<dtx::Steps::SpaceSteps> spaces, std::uint64_t limit_ms);

  Result<v1::RunResponse> Run(const std::string& id, bool classic);
  bool may_have_run() const { return may_have_run_; }  // After an error: whether the request may have taken effect.

  Result<v1::RunResponse> Prepare(const std::string& id, std::uint32_t attempt);
  // Makes the spaces apply the ledger's decision now. Errors are ignored, because the spaces also poll the ledger.
  void Finish(const std::string& id, std::uint32_t attempt);

 private:
  Status AddParts(google::protobuf::RepeatedPtrField<v1::Part>* parts);
  Result<std::string> Authenticate(const dtx::Steps::SpaceSteps& space);
  Result<v1::RunResponse> Send(std::string_view path, const google::protobuf::MessageLite& request);
  Status RepeatUntilDeadline(EtcdClient& client, const std::function<Status()>& call) const;

  const StoreAccess store_;
  EtcdClient client_;
  const std::vector<dtx::Steps::SpaceSteps> spaces_;
  const std::chrono::steady_clock::time_point deadline_;
  bool may_have_run_ = false;
};

}  // namespace quorate::client
