// LocalChecks runs the agent's HTTP, TCP, gRPC and script checks, keeps the latest result of every check of the node,
// and reports results to the servers. It runs on the agent's thread.
//
// Invariants:
// 1. It runs only checks that were registered on this host, so a server cannot make the agent connect to an address.
//    It runs a script only if a file has defined it since the agent started.
// 2. A changed result is sent until a server answers. An unchanged result is not sent.
// 3. The servers expire TTL checks in the catalog. LocalChecks tracks their expiry for the agent's own answers.
// 4. The last update of a TTL check survives a restart, and expires at its original time.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "agent/script_runner.h"
#include "agent/server_link.h"
#include "server/consul/checks/probe_scheduler.h"

namespace quorate::cli::consul {

using server::consul::CheckResult;

bool IsUnknownCheckError(const std::string& message);  // Takes the error text of a rejected check update.

class LocalChecks {
 public:
  // Calls `on_unknown` if the servers do not know a check, or if the agent no longer knows the check's result.
  LocalChecks(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks, ServerLink& link,
              AgentState& state, std::function<void()> on_unknown);

  // Call these when a check becomes live in AgentState or changes, and when it stops being live. The other methods
  // require a tracked check.
  void Track(const EntryKey& key);
  void Untrack(const EntryKey& key);

  CheckResult ResultOf(const EntryKey& key) const;
  // Returns the result of the last probe. Returns null if there is none, or if the check is not tracked.
  const CheckResult* LatestProbe(const EntryKey& key) const { return schedule_.LatestResult(key.id); }
  // Returns true if the check has been critical for its DeregisterCriticalServiceAfter.
  bool IsCriticalForTooLong(const EntryKey& key) const;

  // Records a result that did not come from a probe. Unless the servers have accepted it already, it is sent.
  // If a client has supplied it, it is sent with that client's token, and dropped if the servers deny the token.
  void SetResult(const EntryKey& key, CheckResult result, bool accepted, EntryToken client = {});
  // Reports the local result if the catalog's differs. If there is no local result yet, takes the catalog's.
  void Reconcile(const EntryKey& key, const coord::consul::Check& in_catalog);
  void Resend(const EntryKey& key);
  void SendPending();  // Sends the reports that an outage has delayed.

  ScriptRunner& scripts() { return scripts_; }  // A second runner could reap the children of this one.
  void SetTls(env::TlsOptions options) { schedule_.SetTls(std::move(options)); }  // See Prober::SetTls.

 private:
  struct Tracked {
    CheckResult result, sent;
    bool authoritative = false;  // The result came from a probe or a client, rather than a definition or the catalog.
    bool restored = false;       // The result is from before a restart, and a later one may have been lost.
    EntryToken client;           // Of a result that the servers have yet to accept.
    std::uint64_t expires_ns = UINT64_MAX, critical_since_ns = 0;
    ServerPool::Id in_flight = 0;
    std::string last_logged_error;
  };

  static void Update(Tracked& tracked, CheckResult result);
  void RestartTtl(const EntryKey& key);
  void StoreReport(const EntryKey& key);
  void RestoreReport(const EntryKey& key, const TtlReport& report);
  void Report(const EntryKey& key);
  void OnReported(const EntryKey& key, const CheckResult& result, const Status& status);

  ServerLink& link_;
  AgentState& state_;
  const std::function<void()> on_unknown_;
  ScriptRunner scripts_;
  server::consul::ProbeScheduler schedule_;
  std::map<EntryKey, Tracked> tracked_;
  std::set<EntryKey> pending_;
};

}  // namespace quorate::cli::consul
