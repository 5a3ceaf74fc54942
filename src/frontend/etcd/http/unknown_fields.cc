#include "frontend/etcd/http/unknown_fields.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <utility>

#include "base/hex.h"
#include "base/json_string.h"
#include "base/quantities.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::size_t kReportedNamesMax = 16;
constexpr std::size_t kFieldNameBytesMax = 64;

// A name belongs here only if a request that has it gives a wrong result today. A harmless name would break the
// clients that send it. tools/api-reference copies this table into docs/reference/api.md.
constexpr LikelyMistake kLikelyMistakes[] = {
    {"quorate.v1.AcquireRequest", "mode", "shared,read,read_only,semaphore,lock_mode,type,kind"},
    {"quorate.v1.AcquireRequest", "places", "permits,capacity,slots"},
    {"quorate.v1.AcquireRequest", "session", "session_id,lease,lease_id"},
    {"quorate.v1.AcquireRequest", "call", "call_id,sequence"},
    {"quorate.v1.AcquireRequest", "no_wait", "try,try_lock,nonblock,non_blocking"},
    {"quorate.v1.AcquireRequest", "wait_ms", "wait,wait_seconds,timeout,timeout_ms"},
    {"quorate.v1.TicketRequest", "ticket", "ticket_id"},
    {"quorate.v1.CheckRequest", "token", "fence,fencing_token"},
    {"quorate.v1.BreakRequest", "ticket", "ticket_id,tickets,holder,token,session,owner"},
    {"quorate.v1.ListLocksRequest", "name", "lock,names"},
    {"quorate.v1.ListLocksRequest", "prefix", ""},
    {"quorate.v1.RunRequest", "id", "transaction_id,txn_id,request_id"},
    {"quorate.v1.RunRequest", "parts",
     "compare,compares,condition,conditions,if,unchanged,success,failure,space,spaces,space_name,namespace,fence"},
    {"quorate.v1.Part", "compare", "compares,comparison,comparisons,cmp,condition,conditions,if,when"},
    {"quorate.v1.Part", "success", "then,on_success,ops,operations,requests"},
    {"quorate.v1.Part", "failure", "else,on_failure,failures"},
    {"quorate.v1.Part", "space", "spaces,space_name,name,quorate-space,keyspace,namespace"},
    {"quorate.v1.Part", "fence", "fences,fencing_token"},
    {"quorate.v1.Part", "unchanged", "read_set"},
    {"quorate.v1.Part", "space_id", ""},
    {"quorate.v1.Part.Unchanged", "range_end", "end,prefix"},
    {"quorate.v1.BeginRequest", "id", "transaction_id,txn_id,request_id"},
    {"quorate.v1.BeginRequest", "databases", "database,participants"},
    {"quorate.v1.BeginRequest", "limit_ms", "limit,timeout,timeout_ms"},
    {"quorate.v1.DecideRequest", "compare", "compares,comparison,comparisons,cmp,condition,conditions,if,when"},
    {"quorate.v1.DecideRequest", "success", "then,on_success,ops,operations,requests"},
    {"quorate.v1.PrepareRequest", "parts",
     "compare,compares,condition,conditions,if,unchanged,success,space,spaces,fence"},
    {"quorate.v1.SpaceRequest", "protocol", "consensus"},
    {"quorate.v1.SpaceRequest", "copies", "replicas,replica_count,replication_factor"},
    {"quorate.v1.SpaceRequest", "nodes", "node,on,members"},
    {"quorate.v1.SpaceRequest", "across_zones", "distinct_zones"},
    {"quorate.v1.SpaceRequest", "quota_bytes", "quota,quota_backend_bytes"},
    {"quorate.v1.SpaceRequest", "listen", "listen_etcd,port"},
    {"quorate.v1.SpaceMove", "leader", "leadership"},
    {"quorate.v1.FleetPolicyRequest", "replace_after_ms", "replace_after"},
    {"quorate.v1.FleetPolicyRequest", "drain", "draining"},
    {"quorate.v1.PinRequest", "name", "space,spaces"},
    {"quorate.v1.RateLimit", "caller", "user,client"},
    {"quorate.v1.RateLimit", "address", "host,ip"},
    {"quorate.v1.RateLimit", "requests_per_second", "requests,rate"},
    {"quorate.v1.RateLimit", "bytes_per_second", "bytes"},
    {"quorate.v1.RateLimit", "report_only", "dry_run"},
    // These messages of etcd are checked only where they are nested in Quorate's.
    {"etcdserverpb.Compare", "result", "op,operator"},
    {"etcdserverpb.Compare", "target", ""},
    {"etcdserverpb.Compare", "version", "ver"},
    {"etcdserverpb.Compare", "value", "val"},
    {"etcdserverpb.Compare", "lease", "lease_id"},
    {"etcdserverpb.Compare", "create_revision", "create_rev"},
    {"etcdserverpb.Compare", "mod_revision", "mod_rev,revision"},
    {"etcdserverpb.Compare", "range_end", "end,prefix"},
    {"etcdserverpb.PutRequest", "value", "val,data"},
    {"etcdserverpb.PutRequest", "lease", "lease_id,ttl"},
    {"etcdserverpb.PutRequest", "ignore_value", ""},
    {"etcdserverpb.PutRequest", "ignore_lease", ""},
    {"etcdserverpb.RangeRequest", "range_end", "end,prefix"},
    {"etcdserverpb.RangeRequest", "revision", "rev"},
    {"etcdserverpb.DeleteRangeRequest", "range_end", "end,prefix"},
    {"etcdserverpb.TxnRequest", "compare", "compares,comparison,comparisons,cmp,condition,conditions,if,when"},
    {"etcdserverpb.TxnRequest", "success", "then,on_success,ops,operations,requests"},
    {"etcdserverpb.TxnRequest", "failure", "else,on_failure,failures"},
};

