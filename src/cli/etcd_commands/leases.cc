// Implements `lease`.
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "base/hex.h"
#include "cli/etcd_commands/report.h"
#include "client/retry.h"
#include "toolkit/go_text.h"
#include "toolkit/interrupt.h"

namespace quorate::cli::etcdctl {
namespace {

// Returns the header's JSON fields without braces, because etcdctl inlines them into its lease objects.
std::string HeaderJsonFields(const etcdserverpb::ResponseHeader& header) {
  const std::string json = EtcdJson(header);
  return json.substr(1, json.size() - 2);
}

std::string LeaseEtcdJson(const etcdserverpb::LeaseGrantResponse& granted) {
  return "{" + HeaderJsonFields(granted.header()) + ",\"ID\":" + std::to_string(granted.id()) +
         ",\"TTL\":" + std::to_string(granted.ttl()) + ",\"Error\":" + JsonString(granted.error()) + "}";
}

std::string LeaseEtcdJson(const etcdserverpb::LeaseKeepAliveResponse& renewed) {
  return "{" + HeaderJsonFields(renewed.header()) + ",\"ID\":" + std::to_string(renewed.id()) +
         ",\"TTL\":" + std::to_string(renewed.ttl()) + "}";
}

std::string LeaseEtcdJson(const etcdserverpb::LeaseTimeToLiveResponse& lease) {
  std::string keys;
  for (const std::string& key : lease.keys()) keys += (keys.empty() ? "" : ",") + JsonString(Base64(key));
  return "{" + HeaderJsonFields(lease.header()) + ",\"id\":" + std::to_string(lease.id()) +
         ",\"ttl\":" + std::to_string(lease.ttl()) + ",\"granted-ttl\":" + std::to_string(lease.grantedttl()) +
         ",\"keys\":" + (lease.keys_size() == 0 ? "null" : "[" + keys + "]") + "}";
}

std::string LeaseEtcdJson(const etcdserverpb::LeaseLeasesResponse& leases) {
  std::string ids;
  for (const auto& lease : leases.leases()) {
    ids.append(ids.empty() ? "" : ",").append("{\"id\":").append(std::to_string(lease.id())).append("}");
  }
  return "{" + HeaderJsonFields(leases.header()) + ",\"leases\":[" + ids + "]}";
}

// Like PrintResponse, but uses etcdctl's own JSON for leases, which differs from the JSON of the protobuf message.
template <class Response, class Printer>
int PrintLeaseResponse(const Invocation& call, const Result<Response>& response, Printer print, int exit,
                       const std::string& error_prefix = {}) {
  if (!response.ok() || FormatOf(call.connection) != Format::kEtcdJson) {
    return PrintResponse(call, response, print, exit, error_prefix);
  }
  PrintLine(LeaseEtcdJson(*response));
  return 0;
}

std::string LeaseLabel(std::int64_t lease) {
  return "lease " + Hex(lease, 16);
}

JsonObject LeaseJson(std::int64_t lease) {
  return JsonObject().AddHex("lease", static_cast<std::uint64_t>(lease));
}

Result<std::int64_t> ParseLeaseId(const std::string& text) {
  Result<std::int64_t> id = ParseInt(text, 16);
  if (id.ok()) return id;
  return Status::InvalidArgument("bad lease ID arg (" + id.status().message() + "), expecting ID in Hex");
}

int GrantLease(Invocation& call) {
  const Result<std::int64_t> ttl = ParseInt(call.arguments[0], 10);
  if (!ttl.ok()) return FailUsage(call, "bad TTL (" + ttl.status().message() + ")");
  const std::string& id_text = call.flags.GetString("id");
  const Result<std::int64_t> id = ParseLeaseId(id_text.empty() ? "0" : id_text);
  if (!id.ok()) return FailUsage(call, id.status());

  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(*ttl);
  request.set_id(*id);
  const auto print = [&](const etcdserverpb::LeaseGrantResponse& lease) {
    PrintResult(call, LeaseJson(lease.id()).Add("ttl", std::int64_t{lease.ttl()}),
                LeaseLabel(lease.id()) + " granted with TTL(" + std::to_string(lease.ttl()) + "s)");
  };
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintLeaseResponse(call, client.LeaseGrant(request), print, kExitError, "failed to grant lease");
  });
}

int RevokeLease(Invocation& call) {
  const Result<std::int64_t> id = ParseLeaseId(call.arguments[0]);
  if (!id.ok()) return FailUsage(call, id.status());

  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(*id);
  const auto print = [&](const etcdserverpb::LeaseRevokeResponse& revoked) {
    PrintResult(call, LeaseJson(*id).Add("revision", std::int64_t{revoked.header().revision()}),
                LeaseLabel(*id) + " revoked");
  };
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintResponse(call, client.LeaseRevoke(request), print, kExitError, "failed to revoke lease");
  });
}

