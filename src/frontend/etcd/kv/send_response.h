// SendResponse answers a call with a response that may have a million keys. A large response is encoded and freed in
// slices. Call it on the reactor's thread.

#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "env/run_in_slices.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"
#include "frontend/etcd/kv/convert.h"
#include "frontend/etcd/kv/wire_encoder.h"

namespace quorate::frontend::etcd {

// These call `visit` with each list of keys, except for those of nested transactions.
void ForEachList(coord::RangeResponse& range, const auto& visit) {
  visit(range.kvs);
}
void ForEachList(coord::DeleteRangeResponse& deletion, const auto& visit) {
  visit(deletion.prev_kvs);
}
void ForEachList(coord::TxnResponse& txn, const auto& visit) {
  for (coord::ResponseOp& operation : txn.responses) {
    if (auto* range = std::get_if<coord::RangeResponse>(&operation)) visit(range->kvs);
    if (auto* deletion = std::get_if<coord::DeleteRangeResponse>(&operation)) visit(deletion->prev_kvs);
  }
}

// `memory` is kept until the response is encoded. REQUIRES reply.live()
template <class Response>
void SendResponse(const Wiring& wiring, const Reply& reply, Revision revision, Response response,
                  std::shared_ptr<const void> memory = nullptr) {
  etcdserverpb::ResponseHeader header;
  FillHeader(wiring.backend, revision, &header);

  std::uint64_t work = 0;
  ForEachList(response, [&work](const std::vector<store::KeyValue>& kvs) {
    for (auto kv = kvs.begin(); kv != kvs.end() && work < kSliceWork; ++kv) {
      work += kCopyWork + (kv->key.size() + kv->value.size()) / kBytesPerWork;
    }
  });
  if (work < kSliceWork) {
    reply.SendEncoded(EncodeResponse(header, response));
    return;
  }

  const auto encoded = std::make_shared<std::string>();
  auto encode = [header, encoded, large = std::make_shared<Response>(std::move(response))] {
    *encoded = EncodeResponse(header, *large);
    ForEachList(*large, [](std::vector<store::KeyValue>& kvs) {
      for (; !kvs.empty(); kvs.pop_back()) SlicedTask::CountWork(kVisitWork);
    });
  };
  env::RunInSlices(wiring.executor, std::move(encode), [reply, encoded, memory = std::move(memory)] {
    if (reply.live()) reply.SendEncoded(std::move(*encoded));
  });
}

}  // namespace quorate::frontend::etcd
