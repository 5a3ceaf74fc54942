#include "frontend/etcd/cluster/downgrade.h"

#include <algorithm>

#include "etcd/rpc.pb.h"
#include "frontend/etcd/common/errors.h"

namespace quorate::frontend::etcd {
namespace {

bool TakeNumber(std::string_view* text) {
  const auto end = std::find_if(text->begin(), text->end(), [](char c) { return c < '0' || c > '9'; });
  const auto digits = static_cast<std::size_t>(end - text->begin());
  text->remove_prefix(digits);
  return digits > 0;
}
bool TakeDot(std::string_view* text) {
  if (!text->starts_with('.')) return false;
  text->remove_prefix(1);
  return true;
}

// MAJOR.MINOR, or a whole semantic version.
bool IsVersion(std::string_view text) {
  if (!TakeNumber(&text) || !TakeDot(&text) || !TakeNumber(&text)) return false;
  if (text.empty()) return true;
  return TakeDot(&text) && TakeNumber(&text) &&
         (text.empty() || ((text[0] == '-' || text[0] == '+') && text.size() > 1));
}

Status WrongFormat() {
  return Status::InvalidArgument("etcdserver: wrong downgrade target version format");
}
Status InvalidTarget() {
  return Status::InvalidArgument("etcdserver: invalid downgrade target version");
}
Status NoneUnderWay() {
  return Status::FailedPrecondition("etcdserver: no inflight downgrade job");
}

}  // namespace

void Downgrade(const Wiring& wiring, std::string_view message, const Reply& reply) {
  etcdserverpb::DowngradeRequest request;
  if (!ParseRequest(message, &request, reply)) return;
  const bool cancel = request.action() == etcdserverpb::DowngradeRequest::CANCEL;
  if (!cancel && !etcdserverpb::DowngradeRequest::DowngradeAction_IsValid(request.action())) {
    return reply.Fail({StatusCode::kUnknown, "etcdserver: unknown method"});
  }
  if (!cancel && !IsVersion(request.version())) return reply.Fail(WrongFormat());
  WhenReadable(wiring.backend, false, net::AnswerSize::kSmall, reply,
               [reply, cancel] { reply.Fail(cancel ? NoneUnderWay() : InvalidTarget()); });
}

}  // namespace quorate::frontend::etcd
