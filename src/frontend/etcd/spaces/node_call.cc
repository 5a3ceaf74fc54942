#include "frontend/etcd/spaces/node_call.h"

#include <string>
#include <utility>

#include "base/check.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/common/node_method.h"
#include "quorate/backups.pb.h"
#include "quorate/credentials.pb.h"
#include "quorate/spaces.pb.h"

namespace quorate::frontend::etcd {
namespace {

// These references make the linker keep the descriptors, which the JSON gateway looks up at run time.
[[gnu::used]] const void* const kSpacesDescriptors = &descriptor_table_quorate_2fspaces_2eproto;
[[gnu::used]] const void* const kBackupsDescriptors = &descriptor_table_quorate_2fbackups_2eproto;
[[gnu::used]] const void* const kCredentialsDescriptors = &descriptor_table_quorate_2fcredentials_2eproto;

// The size of a backup's chunk, and roughly of a list of 1,000 spaces.
constexpr std::size_t kLargeResponseBytes = 256 << 10;

}  // namespace

NodeCall MakeNodeCall(NodeMethod method, const Options& options, std::string request, const Reply& reply) {
  return {.method = method,
          .request = std::move(request),
          .context = reply.context(),
          .origin = reply.origin(),
          .space = options.space,
          .confined = options.bound,
          .certificate = reply.certificate_name(),
          .is_from_gateway = reply.call().metadata(kGatewayMetadata).has_value()};
}

void CallNode(NodeBackend* node, NodeCall call, const Reply& reply, std::function<void(std::uint64_t bytes)> reserve) {
  if (node == nullptr) {
    reply.Fail(Status::FailedPrecondition("quorate: this server does not offer that method"));
    return;
  }

  node->Call(std::move(call), [reply, reserve = std::move(reserve)](Result<NodeResponse> response) {
    if (!reply.live()) return;
    if (!response.ok()) {
      reply.Fail(response.status());
    } else if (response->bytes_to_reserve != 0) {
      CHECK(reserve != nullptr);
      reserve(response->bytes_to_reserve);
    } else {
      reply.SendEncoded(std::move(response->message));
    }
  });
}

void ForwardToNode(NodeMethod method, const Wiring& wiring, std::string_view message, const Reply& reply) {
  const Options& options = wiring.options;
  if (!reply.live()) return;
  if (message.size() > options.max_request_bytes) {
    reply.Fail(RequestTooLarge());
    return;
  }
  if (options.space != coord::kSystemGroup) {
    reply.Fail(Status::FailedPrecondition("quorate: this concerns the whole fleet: ask through the space default"));
    return;
  }

  NodeCall call = MakeNodeCall(method, options, std::string(message), reply);
  if (method != NodeMethod::kReadBackup && method != NodeMethod::kListSpaces) {
    CallNode(options.node, std::move(call), reply);
    return;
  }

  // The response is built later, so it must count against the output limits before it exists. A list does not wait for
  // other connections, because operators need it during an overload.
  const auto size = method == NodeMethod::kReadBackup ? net::AnswerSize::kLarge : net::AnswerSize::kSmall;
  reply.WhenRoom(size, [node = options.node, call = std::move(call), reply]() mutable {
    reply.Reserve(kLargeResponseBytes);
    CallNode(node, std::move(call), reply);
  });
}

}  // namespace quorate::frontend::etcd
