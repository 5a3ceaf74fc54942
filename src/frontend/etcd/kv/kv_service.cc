#include "frontend/etcd/kv/kv_service.h"

#include <google/protobuf/arena.h>

#include <memory>
#include <utility>
#include <variant>

#include "coord/checks.h"
#include "coord/errors.h"
#include "frontend/etcd/calls/poll.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/kv/convert.h"
#include "frontend/etcd/kv/operation_count.h"
#include "frontend/etcd/kv/send_response.h"
#include "frontend/etcd/kv/wire_encoder.h"
#include "quorate/keys.pb.h"

namespace quorate::frontend::etcd {
namespace {

using google::protobuf::Arena;
using net::AnswerSize;

void ToWire(const coord::CompactResponse&, etcdserverpb::CompactionResponse*) {}

coord::SizeQuery ToSizeQuery(coord::RangeQuery&& query) {
  return {std::move(query)};
}
coord::SizeQuery ToSizeQuery(coord::TxnQuery&& query) {
  return {std::make_shared<coord::CommandBody>(std::move(query.txn))};
}

// Waits until the client has read enough of its earlier responses, then reserves `bytes` for the call and runs `start`.
template <class Start>
void WithCapacityFor(std::uint64_t bytes, const Reply& reply, Start start) {
  if (bytes == 0) return start();
  const AnswerSize size = bytes > net::kLargeAnswerBytes ? AnswerSize::kLarge : AnswerSize::kSmall;
  reply.WhenRoom(size, [reply, bytes, start = std::move(start)]() mutable {
    reply.Reserve(bytes);
    start();
  });
}

// Returns null unless the call is a client's own, and is still open.
requests::Request* ActiveRequestOf(const Reply& reply) {
  requests::Request* const request = reply.request();
  return request != nullptr && request->active() ? request : nullptr;
}

// Proposes the command after the earlier writes of its connection, and once there is capacity for `bytes`.
template <class Answer>
void ProposeInTurn(const Wiring& wiring, coord::CommandBody&& body, std::uint64_t bytes, const Reply& reply,
                   const Answer& answer) {
  requests::Request* const request = ActiveRequestOf(reply);
  if (request != nullptr && !request->has_turn()) {
    request->AwaitTurn([&wiring, body = std::move(body), bytes, reply, answer]() mutable {
      ProposeInTurn(wiring, std::move(body), bytes, reply, answer);
    });
    return;
  }

  WithCapacityFor(bytes, reply, [&wiring, body = std::move(body), reply, answer]() mutable {
    if (!reply.live()) return;
    if (requests::Request* const proposed = ActiveRequestOf(reply)) proposed->OnProposed();
    ProposeThen(wiring.backend, std::move(body), reply, answer);
  });
}

}  // namespace

template <class Wire, class Response>
void KvService::ProposeAndAnswer(std::size_t message_size, coord::CommandBody body, const Reply& reply) {
  if (message_size > wiring_.options.max_request_bytes) return reply.Fail(RequestTooLarge());
  ProposeWhenAnswerFits(std::move(body), reply, [this, reply](const coord::CommandOutcome& outcome) {
    Wire wire;
    ToWire(std::get<Response>(outcome.body), &wire);
    etcdserverpb::ResponseHeader header;
    FillHeader(wiring_.backend, outcome.revision, &header);

    std::string encoded;
    AppendResponseHeader(header, &encoded);
    if (wire.ByteSizeLong() != 0) wire.AppendToString(&encoded);
    reply.SendEncoded(std::move(encoded));
  });
}

// If the command's response contains stored values, the command is proposed only once the connection has capacity.
template <class Answer>
void KvService::ProposeWhenAnswerFits(coord::CommandBody&& body, const Reply& reply, Answer answer) {
  requests::Request* const request = ActiveRequestOf(reply);
  if (!coord::ReadsValues(body)) {
    if (request == nullptr || request->has_turn()) {
      ProposeThen(wiring_.backend, std::move(body), reply, std::move(answer));
    } else {
      ProposeInTurn(wiring_, std::move(body), 0, reply, answer);
    }
    return;
  }

  // The fast path saves a round trip, but the later writes of the connection must wait until it has answered.
  if (request != nullptr) request->KeepPlace();
  const bool delays_other_writes = request != nullptr && request->client().pipelines_writes();
  if (worker::FastPath* shortcuts = wiring_.options.shortcuts; shortcuts != nullptr && !delays_other_writes) {
    coord::Command command{.envelope = {}, .body = std::move(body)};
    if (!reply.FillEnvelope(&command)) return;
    return shortcuts->ProposeIfSmall(reply.context(), std::move(command), [this, reply, answer](auto result) {
      if (!reply.live()) return;
      if (auto* large = std::get_if<worker::TooLarge<coord::CommandBody>>(&result)) {
        return ProposeInTurn(wiring_, std::move(large->request), large->bytes, reply, answer);
      }
      auto& outcome = std::get<Result<coord::CommandOutcome>>(result);
      if (!outcome.ok()) return reply.Fail(outcome.status());
      reply.AddWork(outcome->times);
      outcome->status.ok() ? answer(*std::move(outcome)) : reply.Fail(outcome->status);
    });
  }
  auto shared_body = std::make_shared<coord::CommandBody>(std::move(body));
  ReadThen<std::uint64_t>(wiring_.backend, coord::SizeQuery{shared_body}, reply,
                          [this, reply, shared_body, answer = std::move(answer)](std::uint64_t bytes, Revision) {
                            ProposeInTurn(wiring_, std::move(*shared_body), bytes, reply, answer);
                          });
}

// Calls `answer` with the reply and the result, unless the read failed or the client has disconnected.
template <class Query, class Answer>
void KvService::ReadWhenAnswerFits(Query query, bool serializable, AnswerSize size, const Reply& reply, Answer answer) {
  // Callbacks share this by pointer, because moving a request between them costs more than reading a key.
  struct PendingRead {
    PendingRead(Query&& read_query, Reply client_reply, Answer&& then)
        : query(std::move(read_query)), reply(std::move(client_reply)), answer(std::move(then)) {}
    void Done(Result<coord::Answer> read) const {
      if (read.ok()) reply.AddWork(read->times);
      if (reply.live()) read.ok() ? answer(reply, *std::move(read)) : reply.Fail(read.status());
    }
    Query query;
    const Reply reply;
    const Answer answer;
  };
  auto pending = std::make_shared<PendingRead>(std::move(query), reply, std::move(answer));
  if (worker::FastPath* shortcuts = wiring_.options.shortcuts) {
    return shortcuts->ReadIfSmall(
        reply.context(), serializable, std::move(pending->query), [this, pending](auto&& result) {
          auto* large = std::get_if<worker::TooLarge<coord::Query>>(&result);
          if (large == nullptr)
            return pending->Done(std::get<Result<coord::Answer>>(std::forward<decltype(result)>(result)));
          WithCapacityFor(large->bytes, pending->reply, [this, pending, retry_query = std::move(large->request)] {
            wiring_.backend.Read(pending->reply.context(), coord::Query(retry_query),
                                 [pending](Result<coord::Answer> read) { pending->Done(std::move(read)); });
          });
        });
  }
  WhenReadable(wiring_.backend, serializable, size, reply, [this, pending = std::move(pending)] {
    const Reply& client_reply = pending->reply;
    wiring_.backend.Read(client_reply.context(), pending->query,
                         [pending](Result<coord::Answer> read) { pending->Done(std::move(read)); });
    if (!client_reply.live()) return;
    // The read is waiting for the disk, so reserve the size of its response now.
    ReadThen<std::uint64_t>(wiring_.backend, ToSizeQuery(std::move(pending->query)), client_reply,
                            [client_reply](std::uint64_t bytes, Revision) { client_reply.Reserve(bytes); });
  });
}

void KvService::Range(std::string_view message, const Reply& reply) {
  etcdserverpb::RangeRequest& wire = range_message_;
  if (!ParseRequest(message, &wire, reply)) return;
  bool serializable = wire.serializable();
  if (!serializable && wiring_.backend.cluster().serving_state == coord::ServingState::kJoining)
    return reply.Fail(NotSupportedForLearner(reply.call()));
  if (!reply.BoundStaleness(wiring_.options.max_staleness_ns, &serializable)) return;
  coord::RangeRequest request = FromWire(&wire);
  if (const Status status = coord::CheckRange(request); !status.ok()) return reply.Fail(status);
  ReadRange(std::move(request), serializable, reply);
}

void KvService::ReadRange(coord::RangeRequest&& request, bool serializable, const Reply& reply) {
  const AnswerSize size = !request.end.empty() && !request.count_only ? AnswerSize::kLarge : AnswerSize::kSmall;
  coord::RangeQuery query{std::move(request), {}, /*single_page_only=*/true, serializable};
  std::shared_ptr<const coord::RangeRequest> saved_request;  // Needed if the range turns out to be long.
  if (!query.range.end.empty()) {
    query.page = RangeReader::Takes(query.range) ? RangeReader::kPart : LongRanges::kShortWhole;
    saved_request = std::make_shared<const coord::RangeRequest>(query.range);
  }
  auto send = [this, saved_request, size, serializable](const Reply& client_reply, coord::Answer&& read) {
    auto& answer = std::get<coord::RangeAnswer>(read.body);
    if (!answer.next_key.empty()) {
      return client_reply.WhenRoom(size, [this, client_reply, saved_request, serializable] {
        RangeReader::Takes(*saved_request) ? long_ranges_.Answer(client_reply, *saved_request)
                                           : long_ranges_.AnswerWhole(client_reply, *saved_request, serializable);
      });
    }
    SendResponse(wiring_, client_reply, read.revision, std::move(answer.range), std::move(read.memory));
  };
  ReadWhenAnswerFits(std::move(query), serializable, size, reply, std::move(send));
}

void KvService::Put(std::string_view message, const Reply& reply) {
  if (!ParseRequest(message, &put_message_, reply)) return;
  coord::PutRequest request = FromWire(&put_message_);
  if (const Status status = coord::CheckPut(request); !status.ok()) return reply.Fail(status);
  ProposeAndAnswer<etcdserverpb::PutResponse, coord::PutResponse>(message.size(), std::move(request), reply);
}

// The command reads a value, but its response is always small.
void KvService::Increment(std::string_view message, const Reply& reply) {
  v1::IncrementRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  if (wire.key().empty() || message.size() > wiring_.options.max_request_bytes) {
    reply.Fail(wire.key().empty() ? coord::errors::EmptyKey() : RequestTooLarge());
    return;
  }

  const auto answer = [this, reply](const coord::CommandOutcome& outcome) {
    v1::IncrementResponse response;
    response.set_value(std::get<coord::IncrementResponse>(outcome.body).value);
    FillHeader(wiring_.backend, outcome.revision, response.mutable_header());
    reply.Send(response);
  };
  ProposeInTurn(wiring_, coord::IncrementRequest{std::move(*wire.mutable_key()), wire.by()}, 0, reply, answer);
}

void KvService::DeleteRange(std::string_view message, const Reply& reply) {
  etcdserverpb::DeleteRangeRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  coord::DeleteRangeRequest request = FromWire(&wire);
  if (const Status status = coord::CheckDeleteRange(request); !status.ok()) return reply.Fail(status);
  if (message.size() > wiring_.options.max_request_bytes) return reply.Fail(RequestTooLarge());
  ProposeWhenAnswerFits(std::move(request), reply, [this, reply](coord::CommandOutcome&& outcome) {
    SendResponse(wiring_, reply, outcome.revision, std::get<coord::DeleteRangeResponse>(std::move(outcome.body)));
  });
}

void KvService::Txn(std::string_view message, const Reply& reply) {
  if (HasTooManyOperations(message, wiring_.options.max_txn_operations)) return reply.Fail(coord::errors::TooManyOps());

  Arena arena;
  auto* wire = Arena::CreateMessage<etcdserverpb::TxnRequest>(&arena);
  if (!ParseRequest(message, wire, reply)) return;
  const bool serializable = IsSerializable(*wire);
  coord::TxnRequest request = FromWire(wire);
  const Status status = coord::CheckTxn(request, wiring_.options.max_txn_operations);
  if (!status.ok()) return reply.Fail(status);
  if (coord::IsReadOnly(request)) return ReadTxn(std::move(request), serializable, reply);
  if (message.size() > wiring_.options.max_request_bytes) return reply.Fail(RequestTooLarge());
  ProposeWhenAnswerFits(std::move(request), reply, [this, reply](coord::CommandOutcome&& outcome) {
    SendResponse(wiring_, reply, outcome.revision, std::get<coord::TxnResponse>(std::move(outcome.body)));
  });
}

void KvService::ReadTxn(coord::TxnRequest&& request, bool serializable, const Reply& reply) {
  if (!reply.BoundStaleness(wiring_.options.max_staleness_ns, &serializable)) return;
  ReadWhenAnswerFits(coord::TxnQuery{std::move(request), serializable}, serializable, AnswerSize::kLarge, reply,
                     [this](const Reply& client_reply, coord::Answer&& read) {
                       SendResponse(wiring_, client_reply, read.revision,
                                    std::get<coord::TxnResponse>(std::move(read.body)), std::move(read.memory));
                     });
}

void KvService::Compact(std::string_view message, const Reply& reply) {
  etcdserverpb::CompactionRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  const coord::CompactRequest request{.revision = wire.revision()};
  if (!wire.physical()) {
    ProposeAndAnswer<etcdserverpb::CompactionResponse, coord::CompactResponse>(message.size(), request, reply);
    return;
  }

  ProposeWhenAnswerFits(request, reply, [this, request, reply](const coord::CommandOutcome& outcome) {
    PollUntilDone(wiring_, coord::RemovalQuery{request.revision}, reply, [this, reply, revision = outcome.revision] {
      etcdserverpb::CompactionResponse response;
      FillHeader(wiring_.backend, revision, response.mutable_header());
      reply.Send(response);
    });
  });
}

}  // namespace quorate::frontend::etcd
