#include "cli/etcd_commands/key_requests.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include "absl/strings/ascii.h"
#include "base/prefix.h"
#include "toolkit/fields.h"
#include "toolkit/go_text.h"

namespace quorate::cli::etcdctl {
namespace {

using etcdserverpb::RangeRequest;

// Looks up `given` in `choices`, ignoring case. The entry for the empty string is the default.
template <class Value, std::size_t kCount>
Result<Value> ParseSortChoice(const char* choice_name, const std::string& given,
                              const std::array<std::pair<const char*, Value>, kCount>& choices) {
  for (const auto& [word, value] : choices) {
    if (absl::AsciiStrToUpper(given) == word) return value;
  }
  return Status(StatusCode::kUnimplemented, std::string("bad sort ") + choice_name + " " + given);
}

Status AddSorting(const Invocation& call, RangeRequest* request) {
  static constexpr std::array<std::pair<const char*, RangeRequest::SortOrder>, 3> kOrders{
      {{"", RangeRequest::NONE}, {"ASCEND", RangeRequest::ASCEND}, {"DESCEND", RangeRequest::DESCEND}}};
  static constexpr std::array<std::pair<const char*, RangeRequest::SortTarget>, 6> kTargets{
      {{"", RangeRequest::KEY},
       {"CREATE", RangeRequest::CREATE},
       {"KEY", RangeRequest::KEY},
       {"MODIFY", RangeRequest::MOD},
       {"VALUE", RangeRequest::VALUE},
       {"VERSION", RangeRequest::VERSION}}};
  ASSIGN_OR_RETURN(const auto order, ParseSortChoice("order", call.flags.GetString("order"), kOrders));
  ASSIGN_OR_RETURN(const auto target, ParseSortChoice("target", call.flags.GetString("sort-by"), kTargets));

  // Without an order, the server applies the limit before it sorts. Only etcdctl keeps that surprise.
  const bool implies_order = order == RangeRequest::NONE && target != RangeRequest::KEY && !call.as_etcdctl;
  request->set_sort_order(implies_order ? RangeRequest::ASCEND : order);
  request->set_sort_target(target);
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

}  // namespace

std::vector<Flag> GetFlags() {
  return {kPrefixFlag,
          kFromKeyFlag,
          {"limit", FlagType::kInt, "0", "return at most this many keys; 0 = no limit"},
          {"rev", FlagType::kInt, "0", "read at this revision; 0 = latest"},
          {"min-create-rev", FlagType::kInt, "0", "skip keys that were created before this revision"},
          {"max-create-rev", FlagType::kInt, "0", "skip keys that were created after this revision"},
          {"min-mod-rev", FlagType::kInt, "0", "skip keys that were last changed before this revision"},
          {"max-mod-rev", FlagType::kInt, "0", "skip keys that were last changed after this revision"},
          {"keys-only", FlagType::kSwitch, "false", "print only the keys"},
          {"print-value-only", FlagType::kSwitch, "false", "print only the values"},
          {"count-only", FlagType::kSwitch, "false", "print only the number of keys"},
          {"order", FlagType::kText, "", "set the sort order: ASCEND (default) or DESCEND"},
          {"sort-by", FlagType::kText, "", "sort by CREATE, KEY, MODIFY, VALUE or VERSION"},
          {"serializable", FlagType::kSwitch, "false", "read the member's local state, which may be stale"},
          kConsistencyFlag};
}

std::vector<Flag> PutFlags() {
  return {{"lease", FlagType::kText, "0", "attach the key to the lease with this ID, in hexadecimal"},
          {"prev-kv", FlagType::kSwitch, "false", "show the previous key and value"},
          {"ignore-value", FlagType::kSwitch, "false", "keep the current value"},
          {"ignore-lease", FlagType::kSwitch, "false", "keep the current lease"}};
}

std::vector<Flag> DelFlags() {
  return {kPrefixFlag,
          kFromKeyFlag,
          {"prev-kv", FlagType::kSwitch, "false", "show the deleted keys and values"},
          kAllowEmptyFlag,
          {"range", FlagType::kSwitch, "false", "accepted, but not needed: a second argument always ends a range"}};
}

KeyInterval SelectKeys(const Flags& flags, KeyInterval keys) {
  const bool prefix = flags.GetBool("prefix");
  if (!prefix && !flags.GetBool("from-key")) return keys;

  keys.end = prefix ? PrefixEnd(keys.key) : std::string(kOpenEnd);
  if (keys.key.empty()) keys.key = kOpenEnd;
  return keys;
}

Result<KeyInterval> ParseKeyInterval(const Invocation& call, std::string_view command) {
  const std::vector<std::string>& arguments = call.arguments;
  const bool prefix = call.flags.GetBool("prefix");
  const bool from_key = call.flags.GetBool("from-key");
  if (arguments.empty() || (command == "del" && arguments.size() > 2)) {
    return Status::InvalidArgument(std::string(command) +
                                   " command needs one argument as key and an optional argument as range_end");
  }
  if (prefix && from_key) {
    return Status::InvalidArgument("`--prefix` and `--from-key` cannot be set at the same time, choose one");
  }
  const bool has_end = arguments.size() > 1 && (call.as_etcdctl || !arguments[1].empty());
  if (has_end && (prefix || from_key)) {
    return Status::InvalidArgument(
        "too many arguments, only accept one argument when `--prefix` or `--from-key` is set");
  }

  KeyInterval keys = SelectKeys(call.flags, {arguments[0], arguments.size() > 1 ? arguments[1] : ""});
  if (keys.key.empty() && !call.as_etcdctl) {
    return Status::InvalidArgument("KEY is empty; with --prefix it means every key");
  }
  return keys;
}

Result<bool> IsSerializable(const Flags& flags) {
  const std::string& consistency = flags.GetString(kConsistencyFlag.name);
  if (consistency == "l" || consistency == "s") return consistency == "s";
  return Status(StatusCode::kUnimplemented, "unknown consistency flag " + GoQuoted(consistency));
}

Result<RangeRequest> BuildRangeRequest(const Invocation& call) {
  const Flags& flags = call.flags;
  ASSIGN_OR_RETURN(const KeyInterval keys, ParseKeyInterval(call, "get"));
  if (flags.GetBool("keys-only") && flags.GetBool("count-only")) {
    return Status::InvalidArgument("`--keys-only` and `--count-only` cannot be set at the same time, choose one");
  }
  ASSIGN_OR_RETURN(const bool serializable, IsSerializable(flags));

  RangeRequest request;
  RETURN_IF_ERROR(AddSorting(call, &request));
  RETURN_IF_ERROR(AddRevisionFilters(flags, &request));
  request.set_key(keys.key);
  request.set_range_end(keys.end);
  request.set_serializable(serializable || flags.GetBool("serializable"));
  request.set_limit(flags.GetInt("limit"));
  request.set_revision(std::max<std::int64_t>(flags.GetInt("rev"), 0));
  request.set_keys_only(flags.GetBool("keys-only"));
  request.set_count_only(flags.GetBool("count-only"));
  return request;
}

Result<etcdserverpb::PutRequest> BuildPutRequest(const Invocation& call) {
  const std::vector<std::string>& arguments = call.arguments;
  const bool ignore_value = call.flags.GetBool("ignore-value");
  if (arguments.size() < (ignore_value ? 1U : 2U)) {
    return Status::InvalidArgument(call.as_etcdctl ? "put command needs 1 argument and input from stdin or 2 arguments"
                                                   : "put needs a value");
  }
  if (ignore_value && arguments.size() > 1) {
    return Status::InvalidArgument("put command needs only 1 argument when 'ignore-value' is set");
  }
  const Result<std::int64_t> lease = ParseInt(call.flags.GetString("lease"), 16);
  if (!lease.ok()) {
    return Status::InvalidArgument("bad lease ID (" + lease.status().message() + "), expecting ID in Hex");
  }

  etcdserverpb::PutRequest request;
  request.set_key(arguments[0]);
  if (!ignore_value) request.set_value(arguments[1]);
  request.set_lease(*lease);
  request.set_prev_kv(call.flags.GetBool("prev-kv"));
  request.set_ignore_value(ignore_value);
  request.set_ignore_lease(call.flags.GetBool("ignore-lease"));
  if (call.as_etcdctl) return request;  // It leaves the remaining checks to the server.

  if (request.key().empty()) return Status::InvalidArgument("KEY is empty");
  if (*lease < 0) return Status::InvalidArgument("--lease is negative");
  if (*lease != 0 && request.ignore_lease()) {
    return Status::InvalidArgument("--ignore-lease and --lease exclude each other");
  }
  return request;
}

Result<etcdserverpb::DeleteRangeRequest> BuildDeleteRequest(const Invocation& call) {
  ASSIGN_OR_RETURN(const KeyInterval keys, ParseKeyInterval(call, "del"));
  // A script's variable may be unset by mistake.
  if (call.arguments[0].empty() && !call.as_etcdctl && !call.flags.GetBool("allow-empty")) {
    return Status::InvalidArgument("KEY is empty. To delete every key, add --allow-empty");
  }

  etcdserverpb::DeleteRangeRequest request;
  request.set_key(keys.key);
  request.set_range_end(keys.end);
  request.set_prev_kv(call.flags.GetBool("prev-kv"));
  return request;
}

}  // namespace quorate::cli::etcdctl
