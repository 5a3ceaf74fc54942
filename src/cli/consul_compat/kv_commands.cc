// Implements `consul kv get`, `put` and `delete`.
#include <algorithm>

#include "base/base64.h"
#include "cli/consul_compat/api_client.h"
#include "cli/consul_compat/command.h"
#include "env/posix/file_bytes.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"
#include "toolkit/fields.h"
#include "toolkit/go_text.h"
#include "toolkit/input.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr char kMissingKey[] = "Error! Missing KEY argument";

// Holds the operands and flags that the three commands share.
struct KvInvocation {
  const GoArguments& arguments;
  std::string key;
  std::uint64_t modify_index = 0, flags = 0;

  Result<std::string> Call(const char* method, coord::consul::Pairs parameters, const std::string& body = {}) const {
    for (const auto& [flag, parameter] :
         {std::pair{"datacenter", "dc"}, {"namespace", "ns"}, {"partition", "partition"}}) {
      if (!arguments.Text(flag).empty()) parameters.push_back({parameter, arguments.Text(flag)});
    }
    if (arguments.IsOn("stale")) parameters.push_back({"stale", ""});
    std::string target = "/v1/kv/" + frontend::consul::EscapeUrl(key);
    for (const coord::consul::Pair& parameter : parameters) {
      target += &parameter == parameters.data() ? '?' : '&';
      target.append(parameter.name).append("=").append(frontend::consul::EscapeUrl(parameter.value));
    }
    return CallConsulApi(arguments, {method, target, body});
  }
};

int RunKvCommand(const GoArguments& arguments, std::size_t operands_max, int (*run)(const KvInvocation&)) {
  if (const std::size_t count = arguments.positional.size(); count > operands_max) {
    return FailConsulCommand(std::string(operands_max == 1 ? "Too many arguments (expected 1"
                                                           : "Error! Too many arguments (expected 1 or 2") +
                             ", got " + std::to_string(count) + ")");
  }
  KvInvocation invocation{arguments, arguments.positional.empty() ? "" : arguments.positional[0]};
  for (const auto& [flag, number] :
       {std::pair{"modify-index", &invocation.modify_index}, {"flags", &invocation.flags}}) {
    const Result<std::uint64_t> parsed = ParseUint(arguments.Find(flag).value_or("0"), 0);
    if (!parsed.ok())
      return FailConsulCommand("invalid value " + GoQuoted(arguments.Text(flag)) + " for flag -" + flag);
    *number = *parsed;
  }
  // Reads and deletions tolerate a leading slash.
  if (operands_max == 1 && invocation.key.starts_with('/')) invocation.key.erase(0, 1);
  return run(invocation);
}

void PrintKvEntry(const GoArguments& arguments, const coord::consul::Entry& entry) {
  const std::string value = arguments.IsOn("base64") ? Base64(entry.value) : entry.value;
  if (!arguments.IsOn("detailed")) return PrintLine(arguments.IsOn("recurse") ? entry.key + ":" + value : value);
  const coord::consul::Pairs fields{{"CreateIndex", std::to_string(entry.create_index)},
                                    {"Flags", std::to_string(entry.flags)},
                                    {"Key", entry.key},
                                    {"LockIndex", std::to_string(entry.lock_index)},
                                    {"ModifyIndex", std::to_string(entry.modify_index)},
                                    {"Session", entry.session.empty() ? "-" : entry.session},
                                    {"Value", value}};
  for (const coord::consul::Pair& field : fields)
    PrintLine(field.name + std::string(field.value.empty() ? 0 : 17 - field.name.size(), ' ') + field.value);
}

int RunKvGet(const KvInvocation& kv) {
  const bool keys = kv.arguments.IsOn("keys"), recurse = kv.arguments.IsOn("recurse");
  if (kv.key.empty() && !keys && !recurse) return FailConsulCommand(kMissingKey);
  coord::consul::Pairs parameters;
  if (keys || recurse) parameters.push_back({keys ? "keys" : "recurse", ""});
  if (keys && !recurse) parameters.push_back({"separator", kv.arguments.Find("separator").value_or("/")});
  const Result<std::string> body = kv.Call("GET", parameters);
  if (body.status().code() == StatusCode::kNotFound)
    return keys || recurse ? 0 : FailConsulCommand("Error! No key exists at: " + kv.key);
  if (!body.ok()) return FailConsulCommand("Error querying Consul agent: " + body.status().message());
  frontend::consul::Input input(*body);
  const std::vector<frontend::consul::Value> items = input.root().Items();
  for (const frontend::consul::Value& item : items) {
    if (keys) {
      PrintLine(item.Text());
      continue;
    }
    if (kv.arguments.IsOn("detailed") && &item != items.data()) PrintLine("");
    PrintKvEntry(kv.arguments, frontend::consul::ParseEntry(item));
  }
  return input.status().ok() ? 0 : FailConsulCommand(input.status("Error querying Consul agent: ").message());
}

Result<std::string> KvValueOf(const GoArguments& arguments) {
  const std::string operand = arguments.positional.size() > 1 ? arguments.positional[1] : "";
  Result<std::string> value = operand == "-" ? ReadAllStdin() : operand;
  if (operand.starts_with('@')) value = env::ReadFileBytes(operand.substr(1));
  if (!value.ok()) return Status::InvalidArgument("Failed to read " + operand + ": " + value.status().message());
  if (!arguments.IsOn("base64")) return value;
  std::string bytes, error;
  if (DecodeBase64(*value, &bytes, &error)) return bytes;
  return Status::InvalidArgument("Cannot base 64 decode data: " + error);
}

