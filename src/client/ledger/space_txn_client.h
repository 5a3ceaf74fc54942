// SpaceSteps: what a file of `quorate dtx run` asks of spaces: all of a transaction, or their share beside databases.
//
// For `quorate` and quorate-drivers. Blocking; one thread at a time. Invariant: every request may be repeated, and is,
// at one member after the other, until one gives its last word or the limit is over.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "dtx/config_files.h"
#include "quorate/transactions.pb.h"

namespace quorate::client {

struct StoreAccess {
  std::vector<Endpoint> endpoints;
  ClientOptions options;
};

class SpaceTxnClient {
 public:
  SpaceTxnClient(StoreAccess store, std::vector<dtx::Steps::SpaceSteps> spaces, std::uint64_t limit_ms);

  Result<v1::RunResponse> Run(const std::string& id, bool classic);
  bool may_have_run() const { return may_have_run_; }  // when that has failed

  Result<v1::RunResponse> Prepare(const std::string& id, std::uint32_t attempt);
  // Once the ledger has decided. It only saves time: spaces look there by themselves.
  void Finish(const std::string& id, std::uint32_t attempt);

 private:
  Status AddParts(google::protobuf::RepeatedPtrField<v1::Part>* parts);
  Result<std::string> Authenticate(const dtx::Steps::SpaceSteps& space);
  Result<v1::RunResponse> Send(std::string_view path, const google::protobuf::MessageLite& request);
  Status RetryAcrossMembers(const std::string& space, ClientOptions options,
                            const std::function<Status(EtcdClient&)>& call);

  StoreAccess store_;  // who is asked next comes first
  const std::vector<dtx::Steps::SpaceSteps> spaces_;
  const std::uint64_t deadline_ns_;
  bool may_have_run_ = false;
};

}  // namespace quorate::client
