#include "frontend/etcd/kv/range_stream_call.h"

#include <algorithm>
#include <string>
#include <utility>

#include "etcd/rpc.pb.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/kv/convert.h"
#include "frontend/etcd/kv/wire_encoder.h"

namespace quorate::frontend::etcd {
namespace {

using etcdserverpb::RangeRequest;

constexpr std::size_t kFirstChunkKeys = 10;  // etcd's: the first answer comes soon

Status CheckStreamable(const RangeRequest& request) {
  if (request.key().empty()) return Status::InvalidArgument("etcdserver: key is not provided");
  if (!RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !RangeRequest::SortTarget_IsValid(request.sort_target())) {
    return Status::InvalidArgument("etcdserver: invalid sort option");
  }
  const bool by_key = request.sort_target() == RangeRequest::KEY && request.sort_order() == RangeRequest::ASCEND;
  if (request.sort_order() != RangeRequest::NONE && !by_key) {
    return {StatusCode::kUnimplemented, "RangeStream does not support custom sort orders"};
  }
  if (request.min_mod_revision() != 0 || request.max_mod_revision() != 0 || request.min_create_revision() != 0 ||
      request.max_create_revision() != 0) {
    return {StatusCode::kUnimplemented, "RangeStream does not support revision filters"};
  }
  return Status::Ok();
}

}  // namespace

void RangeStreamCall::OnMessage(std::string_view message) {
  if (!reply_.live() || std::exchange(asked_, true)) return;
  RangeRequest wire;
  if (!ParseRequest(message, &wire, reply_)) return;
  if (const Status good = CheckStreamable(wire); !good.ok()) return reply_.Fail(good);
  wire.clear_sort_order();  // the order of the keys anyway
  wire.clear_sort_target();
  bool serializable = wire.serializable();
  if (!serializable && wiring_.backend.cluster().serving_state == coord::ServingState::kJoining)
    return reply_.Fail(NotSupportedForLearner(call_));
  if (!reply_.BoundStaleness(wiring_.options.max_staleness_ns, &serializable)) return;
  reader_ = std::make_shared<RangeReader>(wiring_.backend, FromWire(&wire));
  if (!serializable) reader_->WaitForHeldKeys();
  limits_ = {.keys = kFirstChunkKeys,
             .bytes = std::min<std::uint64_t>(limits_.bytes, wiring_.options.max_request_bytes)};
  WhenReadable(wiring_.backend, serializable, net::AnswerSize::kSmall, reply_, [this] { ReadChunk(); });
}

void RangeStreamCall::OnHalfClose() {
  if (!asked_) reply_.Fail(MissingRequest());
}

void RangeStreamCall::OnWritable() {
  if (reply_.live() && std::exchange(waiting_, false)) ReadChunk();
}

// REQUIRES a live call
void RangeStreamCall::ReadChunk() {
  waiting_ = call_.queued_bytes() > net::kCallQueueCapBytes;
  if (waiting_) return;
  reader_->Next(reply_.context(), limits_,
                [this, reply = reply_, reader = reader_](const Result<RangeReader::Part>& chunk) {
                  if (reply.live()) OnChunk(chunk);
                });
}

void RangeStreamCall::OnChunk(const Result<RangeReader::Part>& chunk) {
  if (!chunk.ok()) return reply_.Fail(chunk.status());
  std::string range;
  if (chunk->last) {
    etcdserverpb::ResponseHeader header;
    FillHeader(wiring_.backend, reader_->header_revision(), &header);
    AppendResponseHeader(header, &range);
  }
  AppendRangeKeyValues(chunk->kvs, &range);
  if (chunk->last) AppendRangeCount(reader_->more(), reader_->count(), &range);
  if (chunk->last || !range.empty()) call_.Send(EncodeRangeStreamResponse(range));
  if (chunk->last) return reply_.Fail(Status::Ok());
  limits_.keys = RangeReader::kPart.keys;
  steps_.Add([this, reply = reply_] {
    if (reply.live()) ReadChunk();
  });
}

}  // namespace quorate::frontend::etcd
