// Implements get, put, del, increment, txn and compaction.
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/quantities.h"
#include "cli/data/kv_print.h"
#include "cli/etcd_commands/key_requests.h"
#include "cli/etcd_commands/range_pages.h"
#include "cli/etcd_commands/report.h"
#include "cli/etcd_commands/txn_text.h"
#include "client/paths.h"
#include "quorate/keys.pb.h"
#include "toolkit/go_text.h"
#include "toolkit/input.h"

namespace quorate::cli::etcdctl {
namespace {

template <class Response>
int PrintKeyResponse(const Invocation& call, const Result<Response>& response) {
  const PrintStyle style{.json = call.connection.json, .hex = call.connection.hex};
  return PrintResponse(call, response, [&](const Response& message) { Print(message, style); });
}

int ReadAndPrintRange(const Invocation& call, const etcdserverpb::RangeRequest& request, client::EtcdClient& client) {
  const PrintStyle style{.json = call.connection.json,
                         .keys_only = request.keys_only() && !call.as_etcdctl,  // etcdctl prints the empty values.
                         .count_only = request.count_only(),
                         .values_only = call.flags.GetBool("print-value-only"),
                         .hex = call.connection.hex};
  // Scripts for etcdctl may rely on getting all of the range or nothing.
  if (!call.as_etcdctl && CanReadInPages(request)) {
    const auto read = [&client](const etcdserverpb::RangeRequest& page) { return client.Range(page); };
    const Status status = PrintInPages(read, request, call.connection, style);
    return status.ok() ? 0 : FailRequest(call, status);
  }

  const Result<etcdserverpb::RangeResponse> found = client.Range(request);
  if (found.ok() && call.as_etcdctl) {
    const std::string& format = call.connection.write_out;
    if (style.count_only && format != "fields") return FailUsage(call, "--count-only is only for `--write-out=fields`");
    if (style.values_only && format != "simple") {
      return FailUsage(call, "print-value-only is only for `--write-out=simple`");
    }
  }
  return PrintResponse(call, found, [&](const auto& response) { Print(response, style); });
}

int GetKeys(Invocation& call) {
  Result<etcdserverpb::RangeRequest> request = BuildRangeRequest(call);
  if (!request.ok()) return FailUsage(call, request.status());
  if (call.flags.IsSet("max-staleness")) {
    if (call.flags.IsSet("consistency")) return FailUsage(call, "--max-staleness and --consistency exclude each other");
    call.connection.max_staleness_seconds = call.flags.GetSeconds("max-staleness");
    request->set_serializable(true);
  }
  return WithClient(call, [&](client::EtcdClient& client) { return ReadAndPrintRange(call, *request, client); });
}

int PutKey(Invocation& call) {
  const Flags& flags = call.flags;
  const auto ttl_seconds = static_cast<std::int64_t>(std::ceil(flags.GetSeconds("ttl")));
  if (flags.IsSet("ttl") && ttl_seconds == 0) return FailUsage(call, "--ttl must be positive");
  if (flags.IsSet("ttl") && (flags.IsSet("lease") || flags.GetBool("ignore-lease"))) {
    return FailUsage(call, "--ttl creates a lease, so it excludes --lease and --ignore-lease");
  }

  if (call.arguments.size() == 1 && !flags.GetBool("ignore-value")) {
    Result<std::string> value = ReadAllStdin();
    if (!value.ok()) return FailUsage(call, value.status());
    // For etcdctl, an empty input is a missing value.
    if (!value->empty() || !call.as_etcdctl) call.arguments.push_back(*std::move(value));
  }
  Result<etcdserverpb::PutRequest> request = BuildPutRequest(call);
  if (!request.ok()) return FailUsage(call, request.status());

  return WithClient(call, [&](client::EtcdClient& client) {
    if (ttl_seconds > 0) {
      etcdserverpb::LeaseGrantRequest grant;
      grant.set_ttl(ttl_seconds);
      const Result<etcdserverpb::LeaseGrantResponse> lease = client.LeaseGrant(grant);
      if (!lease.ok()) return FailRequest(call, lease.status());
      request->set_lease(lease->id());
    }
    const Result<etcdserverpb::PutResponse> written = client.Put(*request);

    // A script that repeats a refused put would otherwise pile up leases for a whole TTL.
    const bool was_refused = !written.ok() && !client.effect_unknown() && !IsAway(written.status());
    if (ttl_seconds > 0 && was_refused) {
      etcdserverpb::LeaseRevokeRequest revoke;
      revoke.set_id(request->lease());
      static_cast<void>(client.LeaseRevoke(revoke));
    }
    return PrintKeyResponse(call, written);
  });
}

int DeleteKeys(Invocation& call) {
  const Result<etcdserverpb::DeleteRangeRequest> request = BuildDeleteRequest(call);
  if (!request.ok()) return FailUsage(call, request.status());
  return WithClient(call,
                    [&](client::EtcdClient& client) { return PrintKeyResponse(call, client.DeleteRange(*request)); });
}

int IncrementKey(Invocation& call) {
  const std::optional<std::int64_t> by = ParseInteger<std::int64_t>(call.flags.GetString("by"));
  if (!by) return FailUsage(call, "--by must be a decimal 64-bit integer");
  if (call.arguments[0].empty()) return FailUsage(call, "KEY is empty");

  v1::IncrementRequest request;
  request.set_key(call.arguments[0]);
  request.set_by(*by);
  return WithClient(call, [&](client::EtcdClient& client) {
    v1::IncrementResponse response;
    const Status status =
        client.Invoke(client::path::kIncrement, request, &response, client::EtcdClient::Effect::kWrite);
    if (!status.ok()) return FailRequest(call, status);

    JsonObject json;
    json.Add("revision", std::int64_t{response.header().revision()}).Add("value", std::int64_t{response.value()});
    if (!PrintMessage(response, call.connection)) PrintResult(call, json, std::to_string(response.value()));
    return 0;
  });
}

int RunTxn(Invocation& call) {
  return WithClient(call, [&](client::EtcdClient& client) {
    const Result<etcdserverpb::TxnRequest> txn = ReadTxn(
        {.read_line = ReadStdinLine, .as_etcdctl = call.as_etcdctl, .interactive = call.flags.GetBool("interactive")});
    return txn.ok() ? PrintKeyResponse(call, client.Txn(*txn)) : FailUsage(call, txn.status());
  });
}

int CompactKeys(Invocation& call) {
  const Result<std::int64_t> revision = ParseInt(call.arguments[0], 10);
  if (!revision.ok()) return FailUsage(call, revision.status().message(), kExitError);

  return WithClient(call, [&](client::EtcdClient& client) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(*revision);
    request.set_physical(call.flags.GetBool("physical"));
    const Status compacted = client.Compact(request).status();
    if (!compacted.ok()) return FailRequest(call, compacted);
    PrintResult(call, JsonObject().Add("compacted", *revision), "compacted revision " + std::to_string(*revision));
    return 0;
  });
}

}  // namespace

