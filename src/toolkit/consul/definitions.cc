#include "toolkit/consul/definitions.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <map>
#include <span>
#include <utility>

#include "base/log.h"
#include "env/posix/text_file.h"
#include "frontend/consul/parse.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

using frontend::consul::Input;
using frontend::consul::Value;

Result<std::vector<std::string>> FilesIn(const std::string& folder) {
  Result<std::vector<std::string>> files = ListConfigDirectory(folder);
  if (files.ok()) std::erase_if(*files, [](const std::string& file) { return file[file.rfind('/') + 1] == '.'; });
  return files;
}

// Returns a key without case or underscores, which is how the API matches it.
std::string FoldedKey(const ConfigValue& member) {
  std::string key = coord::consul::Lower(member.key);
  std::erase(key, '_');
  return key;
}

// Returns the services or checks in `parent`. Consul reads the plural key before the singular one.
std::vector<ConfigValue> DefinitionBlocksOf(const ConfigValue& parent, const std::string& kind) {
  std::vector<ConfigValue> blocks;
  for (const std::string& key : {kind + "s", kind}) {
    for (const ConfigValue& member : parent.children) {
      if (coord::consul::Lower(member.key) != key) continue;
      for (const ConfigValue& block : member.Parts()) blocks.emplace_back(block).key = kind;
    }
  }
  return blocks;
}

// Brings the members of a block into the API's form. Repeated blocks are merged, repeated lists are concatenated, and a
// service's checks become one list. A list of one item stands for that item, unless the field is a list.
ConfigValue NormalizeBlock(ConfigValue block) {
  using enum ConfigValue::Kind;
  if (block.kind != kObject) return block;
  ConfigValue checks{.kind = kList, .key = "checks"};
  if (block.key == "service") checks.children = DefinitionBlocksOf(block, "check");
  std::erase_if(checks.children,
                [](const ConfigValue& check) { return check.kind == kObject && check.children.empty(); });
  for (ConfigValue& check : checks.children) check = NormalizeBlock(std::move(check));
  std::map<std::string, ConfigValue> members;
  for (const ConfigValue& member : block.children) {
    if (block.key == "service" && DefinitionKindOf(member.key) == "check") continue;
    const std::string key = FoldedKey(member);
    const bool is_list = key == "tags" || key == "args" || key == "scriptargs" || FoldedKey(block) == "header" ||
                         (key == "tag" && FoldedKey(block) == "watches");
    const std::span<const ConfigValue> parts = member.Parts();
    ConfigValue& merged = members[member.key];
    if (key == "ports" && block.key == "service" && member.kind != kNull) {  // Each block is one port.
      merged.kind = kList;
      std::ranges::copy(parts, std::back_inserter(merged.children));
    } else if (!parts.empty() &&
               std::ranges::all_of(parts, [](const ConfigValue& part) { return part.kind == kObject; })) {
      merged.kind = kObject;
      for (const ConfigValue& part : parts) std::ranges::copy(part.children, std::back_inserter(merged.children));
    } else if (merged.kind == kList && member.kind == kList) {
      std::ranges::copy(parts, std::back_inserter(merged.children));
    } else {
      merged = is_list ? member : member.Single();
    }
  }
  if (FoldedKey(block) == "weights") {  // In a file, unlike in the API, each weight defaults to one.
    for (const char* name : {"passing", "warning"}) {
      if (std::ranges::count(block.children, name, FoldedKey) == 0) members[name] = {.kind = kNumber, .text = "1"};
    }
  }
  block.children.clear();
  for (auto& [key, member] : members) {
    member.key = key;
    block.children.push_back(NormalizeBlock(std::move(member)));
  }
  if (!checks.children.empty()) block.children.push_back(std::move(checks));
  return block;
}

std::string JsonOf(const ConfigValue& value) {
  using enum ConfigValue::Kind;
  if (value.kind == kString) return JsonString(value.text);
  if (value.kind == kNumber && value.text.ends_with(".0")) return value.text.substr(0, value.text.size() - 2);
  if (value.kind != kList && value.kind != kObject) return value.text;
  std::string json;
  for (const ConfigValue& child : value.children) {
    if (!json.empty()) json += ',';
    json.append(value.kind == kObject ? JsonString(child.key) + ":" : "").append(JsonOf(child));
  }
  return value.kind == kObject ? "{" + json + "}" : "[" + json + "]";
}