int RunKvPut(const KvInvocation& kv) {
  if (kv.key.empty()) return FailConsulCommand(kMissingKey);
  const Result<std::string> value = KvValueOf(kv.arguments);
  if (!value.ok()) return FailConsulCommand("Error! " + value.status().message());
  const std::string session = kv.arguments.Text("session");
  const bool acquire = kv.arguments.IsOn("acquire"), release = kv.arguments.IsOn("release");
  if ((acquire || release) && session.empty())
    return FailConsulCommand("Error! Missing -session (required with -acquire and -release)");
  coord::consul::Pairs parameters;
  std::string success = "Data written to: ", rejected, failure = "Failed writing data: ";
  if (kv.arguments.IsOn("cas")) {
    if (!kv.arguments.Find("modify-index")) return FailConsulCommand("Must specify -modify-index with -cas!");
    parameters.push_back({"cas", std::to_string(kv.modify_index)});
    failure = "Did not write to " + kv.key + ": ";
    rejected = failure + "CAS failed";
  } else if (acquire || release) {
    parameters.push_back({acquire ? "acquire" : "release", session});
    success = acquire ? "Lock acquired on: " : "Lock released on: ";
    rejected = acquire ? "Did not acquire lock" : "Did not release lock";
  }
  if (kv.key.starts_with('/'))
    return FailConsulCommand("Error! " + failure + "Invalid key. Key must not begin with a '/': " + kv.key);
  if (kv.flags != 0) parameters.push_back({"flags", std::to_string(kv.flags)});
  const Result<std::string> body = kv.Call("PUT", parameters, *value);
  if (!body.ok()) return FailConsulCommand("Error! " + failure + body.status().message());
  if (!body->starts_with("true")) return FailConsulCommand("Error! " + (rejected.empty() ? failure + *body : rejected));
  PrintLine("Success! " + success + kv.key);
  return 0;
}

int RunKvDelete(const KvInvocation& kv) {
  const bool recurse = kv.arguments.IsOn("recurse"), cas = kv.arguments.IsOn("cas");
  if (kv.key.empty() && !recurse) return FailConsulCommand(kMissingKey);
  if (cas && kv.modify_index == 0) return FailConsulCommand("Must specify -modify-index with -cas!");
  if (!cas && kv.modify_index != 0) return FailConsulCommand("Cannot specify -modify-index without -cas!");
  if (cas && recurse) return FailConsulCommand("Cannot specify both -cas and -recurse!");
  coord::consul::Pairs parameters;
  if (recurse) parameters.push_back({"recurse", ""});
  if (cas) parameters.push_back({"cas", std::to_string(kv.modify_index)});
  const Result<std::string> body = kv.Call("DELETE", parameters);
  if (!body.ok() || !body->starts_with("true")) {
    const char* failure = recurse ? "Error! Did not delete prefix "
                          : cas   ? "Error! Did not delete key "
                                  : "Error deleting key ";
    return FailConsulCommand(failure + kv.key + ": " + (body.ok() ? "CAS failed" : body.status().message()));
  }
  PrintLine((recurse ? "Success! Deleted keys with prefix: " : "Success! Deleted key: ") + kv.key);
  return 0;
}

std::vector<GoFlag> WithKvFlags(std::vector<GoFlag> flags) {
  flags.insert(flags.end(), {{"datacenter", false, "Address this datacenter."},
                             {"namespace", false, "Address this namespace. Only the default exists."},
                             {"partition", false, "Address this partition. Only the default exists."},
                             {"stale", true, "Allow a server that is not the leader to answer."}});
  return WithConsulApiFlags(std::move(flags));
}

}  // namespace

std::vector<ConsulCommand> KvConsulCommands() {
  const GoFlag cas{"cas", true, "Proceed only if the key has the given modify index."};
  const GoFlag modify_index{"modify-index", false, "Set the index for -cas."};
  const GoFlag recurse{"recurse", true, "Apply to all keys with the prefix."};
  return {{"kv get", "[KEY_OR_PREFIX]", "Print values or keys.",
           WithKvFlags({{"base64", true, "Encode the values in base64."},
                        {"detailed", true, "Print the indexes, the flags and the session too."},
                        {"keys", true, "List the keys with the prefix, up to the separator."},
                        recurse,
                        {"separator", false, "Set the separator for -keys. The default is /."}}),
           [](const GoArguments& arguments) { return RunKvCommand(arguments, 1, RunKvGet); }},
          {"kv put", "KEY [DATA | @FILE | -]", "Write a value.",
           WithKvFlags({{"acquire", true, "Lock the key for the session."},
                        {"base64", true, "Decode the data from base64."},
                        cas,
                        {"flags", false, "Store this unsigned integer with the key."},
                        modify_index,
                        {"release", true, "Release the session's lock on the key."},
                        {"session", false, "Set the session for -acquire and -release."}}),
           [](const GoArguments& arguments) { return RunKvCommand(arguments, 2, RunKvPut); }},
          {"kv delete", "KEY_OR_PREFIX", "Delete keys.", WithKvFlags({cas, modify_index, recurse}),
           [](const GoArguments& arguments) { return RunKvCommand(arguments, 1, RunKvDelete); }}};
}

}  // namespace quorate::cli::consul
