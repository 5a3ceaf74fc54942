#include "frontend/etcd/transactions/cross_space_calls.h"

#include <string>
#include <utility>

#include "base/prefix.h"
#include "coord/txn/precheck.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/common/node_method.h"
#include "frontend/etcd/spaces/node_call.h"
#include "txn/sql/ledger.h"

namespace quorate::frontend::etcd {
namespace {

// Sends `call` once the connection has capacity for its reservation, and again if the node asks for a larger one.
void ReserveAndSend(NodeBackend* node, NodeCall call, const Reply& reply) {
  const auto size = call.reserved_bytes > net::kLargeAnswerBytes ? net::AnswerSize::kLarge : net::AnswerSize::kSmall;
  reply.WhenRoom(size, [node, call = std::move(call), reply]() mutable {
    reply.Reserve(call.reserved_bytes);
    auto repeat = [node, call, reply](std::uint64_t bytes) mutable {
      call.reserved_bytes = bytes;
      ReserveAndSend(node, std::move(call), reply);
    };
    CallNode(node, std::move(call), reply, std::move(repeat));
  });
}

void ForwardCrossSpaceCall(NodeMethod method, const Wiring& wiring, std::string_view message, const Reply& reply) {
  const Options& options = wiring.options;
  if (message.size() > options.max_request_bytes) return reply.Fail(RequestTooLarge());
  coord::Command command;
  if (!reply.FillEnvelope(&command)) return;
  if (!command.envelope.fences.empty() || command.envelope.force) {
    return reply.Fail(
        Status::InvalidArgument("quorate: a lock is of one space: give its token as `fence` of that part"));
  }
  ReserveAndSend(options.node, MakeNodeCall(method, options, std::string(message), reply), reply);
}

}  // namespace

void RunCrossSpace(const Wiring& wiring, std::string_view message, const Reply& reply) {
  ForwardCrossSpaceCall(NodeMethod::kRunTransaction, wiring, message, reply);
}

// Only a caller that may write the ledger may attach parts to a transaction. Otherwise another client could substitute
// its own parts for the application's. Apply does not repeat this check, so the check follows a read barrier.
void PrepareSpaces(const Wiring& wiring, std::string_view message, const Reply& reply) {
  const std::string ledger(txn::kLedgerPrefix);
  coord::TxnRequest permission_probe;
  permission_probe.success.emplace_back(coord::DeleteRangeRequest{ledger, PrefixEnd(ledger)});
  auto prepare = [&wiring, request = std::string(message), reply](const coord::PartReply&, Revision) {
    ForwardCrossSpaceCall(NodeMethod::kPrepareTransaction, wiring, request, reply);
  };
  coord::Backend& backend = wiring.backend;
  WhenReadable(backend, /*serializable=*/false, net::AnswerSize::kSmall, reply,
               [&backend, query = coord::cross_space::MakePrecheckQuery(permission_probe, {}), reply,
                prepare = std::move(prepare)] { ReadThen<coord::PartReply>(backend, query, reply, prepare); });
}

void FinishSpaces(const Wiring& wiring, std::string_view message, const Reply& reply) {
  ForwardCrossSpaceCall(NodeMethod::kFinishTransaction, wiring, message, reply);
}

void ListIntentLocks(const Wiring& wiring, std::string_view message, const Reply& reply) {
  reply.WhenRoom(net::AnswerSize::kLarge, [&wiring, request = std::string(message), reply] {
    ForwardCrossSpaceCall(NodeMethod::kListIntentLocks, wiring, request, reply);
  });
}

}  // namespace quorate::frontend::etcd