// Returns true if the service had a sidecar proxy.
bool RemoveSidecar(ConfigValue* service) {
  const auto connect = std::ranges::find(service->children, "connect", FoldedKey);
  const auto is_sidecar = [](const ConfigValue& member) { return FoldedKey(member) == "sidecarservice"; };
  return connect != service->children.end() && std::erase_if(connect->children, is_sidecar) > 0;
}

Result<AgentDefinition> DefinitionOfBlock(const std::string& kind, const ConfigValue& block) {
  std::string body = JsonOf(block);
  Input fields(body);
  const std::string token = fields["token"].Text(), id = fields["id"].Text();
  // Unlike the API, a file may give a check only an id.
  if (kind == "check" && !id.empty() && fields["name"].Text().empty())
    body.insert(body.size() - 1, ",\"name\":" + JsonString(id));
  return ParseDefinition(kind, body, token, frontend::consul::Scripts::kAccept);
}

Status ReadDefinitionsFile(const std::string& file, std::vector<AgentDefinition>* definitions,
                           std::vector<WatchDefinition>* watches) {
  ASSIGN_OR_RETURN(ConfigSource source, ReadConfigFile(file, FormatOfFileName(file)));
  std::vector<std::string> warnings;
  for (ConfigValue& member : source.root.children) {
    if (FormatOfFileName(file) != ConfigFormat::kHcl) KeepLastOfEqualKeys(source, &member, &warnings);
    if (DefinitionKindOf(member.key).empty() && FoldedKey(member) != "watches")
      warnings.push_back(
          (file + ": \"").append(member.key).append("\" is ignored: it defines no service, check or watch"));
  }
  for (const std::string& warning : warnings) LogWarn(Printable(warning));
  RETURN_IF_ERROR(AddWatches(source, watches));
  return AddDefinitions(source, nullptr, definitions);
}

void AppendJsonFields(Value from, std::initializer_list<const char*> names, std::string* object) {
  for (const char* name : names) {
    if (from[name]) object->append(",").append(JsonString(name)).append(":").append(from[name].raw());
  }
}

}  // namespace

Result<AgentDefinition> ParseDefinition(const std::string& kind, std::string_view body, const std::string& token,
                                        frontend::consul::Scripts scripts) {
  if (kind == "check") {
    ASSIGN_OR_RETURN(const coord::consul::Check check, frontend::consul::ParseAgentCheck(body, scripts));
    return AgentDefinition{kind, std::string(body), token, check.id, {check}};
  }
  ASSIGN_OR_RETURN(const frontend::consul::Registration registration,
                   frontend::consul::ParseAgentService(body, scripts));
  return AgentDefinition{kind, std::string(body), token, registration.service.id, registration.checks};
}

std::string DefinitionKindOf(std::string_view key) {
  std::string kind = coord::consul::Lower(key);
  if (kind.ends_with('s')) kind.pop_back();
  return kind == "service" || kind == "check" ? kind : "";
}

Status AddDefinitions(const ConfigSource& source, std::vector<std::string>* warnings,
                      std::vector<AgentDefinition>* definitions) {
  const auto key_of = [](const AgentDefinition& one) { return std::pair(one.kind, coord::consul::Lower(one.id)); };
  std::map<std::pair<std::string, std::string>, std::size_t> positions;
  for (std::size_t i = 0; i < definitions->size(); ++i) positions[key_of((*definitions)[i])] = i;
  for (const std::string kind : {"service", "check"}) {
    for (ConfigValue& block : DefinitionBlocksOf(source.root, kind)) {
      block = NormalizeBlock(std::move(block));
      const bool had_sidecar = warnings != nullptr && RemoveSidecar(&block);
      if (had_sidecar)
        warnings->push_back(source.Place(block.line) + ": sidecar_service has no effect: there is no service mesh");
      Result<AgentDefinition> definition = DefinitionOfBlock(kind, block);
      if (!definition.ok()) return source.ErrorAt(block.line, definition.status().message());
      definition->file = source.name;
      definition->had_sidecar = had_sidecar;
      const auto [position, is_new] = positions.emplace(key_of(*definition), definitions->size());
      AgentDefinition& slot = is_new ? definitions->emplace_back() : (*definitions)[position->second];
      if (!is_new) {
        const std::string clash = slot.file + " has the " + kind + " " + slot.id + " too: give each its own id";
        if (warnings == nullptr) return source.ErrorAt(block.line, clash);
        warnings->push_back(source.Place(block.line).append(": ").append(clash).append(", or only this one is used"));
      }
      for (const coord::consul::Check& check : slot.checks) {
        if (std::ranges::count(definition->checks, check.id, &coord::consul::Check::id) == 0 && kind == "service")
          definition->checks.push_back(check);
      }
      slot = *std::move(definition);
    }
  }
  std::ranges::stable_partition(*definitions, [](const AgentDefinition& one) { return one.kind == "service"; });
  return Status::Ok();
}

