// RangeStreamCall: one call of etcdserverpb.KV.RangeStream: a range in chunks, of one revision, that merge to what
// Range would have answered.
//
// Made by EtcdFrontend per call. Thread rule: the reactor's thread.
// Invariants: one chunk at a time is in memory, and none is read while more than net::kCallQueueCapBytes wait for the
// client; between two chunks the reactor does what else there is to do.
#pragma once

#include <memory>
#include <string_view>

#include "frontend/etcd/calls/step_queue.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/call_auth.h"
#include "frontend/etcd/common/wiring.h"
#include "frontend/etcd/kv/range_reader.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

class RangeStreamCall final : public net::CallHandler {
 public:
  RangeStreamCall(const Wiring& wiring, StepQueue& steps, net::ServerCall& call, std::shared_ptr<CallAuth> who)
      : wiring_(wiring), steps_(steps), call_(call), reply_(call, std::move(who)) {}
  ~RangeStreamCall() override { reply_.Abandon(); }

  void OnMessage(std::string_view message) override;
  void OnHalfClose() override;
  void OnWritable() override;
  void OnDone() override { reply_.Abandon(); }

 private:
  void ReadChunk();
  void OnChunk(const Result<RangeReader::Part>& chunk);

  const Wiring& wiring_;
  StepQueue& steps_;
  net::ServerCall& call_;                // while reply_ is live
  const Reply reply_;                    // what ends the call, and whether something has
  std::shared_ptr<RangeReader> reader_;  // outlives a chunk that is being read
  coord::PageLimits limits_ = RangeReader::kPart;
  bool asked_ = false;
  bool waiting_ = false;  // for the client to take something
};

}  // namespace quorate::frontend::etcd
