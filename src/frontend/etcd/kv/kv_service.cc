#include "frontend/etcd/kv/kv_service.h"

#include <google/protobuf/arena.h>

#include <memory>
#include <utility>
#include <variant>

#include "coord/checks.h"
#include "frontend/etcd/errors.h"
#include "frontend/etcd/kv/convert.h"
#include "frontend/etcd/kv/wire_encoder.h"

namespace quorate::frontend::etcd {
namespace {

using google::protobuf::Arena;
using net::AnswerSize;

void ToWire(const coord::CompactResponse&, etcdserverpb::CompactionResponse*) {}

}  // namespace

template <class Wire, class Response>
void KvService::ProposeAndAnswer(std::size_t message_size, coord::CommandBody body, const Reply& reply) {
  if (message_size > wiring_.options.max_request_bytes) return reply.Fail(RequestTooLarge());
  WhenAnswerFits(std::move(body), reply, [this, reply](coord::CommandBody&& fitting) {
    ProposeThen(wiring_.backend, std::move(fitting), reply, [this, reply](const coord::CommandOutcome& outcome) {
      Wire wire;
      ToWire(std::get<Response>(outcome.body), &wire);
      FillHeader(wiring_.backend, outcome.revision, wire.mutable_header());
      reply.Send(wire);
    });
  });
}

// A command whose answer holds what it read is proposed when the client has taken enough of former answers.
template <class Propose>
void KvService::WhenAnswerFits(coord::CommandBody&& body, const Reply& reply, Propose propose) {
  if (!coord::ReadsValues(body)) return propose(std::move(body));
  auto kept = std::make_shared<coord::CommandBody>(std::move(body));
  ReadThen<std::uint64_t>(wiring_.backend, coord::SizeQuery{kept}, reply,
                          [reply, kept, propose = std::move(propose)](std::uint64_t bytes, Revision) {
                            if (bytes == 0) return propose(std::move(*kept));
                            const AnswerSize size =
                                bytes > net::kLargeAnswerBytes ? AnswerSize::kLarge : AnswerSize::kSmall;
                            reply.WhenRoom(size, [reply, bytes, kept, propose] {
                              reply.Reserve(bytes);
                              propose(std::move(*kept));
                            });
                          });
}

// What is being read from the disk is counted for the client before it is there.
void KvService::ReserveFor(coord::SizeQuery size, const Reply& reply) {
  ReadThen<std::uint64_t>(wiring_.backend, std::move(size), reply,
                          [reply](std::uint64_t bytes, Revision) { reply.Reserve(bytes); });
}

void KvService::Range(std::string_view message, const Reply& reply) {
  etcdserverpb::RangeRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  const bool serializable = wire.serializable();
  if (!serializable && wiring_.backend.cluster().self_is_learner) return reply.Fail(NotSupportedForLearner());
  coord::RangeRequest request = FromWire(&wire);
  if (const Status checked = coord::CheckRange(request); !checked.ok()) return reply.Fail(checked);
  const bool large = !request.end.empty() && !request.count_only;
  const AnswerSize size = large ? AnswerSize::kLarge : AnswerSize::kSmall;
  WhenReadable(wiring_.backend, serializable, size, reply,
               [this, reply, request = std::move(request)]() mutable { ReadRange(std::move(request), reply); });
}

void KvService::ReadRange(coord::RangeRequest&& request, const Reply& reply) {
  coord::RangeQuery query{std::move(request), {}, /*whole_or_nothing=*/true};
  std::shared_ptr<const coord::RangeRequest> in_parts;  // if it is a long one
  if (!query.range.end.empty() && RangeReader::Takes(query.range)) {
    query.part = RangeReader::kPart;
    in_parts = std::make_shared<const coord::RangeRequest>(query.range);
  }
  wiring_.backend.Read(reply.context(), query, [this, reply, in_parts](Result<coord::Answer> read) {
    if (!reply.live()) return;
    if (!read.ok()) return reply.Fail(read.status());
    const auto& answer = std::get<coord::RangeAnswer>(read->body);
    if (!answer.rest.empty()) return long_ranges_.Answer(reply, *in_parts);
    etcdserverpb::ResponseHeader header;
    FillHeader(wiring_.backend, read->revision, &header);
    reply.SendEncoded(EncodeRangeResponse(header, answer.range));
  });
  if (reply.live()) ReserveFor({std::move(query)}, reply);
}

void KvService::Put(std::string_view message, const Reply& reply) {
  etcdserverpb::PutRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  coord::PutRequest request = FromWire(&wire);
  if (const Status checked = coord::CheckPut(request); !checked.ok()) return reply.Fail(checked);
  ProposeAndAnswer<etcdserverpb::PutResponse, coord::PutResponse>(message.size(), std::move(request), reply);
}

void KvService::DeleteRange(std::string_view message, const Reply& reply) {
  etcdserverpb::DeleteRangeRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  coord::DeleteRangeRequest request = FromWire(&wire);
  if (const Status checked = coord::CheckDeleteRange(request); !checked.ok()) return reply.Fail(checked);
  ProposeAndAnswer<etcdserverpb::DeleteRangeResponse, coord::DeleteRangeResponse>(message.size(), std::move(request),
                                                                                  reply);
}

void KvService::Txn(std::string_view message, const Reply& reply) {
  Arena arena;
  auto* wire = Arena::CreateMessage<etcdserverpb::TxnRequest>(&arena);
  if (!ParseRequest(message, wire, reply)) return;
  const bool serializable = IsSerializable(*wire);
  coord::TxnRequest request = FromWire(wire);
  const Status checked = coord::CheckTxn(request, wiring_.options.max_txn_operations);
  if (!checked.ok()) return reply.Fail(checked);
  if (coord::IsReadOnly(request)) return ReadTxn(request, serializable, reply);
  if (message.size() > wiring_.options.max_request_bytes) return reply.Fail(RequestTooLarge());
  coord::CommandBody body = std::move(request);
  WhenAnswerFits(std::move(body), reply, [this, reply](coord::CommandBody&& fitting) {
    ProposeThen(wiring_.backend, std::move(fitting), reply, [this, reply](const coord::CommandOutcome& outcome) {
      Arena answers;
      auto* answer = Arena::CreateMessage<etcdserverpb::TxnResponse>(&answers);
      ToWire(std::get<coord::TxnResponse>(outcome.body), outcome.revision, answer);
      FillHeader(wiring_.backend, outcome.revision, answer->mutable_header());
      reply.Send(*answer);
    });
  });
}

void KvService::ReadTxn(const coord::TxnRequest& request, bool serializable, const Reply& reply) {
  WhenReadable(wiring_.backend, serializable, AnswerSize::kLarge, reply, [this, reply, request] {
    ReadThen<coord::TxnResponse>(wiring_.backend, coord::TxnQuery{request}, reply,
                                 [this, reply](const coord::TxnResponse& response, Revision revision) {
                                   Arena arena;
                                   auto* answer = Arena::CreateMessage<etcdserverpb::TxnResponse>(&arena);
                                   ToWire(response, revision, answer);
                                   FillHeader(wiring_.backend, revision, answer->mutable_header());
                                   reply.Send(*answer);
                                 });
    if (reply.live()) ReserveFor({std::make_shared<coord::CommandBody>(request)}, reply);
  });
}

void KvService::Compact(std::string_view message, const Reply& reply) {
  etcdserverpb::CompactionRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  // `physical` asks for an answer after the records are gone. They go in the background here, which no reader can see.
  ProposeAndAnswer<etcdserverpb::CompactionResponse, coord::CompactResponse>(
      message.size(), coord::CompactRequest{.revision = wire.revision()}, reply);
}

}  // namespace quorate::frontend::etcd
