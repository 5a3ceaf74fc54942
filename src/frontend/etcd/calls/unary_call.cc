#include "frontend/etcd/calls/unary_call.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/message_lite.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/quantities.h"
#include "frontend/etcd/calls/fence_metadata.h"
#include "frontend/etcd/common/errors.h"

namespace quorate::frontend::etcd {
namespace {

bool OnlyPuts(const coord::CommandBody& body) {
  const auto* txn = std::get_if<coord::TxnRequest>(&body);
  if (txn == nullptr)
    return std::holds_alternative<coord::PutRequest>(body) || std::holds_alternative<coord::IncrementRequest>(body);
  const auto reads_or_puts = [](const coord::RequestOp& op) {
    return std::holds_alternative<coord::PutRequest>(op) || std::holds_alternative<coord::RangeRequest>(op);
  };
  return std::ranges::all_of(txn->success, reads_or_puts) && std::ranges::all_of(txn->failure, reads_or_puts);
}

// Messages within messages. A transaction of 128 operations can be nested 128 deep, with two messages a level; the
// library's default of 100 would refuse what etcd takes.
constexpr int kMessageDepthMax = 300;

}  // namespace

void Reply::Send(const google::protobuf::MessageLite& message) const {
  if (live()) SendEncoded(message.SerializeAsString());
}

void Reply::SendEncoded(std::string message) const {
  net::ServerCall* call = std::exchange(state_->call, nullptr);
  if (call == nullptr) return;
  call->Send(std::move(message));
  call->Finish(Status::Ok());
}

void Reply::SendPieces(std::vector<std::string> pieces) const {
  net::ServerCall* call = std::exchange(state_->call, nullptr);
  if (call == nullptr) return;
  call->SendPieces(std::move(pieces));
  call->Finish(Status::Ok());
}

void Reply::SendPart(std::string part, std::size_t bytes_after) const {
  if (!live()) return;
  state_->call->SendPart(std::move(part), bytes_after);
  if (bytes_after == 0) std::exchange(state_->call, nullptr)->Finish(Status::Ok());
}

void Reply::WhenWritable(std::function<void()> resume) const {
  if (!live()) return;
  state_->on_writable = std::move(resume);
  if (state_->call->queued_bytes() <= net::kCallQueueCapBytes) OnWritable();
}

void Reply::Fail(const Status& status) const {
  net::ServerCall* call = std::exchange(state_->call, nullptr);
  if (call != nullptr) FinishCall(*call, status);
}

coord::RequestContext Reply::context() const {
  coord::RequestContext context;
  context.deadline_ns = state_->call->deadline_ns();
  context.max_staleness_ns = state_->max_staleness_ns;
  if (state_->who != nullptr) context.who = state_->who->GetCredential();
  return context;
}

coord::Origin Reply::origin() const {
  const requests::Request* described = request();
  const bool has_user = described != nullptr && !described->caller.empty();
  return {has_user ? described->caller : certificate_name(), call().peer()};
}

bool Reply::FillEnvelope(coord::Command* command) const {
  const Status read = ReadFences(*state_->call, &command->envelope);
  const requests::Request* described = request();
  const std::optional<std::string> reason = state_->call->metadata(kReasonMetadata);
  const bool is_routine = OnlyPuts(command->body) && !command->envelope.force && !reason;
  if (!is_routine || described == nullptr || described->journals_all_writes()) command->envelope.origin = origin();
  if (reason) command->envelope.origin->reason = reason->substr(0, coord::kReasonBytesMax);
  if (!read.ok()) Fail(read);
  return read.ok();
}

bool Reply::BoundStaleness(std::uint64_t listener_bound_ns, bool* serializable) const {
  if (!*serializable) return true;
  state_->max_staleness_ns = listener_bound_ns;
  if (const std::optional<std::string> text = state_->call->metadata(kStalenessMetadata)) {
    const Result<std::uint64_t> bound_ns = ParseDuration(*text);
    if (!bound_ns.ok()) {
      Fail(Status::InvalidArgument("quorate: quorate-max-staleness takes one duration, such as 2s or 500ms"));
      return false;
    }
    state_->max_staleness_ns = coord::TighterBound(listener_bound_ns, std::max<std::uint64_t>(*bound_ns, 1));
  }
  *serializable = state_->max_staleness_ns == 0;
  return true;
}

void UnaryHandler::OnMessage(std::string_view message) {
  if (std::exchange(received_, true)) return;
  method_(services_, message, reply_);
}

void UnaryHandler::OnHalfClose() {
  if (!received_) reply_.Fail(MissingRequest());
}

bool ParseRequest(std::string_view message, google::protobuf::MessageLite* request, const Reply& reply) {
  // This parser is faster, but its limit on nesting is too low for some transactions.
  if (request->ParseFromArray(message.data(), static_cast<int>(message.size()))) return true;
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(message.data()),
                                               static_cast<int>(message.size()));
  input.SetRecursionLimit(kMessageDepthMax);
  if (request->ParseFromCodedStream(&input) && input.ConsumedEntireMessage()) return true;
  reply.Fail(MalformedRequest(request->GetTypeName()));
  return false;
}

}  // namespace quorate::frontend::etcd
