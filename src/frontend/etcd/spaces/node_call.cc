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

}  // namespace

void ForwardToNode(coord::NodeMethod method, const Wiring& wiring, std::string_view message, const Reply& reply) {
  if (message.size() > wiring.options.max_request_bytes) return reply.Fail(RequestTooLarge());
  ReadThen<std::string>(wiring.backend, coord::NodeCall{method, std::string(message)}, reply,
                        [reply](std::string response, Revision) { reply.SendEncoded(std::move(response)); });
}

}  // namespace quorate::frontend::etcd
