// `quorate lease`: grant, revoke, timetolive, keep-alive and list, as etcdctl does them.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/hex.h"
#include "cli/common/connection_flags.h"
#include "cli/common/lease_id.h"
#include "cli/data/commands.h"
#include "cli/data/lease_print.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

struct LeaseArguments : ConnectionArguments {
  std::string id;
  std::int64_t ttl_seconds = 0;
  bool keys = false;
  bool once = false;
};

int Grant(const LeaseArguments& arguments, client::EtcdClient& client) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(arguments.ttl_seconds);
  if (!arguments.id.empty()) {
    const Result<std::int64_t> id = ParseLeaseId(arguments.id);
    if (!id.ok()) return FailToRun("lease grant", id.status().message());
    request.set_id(*id);
  }
  const auto granted = client.LeaseGrant(request);
  if (!granted.ok()) return Fail("lease grant", granted.status());
  switch (FormatOf(arguments)) {
    case Format::kLines:
      PrintLine(JsonObject()
                    .AddHex("lease", static_cast<std::uint64_t>(granted->id()))
                    .Add("ttl", std::int64_t{granted->ttl()})
                    .Line());
      break;
    case Format::kEtcdJson:
      PrintLine(LeaseEtcdJson(*granted));
      break;
    case Format::kProtobuf:
    case Format::kFields:
      PrintMessage(*granted, arguments);
      break;
    default:
      PrintLine("lease " + Hex(granted->id(), 16) + " granted with TTL(" + std::to_string(granted->ttl()) + "s)");
  }
  return kExitGood;
}

int Revoke(const LeaseArguments& arguments, client::EtcdClient& client) {
  const Result<std::int64_t> id = ParseLeaseId(arguments.id);
  if (!id.ok()) return FailToRun("lease revoke", id.status().message());
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(*id);
  const auto revoked = client.LeaseRevoke(request);
  if (!revoked.ok()) return Fail("lease revoke", revoked.status());
  if (arguments.json) {
    PrintLine(JsonObject()
                  .AddHex("lease", static_cast<std::uint64_t>(*id))
                  .Add("revision", std::int64_t{revoked->header().revision()})
                  .Line());
  } else if (!PrintMessage(*revoked, arguments)) {
    PrintLine("lease " + Hex(*id, 16) + " revoked");
  }
  return kExitGood;
}

int TimeToLive(const LeaseArguments& arguments, client::EtcdClient& client) {
  const Result<std::int64_t> id = ParseLeaseId(arguments.id);
  if (!id.ok()) return FailToRun("lease timetolive", id.status().message());
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(*id);
  request.set_keys(arguments.keys);
  const auto lease = client.LeaseTimeToLive(request);
  if (!lease.ok()) return Fail("lease timetolive", lease.status());
  if (arguments.json) {
    JsonObject line;
    line.AddHex("lease", static_cast<std::uint64_t>(lease->id())).Add("granted_ttl", std::int64_t{lease->grantedttl()});
    line.Add("remaining", std::int64_t{lease->ttl()}).Add("expired", lease->ttl() < 0);
    if (arguments.keys) line.Add("keys", std::vector<std::string>(lease->keys().begin(), lease->keys().end()));
    PrintLine(line.Line());
  } else if (FormatOf(arguments) == Format::kEtcdJson) {
    PrintLine(LeaseEtcdJson(*lease));
  } else if (!PrintMessage(*lease, arguments)) {
    PrintLine(TimeToLiveText(*lease, arguments.keys));
  }
  return kExitGood;
}

void PrintRenewal(const LeaseArguments& arguments, const etcdserverpb::LeaseKeepAliveResponse& renewed) {
  if (arguments.json) {
    PrintLine(JsonObject()
                  .AddHex("lease", static_cast<std::uint64_t>(renewed.id()))
                  .Add("ttl", std::int64_t{renewed.ttl()})
                  .Line());
  } else if (FormatOf(arguments) == Format::kEtcdJson) {
    PrintLine(LeaseEtcdJson(renewed));
  } else if (!PrintMessage(renewed, arguments)) {
    PrintLine("lease " + Hex(renewed.id(), 16) + " keepalived with TTL(" + std::to_string(renewed.ttl()) + ")");
  }
  std::fflush(stdout);
}

