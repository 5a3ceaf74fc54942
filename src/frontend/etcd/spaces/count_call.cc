#include "frontend/etcd/spaces/count_call.h"

#include "quorate/spaces.pb.h"

namespace quorate::frontend::etcd {

void CountContents(const Wiring& wiring, std::string_view message, const Reply& reply) {
  v1::CountRequest request;
  if (!ParseRequest(message, &request, reply)) return;
  ReadThen<coord::StatusInfo>(wiring.backend, coord::StatusQuery(), reply,
                              [reply](const coord::StatusInfo& status, Revision) {
                                reply.Send(ToMessage(status.contents.value_or(coord::Contents())));
                              });
}

v1::Contents ToMessage(const coord::Contents& contents) {
  v1::Contents message;
  message.set_keys(contents.keys);
  message.set_znodes(contents.znodes);
  message.set_consul_keys(contents.consul_keys);
  message.set_consul_services(contents.consul_services);
  message.set_locks(contents.locks);
  message.set_key_bytes(contents.key_bytes);
  message.set_znode_bytes(contents.znode_bytes);
  message.set_consul_bytes(contents.consul_bytes);
  return message;
}

}  // namespace quorate::frontend::etcd
