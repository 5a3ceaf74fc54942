// etcdserverpb.KV: Range, Put, DeleteRange, Txn, Compact. Also quorate.v1.Keys.
//
// Used by EtcdFrontend. Thread rule: the reactor's thread. Each method checks with coord's checks (their texts are
// etcd's), then proposes, or reads this member's state behind a read barrier.
#pragma once

#include <cstddef>
#include <string_view>

#include "coord/command.h"
#include "etcd/rpc.pb.h"
#include "frontend/etcd/calls/step_queue.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"
#include "frontend/etcd/kv/long_ranges.h"

namespace quorate::frontend::etcd {

class KvService {
 public:
  KvService(const Wiring& wiring, StepQueue& steps) : wiring_(wiring), long_ranges_(wiring, steps) {}

  void Range(std::string_view message, const Reply& reply);
  void Put(std::string_view message, const Reply& reply);
  void Increment(std::string_view message, const Reply& reply);
  void DeleteRange(std::string_view message, const Reply& reply);
  void Txn(std::string_view message, const Reply& reply);
  void Compact(std::string_view message, const Reply& reply);

 private:
  // Proposes unless the request is too large; the answer is Wire with header and what the response to `body` holds.
  template <class Wire, class Response>
  void ProposeAndAnswer(std::size_t message_size, coord::CommandBody body, const Reply& reply);
  template <class Answer>
  void ProposeWhenAnswerFits(coord::CommandBody&& body, const Reply& reply, Answer answer);
  template <class Query, class Answer>
  void ReadWhenAnswerFits(Query query, bool serializable, net::AnswerSize size, const Reply& reply, Answer answer);
  void ReadRange(coord::RangeRequest&& request, bool serializable, const Reply& reply);
  void ReadTxn(coord::TxnRequest&& request, bool serializable, const Reply& reply);

  const Wiring& wiring_;
  LongRanges long_ranges_;
  // A new message would allocate an object for each string. FromWire takes the contents, so these stay small.
  etcdserverpb::RangeRequest range_message_;
  etcdserverpb::PutRequest put_message_;
};

}  // namespace quorate::frontend::etcd
