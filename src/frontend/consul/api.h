// Api implements Consul's HTTP API for one Raft group. It finds the route of each request (routes.h) and creates a Call
// to serve it. Api owns no sockets, so the simulator can run it too.
//
// Api runs on the main thread and reads the state of the local replica directly. All HTTP exchanges must end before the
// Api is destroyed.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string_view>

#include "coord/serving_state.h"
#include "env/pacer.h"
#include "frontend/consul/agent_identity.h"
#include "frontend/consul/blocking_queries.h"
#include "frontend/consul/builtin_registrar.h"
#include "frontend/consul/group_client.h"
#include "frontend/consul/long_reads.h"
#include "frontend/consul/renewal_batcher.h"
#include "frontend/consul/request.h"
#include "frontend/consul/rights.h"
#include "frontend/consul/shared_answers.h"
#include "frontend/consul/telemetry.h"
#include "net/http/http_server.h"

namespace quorate::frontend::consul {

class Call;

class Api final : public net::HttpService {
 public:
  struct Counts {
    std::uint64_t requests = 0, denied = 0, failed = 0;
  };

  Api(Options options, ApiContext context);

  // Starts a Call for the request. Returns null if no route matches.
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override {
    return Open(request, exchange, std::nullopt);
  }
  std::unique_ptr<net::HttpHandler> Open(net::HttpRequest& request, net::HttpExchange& exchange,
                                         const std::optional<ConsoleCaller>& console);
  bool StreamsBody(const net::HttpRequest& head) const override { return IsSnapshotRequest(head, "PUT"); }
  // Answers a request that matches no route, for example with a redirect, 404 or 405.
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override;

  const Options& options() const { return options_; }
  GroupClient& group() { return group_; }
  AclResolver& acl_resolver() { return acl_resolver_; }
  BuiltinRegistrar& registrar() { return registrar_; }
  BlockingQueries& blocking_queries() { return blocking_queries_; }
  RenewalBatcher& renewals() { return renewals_; }
  // One failed ACL condition refuses a whole batch, so the retries must not share a batch with conditions.
  RenewalBatcher& conditional_renewals() { return conditional_renewals_; }
  LongReads& long_reads() { return long_reads_; }
  SharedAnswers& shared_answers() { return shared_answers_; }
  // Small requests have their own pacer, so that they never queue behind lists and large bodies.
  env::Pacer& pacer(bool small) { return small ? small_pacer_ : large_pacer_; }
  Telemetry& telemetry() { return telemetry_; }
  Counts& counts() { return counts_; }
  const Counts& counts() const { return counts_; }
  std::size_t blocked_count() const { return blocking_queries_.size(); }

  // Returns an upper bound on the time for which no leader has been known, or zero if a leader is known.
  std::uint64_t leaderless_ns() const;
  // Returns true if no leader has been known for longer than an election should take.
  bool isolated() const;
  const coord::ServingRules& serving_rules() const;

  // Returns the response to a DNS query that an agent has forwarded. Null if the owner serves no DNS.
  std::function<Result<std::string>(const Call&)> answer_dns;
  Strings dns_addresses;  // The owner's DNS listeners, which the API only reports.
  // Passes the heartbeat of a node's agent to the leader, and tells `done` whether it arrived. May be null.
  std::function<void(const std::string& node_key, std::function<void(bool)> done)> deliver_heartbeat;
  // Asks the leader to hand over to `to`. Null for a space.
  std::function<void(ReplicaId to, std::function<void(const Status&)> done)> transfer_leadership;
  IdConflicts id_conflicts;

 private:
  void Tick();
  bool TestAndSetCached(std::string_view path);

  const Options options_;
  GroupClient group_;
  AclResolver acl_resolver_{options_, group_.clock};
  BuiltinRegistrar registrar_{options_, group_};
  BlockingQueries blocking_queries_{group_};
  RenewalBatcher renewals_{group_};
  RenewalBatcher conditional_renewals_{group_};
  LongReads long_reads_{group_};
  SharedAnswers shared_answers_;
  env::Pacer small_pacer_{group_.executor, group_.clock}, large_pacer_{group_.executor, group_.clock};
  Counts counts_;
  Telemetry telemetry_{group_.clock};
  std::uint64_t leader_seen_ns_;
  bool isolation_notified_ = false;
  std::set<std::size_t> cached_paths_;  // Hashes of the paths that were requested with ?cached.
};

}  // namespace quorate::frontend::consul
