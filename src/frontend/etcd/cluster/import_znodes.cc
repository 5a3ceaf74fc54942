#include "frontend/etcd/cluster/import_znodes.h"

#include <utility>

#include "coord/znode/digest.h"
#include "frontend/etcd/common/errors.h"
#include "quorate/znodes.pb.h"

namespace quorate::frontend::etcd {
namespace {

coord::ImportedZnode ZnodeOf(const v1::ImportZnodesRequest::Znode& wire) {
  coord::Acl acl;
  for (const auto& entry : wire.acl()) acl.push_back({entry.permissions(), {entry.scheme(), entry.id()}});
  return {.path = wire.path(),
          .data = wire.data(),
          .null_data = wire.null_data(),
          .acl = std::move(acl),
          .lifetime = static_cast<coord::Lifetime>(wire.lifetime()),
          .ttl_ms = wire.ttl_ms(),
          .stat = {.czxid = wire.czxid(),
                   .mzxid = wire.mzxid(),
                   .ctime = wire.ctime(),
                   .mtime = wire.mtime(),
                   .version = wire.version(),
                   .cversion = wire.children_created(),
                   .aversion = wire.aversion(),
                   .ephemeral_owner = wire.ephemeral_owner(),
                   .pzxid = wire.pzxid()}};
}

}  // namespace

void ImportZnodes(const Wiring& wiring, std::string_view message, const Reply& reply) {
  if (message.size() > wiring.options.max_request_bytes) return reply.Fail(RequestTooLarge());
  v1::ImportZnodesRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  coord::ImportZnodes step;
  step.is_first_step = wire.begins();
  step.erase.assign(wire.erase().begin(), wire.erase().end());
  for (const auto& node : wire.put()) {
    if (!v1::ImportZnodesRequest::Lifetime_IsValid(node.lifetime())) {
      return reply.Fail(Status::InvalidArgument("quorate: a znode's lifetime is unknown"));
    }
    step.put.push_back(ZnodeOf(node));
  }
  for (const auto& session : wire.sessions()) {
    step.sessions.push_back({SessionId(session.id()), session.timeout_ms(), session.password()});
  }
  step.final_zxid = wire.ends_at();
  const bool wants_digest = coord::IsDigestRequest(step);
  ProposeThen(wiring.backend, std::move(step), reply, [reply, wants_digest](const coord::CommandOutcome& outcome) {
    v1::ImportZnodesResponse response;
    if (wants_digest) response.set_digest(std::get<coord::ZnodesChanged>(outcome.body).count);
    reply.Send(response);
  });
}

}  // namespace quorate::frontend::etcd
