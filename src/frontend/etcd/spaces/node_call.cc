#include "frontend/etcd/spaces/node_call.h"

#include <string>
#include <utility>

#include "frontend/etcd/common/errors.h"
#include "quorate/backups.pb.h"
#include "quorate/spaces.pb.h"

namespace quorate::frontend::etcd {
namespace {

// These references make the linker keep the descriptors, which the JSON gateway looks up at run time.
[[gnu::used]] const void* const kSpacesDescriptors = &descriptor_table_quorate_2fspaces_2eproto;
[[gnu::used]] const void* const kBackupsDescriptors = &descriptor_table_quorate_2fbackups_2eproto;

// The size of a backup's chunk, and roughly of a list of 1,000 spaces.
constexpr std::size_t kLargeResponseBytes = 256 << 10;

}  // namespace

void CallNode(coord::Backend& backend, coord::NodeCall call, const Reply& reply) {
  if (reply.live()) call.origin = reply.origin();
  ReadThen<std::string>(backend, std::move(call), reply,
                        [reply](std::string response, Revision) { reply.SendEncoded(std::move(response)); });
}

void ForwardToNode(coord::NodeMethod method, const Wiring& wiring, std::string_view message, const Reply& reply) {
  if (message.size() > wiring.options.max_request_bytes) return reply.Fail(RequestTooLarge());
  coord::NodeCall call{method, std::string(message)};
  if (method != coord::NodeMethod::kReadBackup && method != coord::NodeMethod::kListSpaces)
    return CallNode(wiring.backend, std::move(call), reply);
  // The response is built later, so it must count against the output limits before it exists. A list does not wait for
  // other connections, because operators need it during an overload.
  const auto size = method == coord::NodeMethod::kReadBackup ? net::AnswerSize::kLarge : net::AnswerSize::kSmall;
  reply.WhenRoom(size, [&backend = wiring.backend, call = std::move(call), reply]() mutable {
    reply.Reserve(kLargeResponseBytes);
    CallNode(backend, std::move(call), reply);
  });
}

}  // namespace quorate::frontend::etcd
