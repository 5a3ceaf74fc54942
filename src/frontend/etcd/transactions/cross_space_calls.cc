#include "frontend/etcd/transactions/cross_space_calls.h"

#include <string>
#include <utility>

#include "base/codec.h"
#include "base/prefix.h"
#include "coord/txn/precheck.h"
#include "frontend/etcd/common/errors.h"
#include "txn/sql/ledger.h"

namespace quorate::frontend::etcd {
namespace {

constexpr char kCapacityRequestTag = 0;  // No protobuf message starts with a zero byte.

// `request` is an encoded CrossSpaceCall without its last field, `reserved_bytes`, which is appended here.
void SendToNode(coord::Backend& node, coord::NodeMethod method, std::string request, std::uint64_t reserved_bytes,
                const Reply& reply) {
  const auto size = reserved_bytes > net::kLargeAnswerBytes ? net::AnswerSize::kLarge : net::AnswerSize::kSmall;
  reply.WhenRoom(size, [&node, method, request = std::move(request), reserved_bytes, reply]() mutable {
    reply.Reserve(reserved_bytes);
    Writer out(request.size() + sizeof reserved_bytes);
    out.PutRaw(request);
    out.Put64(reserved_bytes);
    ReadThen<std::string>(node, coord::NodeCall{method, std::move(out).Take(), reply.origin()}, reply,
                          [&node, method, request = std::move(request), reply](std::string response, Revision) {
                            if (!response.starts_with(kCapacityRequestTag))
                              return reply.SendEncoded(std::move(response));
                            SendToNode(node, method, request, Reader(std::string_view(response).substr(1)).Get64(),
                                       reply);
                          });
  });
}

void ForwardCrossSpaceCall(coord::NodeMethod method, const Wiring& wiring, std::string_view message,
                           const Reply& reply) {
  const Options& options = wiring.options;
  if (message.size() > options.max_request_bytes) return reply.Fail(RequestTooLarge());
  coord::Command command;
  if (!reply.FillEnvelope(&command)) return;
  if (!command.envelope.fences.empty() || command.envelope.force) {
    return reply.Fail(
        Status::InvalidArgument("quorate: a lock is of one space: give its token as `fence` of that part"));
  }
  Writer out;
  out.PutId(options.space);
  out.PutBool(options.bound);
  out.PutBytes(options.auth.certificate_names ? reply.certificate_name() : "");
  out.PutBytes(message);
  SendToNode(options.node == nullptr ? wiring.backend : *options.node, method, std::move(out).Take(), 0, reply);
}

}  // namespace

CrossSpaceCall DecodeCrossSpaceCall(std::string_view node_call) {
  Reader in(node_call);
  return {in.GetId<GroupId>(), in.GetBool(), in.GetBytes(), in.GetBytes(), in.Get64()};
}

std::string EncodeCapacityRequest(std::uint64_t bytes) {
  Writer out;
  out.Put8(kCapacityRequestTag);
  out.Put64(bytes);
  return std::move(out).Take();
}

void RunCrossSpace(const Wiring& wiring, std::string_view message, const Reply& reply) {
  ForwardCrossSpaceCall(coord::NodeMethod::kRunTransaction, wiring, message, reply);
}

// Only a caller that may write the ledger may attach parts to a transaction. Otherwise another client could substitute
// its own parts for the application's. Apply does not repeat this check, so the check follows a read barrier.
void PrepareSpaces(const Wiring& wiring, std::string_view message, const Reply& reply) {
  const std::string ledger(txn::kLedgerPrefix);
  coord::TxnRequest permission_probe;
  permission_probe.success.emplace_back(coord::DeleteRangeRequest{ledger, PrefixEnd(ledger)});
  auto prepare = [&wiring, request = std::string(message), reply](const coord::PartReply&, Revision) {
    ForwardCrossSpaceCall(coord::NodeMethod::kPrepareTransaction, wiring, request, reply);
  };
  coord::Backend& backend = wiring.backend;
  WhenReadable(backend, /*serializable=*/false, net::AnswerSize::kSmall, reply,
               [&backend, query = coord::cross_space::MakePrecheckQuery(permission_probe, {}), reply,
                prepare = std::move(prepare)] { ReadThen<coord::PartReply>(backend, query, reply, prepare); });
}

void FinishSpaces(const Wiring& wiring, std::string_view message, const Reply& reply) {
  ForwardCrossSpaceCall(coord::NodeMethod::kFinishTransaction, wiring, message, reply);
}

void ListIntentLocks(const Wiring& wiring, std::string_view message, const Reply& reply) {
  reply.WhenRoom(net::AnswerSize::kLarge, [&wiring, request = std::string(message), reply] {
    ForwardCrossSpaceCall(coord::NodeMethod::kListIntentLocks, wiring, request, reply);
  });
}

}  // namespace quorate::frontend::etcd