void PrintTimeToLive(const Invocation& call, const etcdserverpb::LeaseTimeToLiveResponse& lease) {
  JsonObject json = LeaseJson(lease.id()).Add("granted_ttl", std::int64_t{lease.grantedttl()});
  json.Add("remaining", std::int64_t{lease.ttl()}).Add("expired", lease.ttl() < 0);
  std::string text =
      " granted with TTL(" + std::to_string(lease.grantedttl()) + "s), remaining(" + std::to_string(lease.ttl()) + "s)";
  if (call.flags.GetBool("keys")) {
    json.Add("keys", std::vector<std::string>(lease.keys().begin(), lease.keys().end()));
    text += ", attached keys([" + absl::StrJoin(lease.keys(), " ") + "])";
  }

  if (lease.grantedttl() == 0 && lease.ttl() == -1) text = " already expired";
  PrintResult(call, json, LeaseLabel(lease.id()) + text);
}

int ShowLeaseTimeToLive(Invocation& call) {
  const Result<std::int64_t> id = ParseLeaseId(call.arguments[0]);
  if (!id.ok()) return FailUsage(call, id.status());

  return WithClient(call, [&](client::EtcdClient& client) {
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(*id);
    request.set_keys(call.flags.GetBool("keys"));
    const auto print = [&](const auto& lease) { PrintTimeToLive(call, lease); };
    return PrintLeaseResponse(call, client.LeaseTimeToLive(request), print, kExitBadConnection);
  });
}

// Renews the lease three times per TTL, as etcd's clients do, until it expires or is revoked.
int RenewLease(const Invocation& call, std::int64_t id, bool once, client::EtcdClient& client) {
  const auto print = [&](const etcdserverpb::LeaseKeepAliveResponse& lease) {
    PrintResult(call, LeaseJson(id).Add("ttl", std::int64_t{lease.ttl()}),
                LeaseLabel(id) + " keepalived with TTL(" + std::to_string(lease.ttl()) + ")");
  };
  for (;;) {
    const Result<etcdserverpb::LeaseKeepAliveResponse> renewed = client.LeaseKeepAliveOnce(id);
    if (Interrupted() != 0) return 0;
    if (renewed.ok() && renewed->ttl() <= 0) break;

    const int exit = PrintLeaseResponse(call, renewed, print, kExitBadConnection);
    std::fflush(stdout);
    if (exit != 0 || once) return exit;
    if (!client::SleepUnless(Interrupted, std::chrono::seconds(renewed->ttl()) / 3.0)) return 0;
  }

  if (once) return FailRequest(call, Status::NotFound("etcdserver: requested lease not found"), kExitBadConnection);
  if (!call.as_etcdctl || call.connection.write_out == "simple") {
    PrintResult(call, LeaseJson(id).Add("ttl", 0), LeaseLabel(id) + " expired or revoked.");
  }
  return 0;
}

int KeepLeaseAlive(Invocation& call) {
  const Result<std::int64_t> id = ParseLeaseId(call.arguments[0]);
  if (!id.ok()) return FailUsage(call, id.status());
  const bool once = call.flags.GetBool("once");
  if (const int exit = PrepareConnection(call); exit != 0) return exit;

  if (call.as_etcdctl && !once) call.connection.timeout_seconds = kNoTimeoutSeconds;
  return WithClient(call, [&](client::EtcdClient& client) {
    if (!call.as_etcdctl) CatchInterrupts();
    return RenewLease(call, *id, once, client);
  });
}

int ListLeases(Invocation& call) {
  const auto print = [&](const etcdserverpb::LeaseLeasesResponse& list) {
    if (!call.connection.json) PrintLine("found " + std::to_string(list.leases_size()) + " leases");
    for (const auto& lease : list.leases()) PrintResult(call, LeaseJson(lease.id()), Hex(lease.id(), 16));
  };
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintLeaseResponse(call, client.LeaseLeases(), print, kExitBadConnection);
  });
}

}  // namespace

std::vector<SharedCommand> LeaseCommands() {
  const std::vector<Flag> id = {
      {"id", FlagType::kText, "0", "set the lease ID, in hexadecimal (default: chosen by the server)"}};
  const std::vector<Flag> keys = {{"keys", FlagType::kSwitch, "false", "also list the keys attached to the lease"}};
  const std::vector<Flag> once = {{"once", FlagType::kSwitch, "false", "renew once and exit"}};
  return {{"lease", "", "<subcommand>", "Manage leases, which delete their keys unless they are renewed"},
          {"lease grant", "TTL", "<ttl>", "Create a lease", GrantLease, "lease grant command needs TTL argument", id},
          {"lease revoke", "LEASE", "<leaseID>", "Revoke a lease and delete its keys", RevokeLease,
           "lease revoke command needs 1 argument"},
          {"lease timetolive", "LEASE", "<leaseID> [options]", "Show how long a lease has left", ShowLeaseTimeToLive,
           "lease timetolive command needs lease ID as argument", keys},
          {"lease keep-alive", "LEASE", "[options] <leaseID>", "Renew a lease until Ctrl-C", KeepLeaseAlive,
           "lease keep-alive command needs lease ID as argument", once},
          {"lease list", "", "", "Show all leases", ListLeases}};
}

}  // namespace quorate::cli::etcdctl
