// Implements `consul kv get`, `put`, `delete`, `export` and `import`.
#include <algorithm>
#include <utility>

#include "base/base64.h"
#include "cli/consul_compat/api_client.h"
#include "cli/consul_compat/command.h"
#include "cli/consul_compat/input_file.h"
#include "frontend/consul/output.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"
#include "frontend/json/scanner.h"
#include "toolkit/fields.h"
#include "toolkit/go_text.h"
#include "toolkit/input.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr char kMissingKey[] = "Error! Missing KEY argument";

// Holds the operands and flags that the commands share.
struct KvInvocation {
  const GoArguments& arguments;
  std::string key;
  std::uint64_t modify_index = 0, flags = 0;

  Result<std::string> Call(const char* method, coord::consul::Pairs parameters, const std::string& body = {}) const {
    if (std::string_view(method) == "PUT" && key.starts_with('/'))
      return Status::InvalidArgument("Invalid key. Key must not begin with a '/': " + key);
    return CallConsulApi(arguments, {method, ConsulApiTarget(arguments, "kv/" + key, std::move(parameters)), body});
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

Result<std::string> KvDataOf(const std::string& operand) {
  if (!operand.starts_with('@')) return operand == "-" ? ReadAllStdin() : operand;
  InputFile file(operand.substr(1));
  std::string data;
  for (std::string piece = file.ReadPiece(); !piece.empty(); piece = file.ReadPiece()) data += piece;
  if (!file.status().ok()) return Status::InvalidArgument("Failed to read file: " + file.status().message());
  return data;
}

Result<std::string> KvValueOf(const GoArguments& arguments) {
  const std::string operand = arguments.positional.size() > 1 ? arguments.positional[1] : "";
  Result<std::string> value = KvDataOf(operand);
  if (!value.ok() || !arguments.IsOn("base64")) return value;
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

int RunKvExport(const KvInvocation& kv) {
  Result<std::string> body = kv.Call("GET", {{"recurse", ""}});
  if (body.status().code() == StatusCode::kNotFound) body = std::string("[]");
  if (!body.ok()) return FailConsulCommand("Error querying Consul agent: " + body.status().message());
  frontend::consul::Input input(*body);
  std::string text;
  for (const frontend::consul::Value& item : input.root().Items()) {
    text += text.empty() ? "[" : ",";
    text += "\n\t{\n\t\t\"key\": " + frontend::consul::Output().Text({}, item["Key"].Text()).Take();
    text += ",\n\t\t\"flags\": " + std::to_string(item["Flags"].Unsigned());
    text += ",\n\t\t\"value\": \"" + item["Value"].Text() + "\"\n\t}";
  }
  if (!input.status().ok()) return FailConsulCommand(input.status("Error querying Consul agent: ").message());
  PrintLine(text.empty() ? "[]" : text + "\n]");
  return 0;
}

// The values stay in base64.
Result<std::vector<coord::consul::Entry>> ParseKvExport(std::string_view text) {
  if (text.size() > UINT32_MAX) return Status::InvalidArgument("it has more than 4 GiB");
  frontend::json::Document whole{text, {}};
  if (std::string error; !ScanWhole(&whole, &error)) return Status::InvalidArgument(error);
  frontend::consul::Input input(text);
  std::vector<coord::consul::Entry> entries;
  for (const frontend::consul::Value& item : input.root().Items())
    entries.push_back({item["key"].Text(), item["value"].Text(), item["flags"].Unsigned()});
  RETURN_IF_ERROR(input.status(""));
  return entries;
}

int RunKvImport(const GoArguments& arguments) {
  const std::size_t count = arguments.positional.size();
  if (count == 0) return FailConsulCommand("Error! Missing DATA argument");
  if (count > 1) return FailConsulCommand("Error! Too many arguments (expected 1, got " + std::to_string(count) + ")");
  if (arguments.positional[0].empty()) return FailConsulCommand("Error! Empty DATA argument");
  const Result<std::string> data = KvDataOf(arguments.positional[0]);
  if (!data.ok()) return FailConsulCommand("Error! " + data.status().message());
  const auto entries = ParseKvExport(*data);
  if (!entries.ok()) return FailConsulCommand("Cannot unmarshal data: " + entries.status().message());
  std::string prefix = arguments.Text("prefix");
  if (!prefix.empty() && !prefix.ends_with('/')) prefix += '/';
  for (const coord::consul::Entry& entry : *entries) {
    std::string value, error;
    if (!DecodeBase64(entry.value, &value, &error))
      return FailConsulCommand("Error base 64 decoding value for key " + entry.key + ": " + error);
    const KvInvocation kv{arguments, prefix + entry.key};
    const Status written = kv.Call("PUT", {{"flags", std::to_string(entry.flags)}}, value).status();
    if (!written.ok())
      return FailConsulCommand("Error! Failed writing data for key " + kv.key + ": " + written.message());
    PrintLine("Imported: " + kv.key);
  }
  return 0;
}

std::vector<GoFlag> WithKvFlags(std::vector<GoFlag> flags) {
  flags.insert(flags.end(), {{"namespace", false, "Address this namespace. Only the default exists."},
                             {"partition", false, "Address this partition. Only the default exists."}});
  return WithConsulServerFlags(std::move(flags));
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
          {"kv export", "[PREFIX]", "Print keys as JSON.", WithKvFlags({}),
           [](const GoArguments& arguments) { return RunKvCommand(arguments, 1, RunKvExport); }},
          {"kv import", "DATA | @FILE | -", "Write the keys that kv export has printed.",
           WithKvFlags({{"prefix", false, "Write the keys below this folder."}}), RunKvImport},
          {"kv delete", "KEY_OR_PREFIX", "Delete keys.", WithKvFlags({cas, modify_index, recurse}),
           [](const GoArguments& arguments) { return RunKvCommand(arguments, 1, RunKvDelete); }}};
}

}  // namespace quorate::cli::consul