// Renews three times in each TTL, as etcd's clients do, until the lease has ended or Ctrl-C.
int KeepAlive(const LeaseArguments& arguments, client::EtcdClient& client) {
  const Result<std::int64_t> id = ParseLeaseId(arguments.id);
  if (!id.ok()) return FailToRun("lease keep-alive", id.status().message());
  CatchInterrupts();
  for (;;) {
    const auto renewed = client.LeaseKeepAliveOnce(*id);
    if (Interrupted() != 0) return kExitGood;
    if (!renewed.ok()) return Fail("lease keep-alive", renewed.status());
    if (renewed->ttl() <= 0) {
      if (arguments.once) return Fail("lease keep-alive", Status::NotFound("etcdserver: requested lease not found"));
      std::printf("lease %s expired or revoked.\n", Hex(*id, 16).c_str());
      return kExitGood;
    }
    PrintRenewal(arguments, *renewed);
    if (arguments.once) return kExitGood;
    const auto next = std::chrono::steady_clock::now() +
                      std::chrono::milliseconds(std::max<std::int64_t>(renewed->ttl(), 1) * 1000 / 3);
    while (std::chrono::steady_clock::now() < next) {
      if (Interrupted() != 0) return kExitGood;
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
  }
}

int List(const LeaseArguments& arguments, client::EtcdClient& client) {
  const auto leases = client.LeaseLeases();
  if (!leases.ok()) return Fail("lease list", leases.status());
  if (arguments.json) {
    for (const auto& lease : leases->leases()) {
      PrintLine(JsonObject().AddHex("lease", static_cast<std::uint64_t>(lease.id())).Line());
    }
    return kExitGood;
  }
  if (FormatOf(arguments) == Format::kEtcdJson) {
    PrintLine(LeaseEtcdJson(*leases));
    return kExitGood;
  }
  if (PrintMessage(*leases, arguments)) return kExitGood;
  PrintLine("found " + std::to_string(leases->leases_size()) + " leases");
  for (const auto& lease : leases->leases()) PrintLine(Hex(lease.id(), 16));
  return kExitGood;
}

using Run = int (*)(const LeaseArguments& arguments, client::EtcdClient& client);

CLI::App* AddOne(CLI::App& lease, Action* action, const std::string& name, const char* help, Run run,
                 const std::shared_ptr<LeaseArguments>& arguments) {
  CLI::App* command = lease.add_subcommand(name, help);
  // Of this command alone: what a variable says for another must not replace what a flag says here.
  const auto connection = std::make_shared<ConnectionArguments>();
  AddConnectionOptions(*command, connection.get());
  AddOutputOptions(*command, connection.get());
  if (name == "revoke") AddFenceOptions(*command, &connection->fence);
  command->callback([arguments, connection, action, run, name] {
    static_cast<ConnectionArguments&>(*arguments) = *connection;
    *action = [arguments, run, name] {
      const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(*arguments);
      if (!client.ok()) return FailToRun("lease " + name, client.status().message());
      return run(*arguments, **client);
    };
  });
  return command;
}

}  // namespace

void AddLease(CLI::App& app, Action* action) {
  CLI::App* lease = app.add_subcommand("lease", "Manage leases, which delete their keys unless they are renewed.");
  lease->require_subcommand(1);
  const auto arguments = std::make_shared<LeaseArguments>();
  const auto with_id = [&](CLI::App* command) {
    command->add_option("LEASE", arguments->id, "lease ID, in hexadecimal")->required();
    return command;
  };
  CLI::App* grant = AddOne(*lease, action, "grant", "Create a lease.", Grant, arguments);
  grant->add_option("TTL", arguments->ttl_seconds, "seconds until the lease expires unless it is renewed")
      ->required()
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{9'000'000'000}));
  grant->add_option("--id", arguments->id, "lease ID, in hexadecimal (default: chosen by the server)");
  grant->footer(
      "Example:\n"
      "  quorate lease grant 60        then: quorate kv put --lease ID service/a 10.0.0.1");
  with_id(AddOne(*lease, action, "revoke", "Revoke a lease and delete its keys.", Revoke, arguments));
  with_id(AddOne(*lease, action, "timetolive", "Show how long a lease has left.", TimeToLive, arguments))
      ->add_flag("--keys", arguments->keys, "also list the keys attached to the lease");
  with_id(AddOne(*lease, action, "keep-alive", "Renew a lease until Ctrl-C.", KeepAlive, arguments))
      ->add_flag("--once", arguments->once, "renew once and exit");
  AddOne(*lease, action, "list", "Show all leases.", List, arguments);
}

}  // namespace quorate::cli