// These requests act on the space that the header quorate-space selects. A space in their body would be ignored.
constexpr std::string_view kRequestsWithoutSpace[] = {"quorate.v1.AcquireRequest",
                                                      "quorate.v1.TicketRequest",
                                                      "quorate.v1.CheckRequest",
                                                      "quorate.v1.GuardRequest",
                                                      "quorate.v1.BreakRequest",
                                                      "quorate.v1.ListLocksRequest",
                                                      "quorate.v1.BeginRequest",
                                                      "quorate.v1.DecideRequest",
                                                      "quorate.v1.AbortRequest",
                                                      "quorate.v1.GetRequest",
                                                      "quorate.v1.ListRequest",
                                                      "quorate.v1.ResolveRequest",
                                                      "quorate.v1.CountRequest",
                                                      "quorate.v1.IncrementRequest",
                                                      "quorate.v1.FollowPartitionsRequest",
                                                      "quorate.v1.ReleasePartitionsRequest"};
constexpr std::string_view kNamesForSpace[] = {"space", "spacename", "quoratespace", "namespace"};  // Normalized.

std::string NormalizeFieldName(std::string_view name) {
  std::string normalized;
  for (const unsigned char c : name) {
    if (c != '_' && c != '-') normalized += static_cast<char>(std::tolower(c));
  }
  return normalized;
}

const LikelyMistake* FindLikelyMistake(std::string_view message, std::string_view name) {
  using Index = std::map<std::pair<std::string_view, std::string>, const LikelyMistake*>;
  // The index is never destroyed, because worker threads may still use it while the process exits.
  static const Index& index = *[] {
    auto* entries = new Index();
    for (const LikelyMistake& mistake : kLikelyMistakes) {
      (*entries)[{mistake.message, NormalizeFieldName(mistake.field)}] = &mistake;
      for (const std::string_view wrong : SplitList(mistake.wrong_names))
        (*entries)[{mistake.message, NormalizeFieldName(wrong)}] = &mistake;
    }
    return entries;
  }();
  const auto found = index.find({message, NormalizeFieldName(name)});
  return found == index.end() ? nullptr : found->second;
}

}  // namespace

std::span<const LikelyMistake> LikelyMistakes() {
  return kLikelyMistakes;
}

Status UnknownFields::Add(std::string_view message, std::string_view name, bool value_is_empty) {
  name = name.substr(0, kFieldNameBytesMax);
  const auto refuse = [&](const std::string& right_way) {
    return Status::InvalidArgument("quorate: " + std::string(message) + " has no field " + JsonString(name) + ": use " +
                                   right_way + " (docs/reference/api.md)");
  };
  if (!value_is_empty) {
    if (const LikelyMistake* mistake = FindLikelyMistake(message, name)) return refuse(JsonString(mistake->field));
    if (std::ranges::count(kRequestsWithoutSpace, message) > 0 &&
        std::ranges::count(kNamesForSpace, NormalizeFieldName(name)) > 0)
      return refuse("the header quorate-space");
  }
  if (names_.size() < kReportedNamesMax && std::ranges::find(names_, name) == names_.end()) names_.emplace_back(name);
  return Status::Ok();
}

std::string UnknownFields::HeaderValue() const {
  std::string value;
  for (const std::string& name : names_) {
    if (!value.empty()) value += ", ";
    for (const unsigned char c : name) {
      if (std::isalnum(c) != 0 || c == '_' || c == '-') {
        value += static_cast<char>(c);
      } else {
        AppendPercentEncoded(c, &value);
      }
    }
  }
  return value;
}

}  // namespace quorate::frontend::etcd
