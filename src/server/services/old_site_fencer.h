// OldSiteFencer makes and answers the calls by which a promoted cluster fences its old site, and keeps their results
// for the health report. node/membership/old_site.h explains the rules.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "env/posix/asio_executor.h"
#include "env/posix/tls_context.h"
#include "env/scoped_timer.h"
#include "monitor/health/health_report.h"
#include "node/membership/old_site.h"
#include "server/services/old_client_probe.h"
#include "spaces/manager/space_manager.h"

namespace quorate::server {

class OldSiteFencer {
 public:
  // `tls` is the peer port's, and may be null. `on_fenced` must stop this node and set its data aside.
  OldSiteFencer(const ServeConfig& config, spaces::SpaceManager& manager, env::AsioExecutor& executor,
                net::Reactor& reactor, std::shared_ptr<env::TlsContext> tls, std::function<void()> on_fenced);
  ~OldSiteFencer();

  void Tick();
  // Returns nullopt if `request` is no fence request.
  std::optional<std::string> HandleRequest(std::string_view request, bool authenticated);
  health::OldSite Report() const;

 private:
  class Call;
  struct Target {
    std::unique_ptr<Call> call;
    std::string problem;  // What the last call found to be running there.
    bool fenced = false;
  };

  void Forget(const HostPort& address);

  const ClusterLineage lineage_;
  spaces::SpaceManager& manager_;
  env::AsioExecutor& executor_;
  const std::shared_ptr<env::TlsContext> tls_;
  const std::function<void()> on_fenced_;
  OldClientProbe::Context probe_context_;
  std::map<std::string, Target> targets_;  // The key is the address.
  std::uint64_t next_round_ns_ = 0;
  std::uint64_t called_until_ns_ = 0;  // An unauthenticated call is reported until then.
  env::ScopedTimer stop_timer_{executor_};
  bool obeying_ = false;
};

}  // namespace quorate::server
