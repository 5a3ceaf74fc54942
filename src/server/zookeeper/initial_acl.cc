#include "server/zookeeper/initial_acl.h"

#include <utility>

#include "base/hex.h"
#include "base/time_units.h"
#include "coord/znode/feed.h"
#include "coord/znode/paths.h"
#include "coord/znode/tree.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server::zookeeper {

InitialAcl::InitialAcl(const Port::Context& context) : context_(context) {
  const Settings& settings = *context.config.zookeeper;
  if (!settings.auth.initial_acl.empty() && !settings.await_import) RetryLater();  // An import brings its own ACLs.
}

void InitialAcl::RetryLater() {
  timer_ = context_.executor.After(10 * kMillisecond, [this] { Attempt(); });
}

void InitialAcl::Attempt() {
  constexpr std::uint64_t kSessionTtlMs = 10'000;
  coord::Machine& machine = context_.host.machine();
  const std::optional<coord::Znode> root = machine.znodes().tree().Find("/");
  if (root && root->aversion != 0) return;
  if (!context_.host.catch_up_state().caught_up()) return RetryLater();
  const SessionId session(context_.random.Next() >> 8 | 1);
  // No client may resume the session, so its password is random.
  const std::string password = Hex(context_.random.Next()) + Hex(context_.random.Next());
  Propose({{}, coord::OpenZnodeSession{session, kSessionTtlMs, password}}, [this, session] { Write(session); });
}

void InitialAcl::Write(SessionId session) {
  coord::WriteZnodes write;
  for (const std::string_view path : {std::string_view("/"), coord::kSystemZnode, coord::kQuotaZnode}) {
    write.ops.push_back({.type = coord::ZnodeOp::Type::kSetAcl,
                         .path = std::string(path),
                         .version = 0,
                         .acl = context_.config.zookeeper->auth.initial_acl});
  }
  coord::Command command{{}, std::move(write)};
  command.envelope.session = session;
  command.envelope.sequence = 1;
  Propose(std::move(command), [this, session] { Propose({{}, coord::CloseSessionRequest{session}}, [] {}); });
}

void InitialAcl::Propose(coord::Command command, std::function<void()> on_applied) {
  context_.host.backend().Propose(
      {.who = coord::ServerIdentity()}, std::move(command),
      lifetime_.Guard([this, on_applied = std::move(on_applied)](const Result<coord::CommandOutcome>& outcome) {
        const bool is_applied = outcome.ok() && outcome->status.ok();
        const auto* written = is_applied ? std::get_if<coord::ZnodesWritten>(&outcome->body) : nullptr;
        const bool is_refused_as_growth = written != nullptr && written->code == coord::ZnodeCode::kQuotaExceeded;
        if (is_applied && !is_refused_as_growth) {
          on_applied();
        } else {
          RetryLater();
        }
      }));
}

}  // namespace quorate::server::zookeeper
