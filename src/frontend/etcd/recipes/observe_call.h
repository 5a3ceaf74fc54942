// ObserveCall: one call of v3electionpb.Election.Observe: who leads, what the leader proclaims, and who follows it.
//
// Made by RecipesService per call. Thread rule: the reactor's thread. While more than net::kCallQueueCapBytes wait for
// the client, what the leader proclaims is passed over: the last one is told when there is room again.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/v3election.pb.h"
#include "frontend/etcd/calls/local_steps.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

// The range of the key under `prefix` that was created first.
etcdserverpb::RangeRequest FirstUnder(const std::string& prefix);

class ObserveCall final : public net::CallHandler {
 public:
  ObserveCall(env::Executor& executor, const OpenCall& open, net::ServerCall& call)
      : steps_(executor, open, std::make_shared<const Caller>(call)), call_(&call) {}

  void OnMessage(std::string_view message) override;
  void OnHalfClose() override;
  void OnWritable() override;
  void OnDone() override { call_ = nullptr; }

 private:
  void Look();
  void WaitForFirst(Revision revision);
  void Follow(const mvccpb::KeyValue& leader, Revision revision);
  void Tell(const etcdserverpb::ResponseHeader& header, const mvccpb::KeyValue& leader);
  void End(const Status& status);

  LocalSteps steps_;
  net::ServerCall* call_;  // null once the call is over
  std::optional<std::string> prefix_;
  std::optional<v3electionpb::LeaderResponse> untold_;
};

}  // namespace quorate::frontend::etcd