std::vector<SharedCommand> KeyCommands() {
  // The lines of a transaction cannot have the two additional flags.
  std::vector<Flag> get_flags = GetFlags();
  get_flags.push_back(
      {"max-staleness", FlagType::kTime, "0s", "accept the member's local state if it is no older than this, like 2s"});
  std::vector<Flag> put_flags = PutFlags();
  put_flags.push_back({"ttl", FlagType::kTime, "0s", "delete the key after this time, rounded up to whole seconds"});
  const std::vector<Flag> txn_flags = {{"interactive", FlagType::kSwitch, "false", "prompt for each part", 'i'}};
  const std::vector<Flag> compaction_flags = {
      {"physical", FlagType::kSwitch, "false", "wait until the quota no longer counts the history"}};

  return {{"get", "KEY [RANGE_END]", "[options] <key> [range_end]", "Show a key, or all keys of a range", GetKeys, "",
           get_flags},
          {"put", "KEY [VALUE]", "[options] <key> <value> (<value> can also be given from stdin)", "Write a key",
           PutKey, "", put_flags},
          {"del", "KEY [RANGE_END]", "[options] <key> [range_end]", "Delete a key, or all keys of a range", DeleteKeys,
           "", DelFlags()},
          {"txn", "", "[options]", "Run an atomic transaction read from standard input", RunTxn,
           "txn command does not accept argument", txn_flags},
          {"compaction", "REVISION", "[options] <revision>", "Discard the key history before a revision", CompactKeys,
           "compaction command needs 1 argument", compaction_flags}};
}

SharedCommand IncrementCommand() {
  // As text, because a flag for numbers would refuse -1, and read 010 as octal.
  const std::vector<Flag> flags = {{"by", FlagType::kText, "1", "amount to add, which may be negative (default: 1)"}};
  return {"increment", "KEY", "", "Add to the integer in a key atomically", IncrementKey, "", flags};
}

}  // namespace quorate::cli::etcdctl
