#include "cli/etcd_compat/etcdctl/kv.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include "base/prefix.h"
#include "cli/data/kv_print.h"
#include "cli/etcd_compat/etcdctl/show.h"
#include "toolkit/fields.h"
#include "toolkit/go_text.h"
#include "toolkit/input.h"

namespace quorate::cli::etcdctl {
namespace {

using etcdserverpb::RangeRequest;

const std::string kOpenEnd(1, '\0');  // Also the smallest key.

struct KeyInterval {
  std::string key;
  std::string end;
};

Result<KeyInterval> ParseKeyInterval(const std::string& command, const Flags& flags,
                                     const std::vector<std::string>& arguments) {
  const bool prefix = flags.GetBool("prefix");
  const bool from_key = flags.GetBool("from-key");
  if (arguments.empty() || (command == "del" && arguments.size() > 2)) {
    return Status::InvalidArgument(command +
                                   " command needs one argument as key and an optional argument as range_end");
  }
  if (prefix && from_key) {
    return Status::InvalidArgument("`--prefix` and `--from-key` cannot be set at the same time, choose one");
  }
  if (arguments.size() > 1 && (prefix || from_key)) {
    return Status::InvalidArgument(
        "too many arguments, only accept one argument when `--prefix` or `--from-key` is set");
  }
  KeyInterval keys{arguments[0], arguments.size() > 1 ? arguments[1] : ""};
  if (prefix) keys.end = PrefixEnd(keys.key);
  if (from_key) keys.end = kOpenEnd;
  if ((prefix || from_key) && keys.key.empty()) keys.key = kOpenEnd;
  return keys;
}

std::string ToUpper(std::string text) {
  for (char& c : text) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return text;
}

// Looks up `given` in `choices`, ignoring case. The entry for the empty string is the default.
template <class Value, std::size_t kCount>
Result<Value> ParseSortChoice(const char* choice_name, const std::string& given,
                              const std::array<std::pair<const char*, Value>, kCount>& choices) {
  for (const auto& [word, value] : choices) {
    if (ToUpper(given) == word) return value;
  }
  return Status(StatusCode::kUnimplemented, std::string("bad sort ") + choice_name + " " + given);
}

Status AddSorting(const Flags& flags, RangeRequest* request) {
  static constexpr std::array<std::pair<const char*, RangeRequest::SortOrder>, 3> kOrders{
      {{"", RangeRequest::NONE}, {"ASCEND", RangeRequest::ASCEND}, {"DESCEND", RangeRequest::DESCEND}}};
  static constexpr std::array<std::pair<const char*, RangeRequest::SortTarget>, 6> kTargets{
      {{"", RangeRequest::KEY},
       {"CREATE", RangeRequest::CREATE},
       {"KEY", RangeRequest::KEY},
       {"MODIFY", RangeRequest::MOD},
       {"VALUE", RangeRequest::VALUE},
       {"VERSION", RangeRequest::VERSION}}};
  const auto order = ParseSortChoice("order", flags.GetString("order"), kOrders);
  if (!order.ok()) return order.status();
  const auto target = ParseSortChoice("target", flags.GetString("sort-by"), kTargets);
  if (!target.ok()) return target.status();
  request->set_sort_order(*order);
  request->set_sort_target(*target);
  return Status::Ok();
}

Status CheckRevisionFilter(const std::string& name, std::int64_t min, std::int64_t max) {
  if (max == 0 || min <= max) return Status::Ok();
  return {StatusCode::kUnimplemented,
          "getMin" + name + "(=" + std::to_string(min) + ") > getMax" + name + "(=" + std::to_string(max) + ")"};
}

Status AddRevisionFilters(const Flags& flags, RangeRequest* request) {
  const auto revision = [&flags](std::string_view name) { return std::max<std::int64_t>(flags.GetInt(name), 0); };
  request->set_min_create_revision(revision("min-create-rev"));
  request->set_max_create_revision(revision("max-create-rev"));
  request->set_min_mod_revision(revision("min-mod-rev"));
  request->set_max_mod_revision(revision("max-mod-rev"));
  RETURN_IF_ERROR(CheckRevisionFilter("CreateRev", request->min_create_revision(), request->max_create_revision()));
  return CheckRevisionFilter("ModRev", request->min_mod_revision(), request->max_mod_revision());
}

PrintStyle MakePrintStyle(const Invocation& call, bool values_only = false) {
  return {.values_only = values_only, .hex = call.connection.hex};
}

constexpr const char* kPutUsageError = "put command needs 1 argument and input from stdin or 2 arguments";

}  // namespace

std::vector<Flag> GetFlags() {
  return {kConsistencyFlag,
          {"count-only", FlagType::kSwitch, "false", "print only the number of keys; requires --write-out=fields"},
          {"from-key", FlagType::kSwitch, "false", "select the key and all later keys, in byte order"},
          {"keys-only", FlagType::kSwitch, "false", "print only the keys"},
          {"limit", FlagType::kInt, "0", "return at most this many keys; 0 = no limit"},
          {"max-create-rev", FlagType::kInt, "0", "skip keys that were created after this revision"},
          {"max-mod-rev", FlagType::kInt, "0", "skip keys that were last changed after this revision"},
          {"min-create-rev", FlagType::kInt, "0", "skip keys that were created before this revision"},
          {"min-mod-rev", FlagType::kInt, "0", "skip keys that were last changed before this revision"},
          {"order", FlagType::kText, "", "set the sort order: ASCEND (default) or DESCEND"},
          {"prefix", FlagType::kSwitch, "false", "select all keys that have this prefix"},
          {"print-value-only", FlagType::kSwitch, "false", "print only the values; requires --write-out=simple"},
          {"rev", FlagType::kInt, "0", "read at this revision; 0 = latest"},
          {"sort-by", FlagType::kText, "", "sort by CREATE, KEY, MODIFY, VALUE or VERSION"}};
}

std::vector<Flag> PutFlags() {
  return {{"ignore-lease", FlagType::kSwitch, "false", "keep the current lease"},
          {"ignore-value", FlagType::kSwitch, "false", "keep the current value"},
          {"lease", FlagType::kText, "0", "attach the key to the lease with this ID, in hexadecimal"},
          {"prev-kv", FlagType::kSwitch, "false", "show the previous key and value"}};
}

std::vector<Flag> DelFlags() {
  return {{"from-key", FlagType::kSwitch, "false", "select the key and all later keys, in byte order"},
          {"prefix", FlagType::kSwitch, "false", "select all keys that have this prefix"},
          {"prev-kv", FlagType::kSwitch, "false", "show the deleted keys and values"},
          {"range", FlagType::kSwitch, "false",
           "accepted, but not needed: a second argument is always the end of a range"}};
}

Result<bool> IsSerializable(const Flags& flags) {
  const std::string& consistency = flags.GetString(kConsistencyFlag.name);
  if (consistency == "l" || consistency == "s") return consistency == "s";
  return Status(StatusCode::kUnimplemented, "unknown consistency flag " + GoQuoted(consistency));
}

int FailInvalidRequest(const Status& status) {
  return ReportError(status.code() == StatusCode::kUnimplemented ? kExitBadFeature : kExitBadArguments,
                     status.message());
}

Result<RangeRequest> BuildRangeRequest(const Flags& flags, const std::vector<std::string>& arguments) {
  ASSIGN_OR_RETURN(const KeyInterval keys, ParseKeyInterval("get", flags, arguments));
  if (flags.GetBool("keys-only") && flags.GetBool("count-only")) {
    return Status::InvalidArgument("`--keys-only` and `--count-only` cannot be set at the same time, choose one");
  }
  ASSIGN_OR_RETURN(const bool serializable, IsSerializable(flags));
  RangeRequest request;
  RETURN_IF_ERROR(AddSorting(flags, &request));
  RETURN_IF_ERROR(AddRevisionFilters(flags, &request));
  request.set_key(keys.key);
  request.set_range_end(keys.end);
  request.set_serializable(serializable);
  request.set_limit(flags.GetInt("limit"));
  request.set_revision(std::max<std::int64_t>(flags.GetInt("rev"), 0));
  request.set_keys_only(flags.GetBool("keys-only"));
  request.set_count_only(flags.GetBool("count-only"));
  return request;
}

Result<etcdserverpb::DeleteRangeRequest> BuildDeleteRequest(const Flags& flags,
                                                            const std::vector<std::string>& arguments) {
  ASSIGN_OR_RETURN(const KeyInterval keys, ParseKeyInterval("del", flags, arguments));
  etcdserverpb::DeleteRangeRequest request;
  request.set_key(keys.key);
  request.set_range_end(keys.end);
  request.set_prev_kv(flags.GetBool("prev-kv"));
  return request;
}

Result<etcdserverpb::PutRequest> BuildPutRequest(const Flags& flags, const std::vector<std::string>& arguments,
                                                 const std::string& value) {
  if (arguments.empty()) return Status::InvalidArgument(kPutUsageError);
  etcdserverpb::PutRequest request;
  request.set_key(arguments[0]);
  request.set_ignore_value(flags.GetBool("ignore-value"));
  request.set_ignore_lease(flags.GetBool("ignore-lease"));
  request.set_prev_kv(flags.GetBool("prev-kv"));
  if (request.ignore_value() && arguments.size() > 1) {
    return Status::InvalidArgument("put command needs only 1 argument when 'ignore-value' is set");
  }
  if (!request.ignore_value()) {
    if (arguments.size() < 2 && value.empty()) return Status::InvalidArgument(kPutUsageError);
    request.set_value(arguments.size() > 1 ? arguments[1] : value);
  }
  const Result<std::int64_t> lease = ParseInt(flags.GetString("lease"), 16);
  if (!lease.ok()) {
    return Status::InvalidArgument("bad lease ID (" + lease.status().message() + "), expecting ID in Hex");
  }
  request.set_lease(*lease);
  return request;
}

int GetKeys(Invocation& call) {
  const Result<RangeRequest> request = BuildRangeRequest(call.flags, call.arguments);
  if (!request.ok()) return FailInvalidRequest(request.status());
  return WithClient(call, [&](client::EtcdClient& client) {
    const Result<etcdserverpb::RangeResponse> found = client.Range(*request);
    if (!found.ok()) return ReportRpcError(found.status());
    if (request->count_only() && call.connection.write_out != "fields") {
      return ReportError(kExitBadArguments, "--count-only is only for `--write-out=fields`");
    }
    const bool values_only = call.flags.GetBool("print-value-only");
    if (values_only && call.connection.write_out != "simple") {
      return ReportError(kExitBadArguments, "print-value-only is only for `--write-out=simple`");
    }
    return PrintResponse(call, found,
                         [&](const auto& response) { Print(response, MakePrintStyle(call, values_only)); });
  });
}

int PutKey(Invocation& call) {
  std::string value;
  if (call.arguments.size() == 1 && !call.flags.GetBool("ignore-value")) {
    Result<std::string> input = ReadAllStdin();
    if (!input.ok()) return ReportError(kExitBadArguments, input.status().message());
    value = *std::move(input);
  }
  const Result<etcdserverpb::PutRequest> request = BuildPutRequest(call.flags, call.arguments, value);
  if (!request.ok()) return FailInvalidRequest(request.status());
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintResponse(call, client.Put(*request),
                         [&](const auto& response) { Print(response, MakePrintStyle(call)); });
  });
}

int DeleteKeys(Invocation& call) {
  const Result<etcdserverpb::DeleteRangeRequest> request = BuildDeleteRequest(call.flags, call.arguments);
  if (!request.ok()) return FailInvalidRequest(request.status());
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintResponse(call, client.DeleteRange(*request),
                         [&](const auto& response) { Print(response, MakePrintStyle(call)); });
  });
}

int CompactKeys(Invocation& call) {
  if (call.arguments.size() != 1) return ReportError(kExitBadArguments, "compaction command needs 1 argument");
  const Result<std::int64_t> revision = ParseInt(call.arguments[0], 10);
  if (!revision.ok()) return ReportError(kExitError, revision.status().message());
  return WithClient(call, [&](client::EtcdClient& client) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(*revision);
    request.set_physical(call.flags.GetBool("physical"));
    const Status compacted = client.Compact(request).status();
    if (!compacted.ok()) return ReportRpcError(compacted);
    PrintLine("compacted revision " + std::to_string(*revision));
    return 0;
  });
}

}  // namespace quorate::cli::etcdctl
