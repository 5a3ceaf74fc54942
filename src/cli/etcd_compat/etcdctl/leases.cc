// Implements `etcdctl lease`.
#include <algorithm>
#include <chrono>
#include <string>
#include <thread>

#include "base/hex.h"
#include "cli/common/lease_id.h"
#include "cli/data/lease_print.h"
#include "cli/etcd_compat/etcdctl/commands.h"
#include "cli/etcd_compat/etcdctl/show.h"
#include "toolkit/go_text.h"

namespace quorate::cli::etcdctl {
namespace {

// Parses the single argument as a hexadecimal lease id, connects, and calls `handler`.
template <class Handler>
int WithLeaseId(Invocation& call, const char* usage_error, Handler handler, double timeout_seconds = 0) {
  if (call.arguments.size() != 1) return ReportError(kExitBadArguments, usage_error);
  const Result<std::int64_t> id = ParseInt(call.arguments[0], 16);
  if (!id.ok()) {
    return ReportError(kExitBadArguments, "bad lease ID arg (" + id.status().message() + "), expecting ID in Hex");
  }
  return WithClient(
      call, [&](client::EtcdClient& client) { return handler(client, *id); }, timeout_seconds);
}

// Like PrintResponse, but uses etcdctl's own JSON for leases, which differs from the JSON of the protobuf message.
template <class Response, class SimplePrinter>
int ShowLease(const Invocation& call, const Result<Response>& response, SimplePrinter print_simple,
              int exit = kExitError, const std::string& error_prefix = {}) {
  if (!response.ok() || call.connection.write_out != "json")
    return PrintResponse(call, response, print_simple, exit, error_prefix);
  PrintLine(LeaseEtcdJson(*response));
  return 0;
}

std::string LeaseLabel(std::int64_t lease) {
  return "lease " + Hex(lease, 16);
}

int ShowRenewal(const Invocation& call, const Result<etcdserverpb::LeaseKeepAliveResponse>& renewed) {
  return ShowLease(
      call, renewed,
      [](const auto& response) {
        PrintLine(LeaseLabel(response.id()) + " keepalived with TTL(" + std::to_string(response.ttl()) + ")");
      },
      kExitBadConnection);
}

}  // namespace

int GrantLease(Invocation& call) {
  if (call.arguments.size() != 1) return ReportError(kExitBadArguments, "lease grant command needs TTL argument");
  const Result<std::int64_t> ttl = ParseInt(call.arguments[0], 10);
  if (!ttl.ok()) return ReportError(kExitBadArguments, "bad TTL (" + ttl.status().message() + ")");
  return WithClient(call, [&](client::EtcdClient& client) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(*ttl);
    const auto print_simple = [](const auto& granted) {
      PrintLine(LeaseLabel(granted.id()) + " granted with TTL(" + std::to_string(granted.ttl()) + "s)");
    };
    return ShowLease(call, client.LeaseGrant(request), print_simple, kExitError, "failed to grant lease");
  });
}

int RevokeLease(Invocation& call) {
  return WithLeaseId(call, "lease revoke command needs 1 argument", [&](client::EtcdClient& client, std::int64_t id) {
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(id);
    const auto print_simple = [&](const auto&) { PrintLine(LeaseLabel(id) + " revoked"); };
    return PrintResponse(call, client.LeaseRevoke(request), print_simple, kExitError, "failed to revoke lease");
  });
}

int ShowLeaseTimeToLive(Invocation& call) {
  const auto handler = [&](client::EtcdClient& client, std::int64_t id) {
    const bool keys = call.flags.GetBool("keys");
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(id);
    request.set_keys(keys);
    const auto print_simple = [&](const auto& lease) { PrintLine(TimeToLiveText(lease, keys)); };
    return ShowLease(call, client.LeaseTimeToLive(request), print_simple, kExitBadConnection);
  };
  return WithLeaseId(call, "lease timetolive command needs lease ID as argument", handler);
}

// Without --once, renews the lease three times per TTL until it expires or is revoked.
int KeepLeaseAlive(Invocation& call) {
  const bool once = call.flags.GetBool("once");
  const auto handler = [&](client::EtcdClient& client, std::int64_t id) {
    for (;;) {
      const Result<etcdserverpb::LeaseKeepAliveResponse> renewed = client.LeaseKeepAliveOnce(id);
      if (renewed.ok() && renewed->ttl() <= 0) {
        if (once) return ReportError(kExitBadConnection, "etcdserver: requested lease not found");
        if (call.connection.write_out == "simple") PrintLine(LeaseLabel(id) + " expired or revoked.");
        return 0;
      }
      const int exit = ShowRenewal(call, renewed);
      std::fflush(stdout);
      if (exit != 0 || once) return exit;
      std::this_thread::sleep_for(std::chrono::seconds(std::max<std::int64_t>(renewed->ttl(), 1)) / 3.0);
    }
  };
  return WithLeaseId(call, "lease keep-alive command needs lease ID as argument", handler,
                     once ? 0 : kNoTimeoutSeconds);
}

int ListLeases(Invocation& call) {
  return WithClient(call, [&](client::EtcdClient& client) {
    const auto print_simple = [](const auto& leases) {
      PrintLine("found " + std::to_string(leases.leases_size()) + " leases");
      for (const auto& lease : leases.leases()) PrintLine(Hex(lease.id(), 16));
    };
    return ShowLease(call, client.LeaseLeases(), print_simple, kExitBadConnection);
  });
}

}  // namespace quorate::cli::etcdctl