Status AddWatches(const ConfigSource& source, std::vector<WatchDefinition>* watches) {
  for (const ConfigValue& member : source.root.children) {
    if (FoldedKey(member) != "watches") continue;
    for (ConfigValue block : member.Parts()) {
      block.key = member.key;
      Result<WatchDefinition> watch = ParseWatch(JsonOf(NormalizeBlock(block)));
      if (!watch.ok()) return source.ErrorAt(block.line, watch.status().message());
      watches->emplace_back(*std::move(watch)).place = source.Place(block.line);
    }
  }
  return Status::Ok();
}

Result<std::vector<AgentDefinition>> ReadDefinitions(const std::vector<std::string>& paths,
                                                     std::vector<WatchDefinition>* watches) {
  std::vector<AgentDefinition> definitions;
  for (const std::string& path : paths) {
    std::error_code ignored;
    const Result<std::vector<std::string>> files =
        std::filesystem::is_directory(path, ignored) ? FilesIn(path) : std::vector{path};
    RETURN_IF_ERROR(files.status());
    for (const std::string& file : *files) {
      if (std::filesystem::is_directory(file, ignored)) continue;
      if (file == path || FormatOfFileName(file) != ConfigFormat::kUnknown)
        RETURN_IF_ERROR(ReadDefinitionsFile(file, &definitions, watches));
    }
  }
  return definitions;
}

Result<AgentDefinition> ParseStoredCheck(Value stored) {
  std::string body = "{\"ID\":" + JsonString(stored["Check"]["CheckID"].Text());
  AppendJsonFields(stored["Check"], {"Name", "Notes", "ServiceID"}, &body);
  const Value type = stored["ChkType"];
  AppendJsonFields(type, {"HTTP", "Header", "Method", "Body", "DisableRedirects", "TCP", "UDP", "GRPC"}, &body);
  AppendJsonFields(type, {"TLSSkipVerify", "TLSServerName", "TCPUseTLS", "GRPCUseTLS"}, &body);
  AppendJsonFields(type, {"AliasNode", "AliasService", "ScriptArgs", "Interval", "Timeout", "TTL"}, &body);
  AppendJsonFields(type, {"SuccessBeforePassing", "FailuresBeforeCritical", "DeregisterCriticalServiceAfter"}, &body);
  AppendJsonFields(type, {"FailuresBeforeWarning", "OutputMaxSize"}, &body);
  return ParseDefinition("check", body + "}", stored["Token"].Text());
}

Status RequireConsulDirectory(const std::string& directory) {
  if (std::error_code ignored; std::filesystem::exists(directory + "/node-id", ignored)) return Status::Ok();
  return Status::InvalidArgument(directory +
                                 " is not a Consul data directory, or cannot be read: no node-id file was found");
}

Result<std::vector<std::string>> ListStoredFiles(const std::string& folder) {
  std::error_code error;
  if (!std::filesystem::exists(folder, error) && !error) return std::vector<std::string>();
  ASSIGN_OR_RETURN(std::vector<std::string> files, FilesIn(folder));
  std::erase_if(files, [&error](const std::string& file) {
    return file.ends_with(".tmp") || !std::filesystem::is_regular_file(file, error);
  });
  return files;
}

Result<std::vector<AgentDefinition>> ReadConsulAgentChecks(const std::string& directory,
                                                           std::vector<std::string>* skipped) {
  RETURN_IF_ERROR(RequireConsulDirectory(directory));
  ASSIGN_OR_RETURN(const std::vector<std::string> files, ListStoredFiles(directory + "/checks"));
  std::vector<AgentDefinition> definitions;
  for (const std::string& file : files) {
    ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(file));
    Input stored(text);
    if (stored["Check"] && !stored["ChkType"]) continue;  // Maintenance mode needs no definition.
    Result<AgentDefinition> definition = ParseStoredCheck(stored.root());
    if (!definition.ok()) {
      LogWarn(Printable(file + " is skipped: " + definition.status().message()));
      skipped->push_back(stored["Check"]["CheckID"].Text());
      continue;
    }
    definition->checks.front().node = stored["Check"]["Node"].Text();
    definitions.emplace_back(*std::move(definition)).file = file;
  }
  return definitions;
}

}  // namespace quorate::cli::consul
