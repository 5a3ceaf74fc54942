#include "cli/common/consul/definitions.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <utility>

#include "base/log.h"
#include "cli/common/json.h"
#include "cli/common/output.h"
#include "env/posix/text_file.h"
#include "frontend/consul/parse.h"

namespace quorate::cli::consul {
namespace {

namespace json = frontend::json;
using frontend::consul::Input;
using frontend::consul::Value;

Result<std::set<std::string>> FilesIn(const std::string& folder) {
  std::error_code error;
  std::set<std::string> files;
  for (std::filesystem::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    if (!at->path().filename().string().starts_with('.')) files.insert(at->path());
  }
  if (error) return Status::InvalidArgument(folder + " cannot be read: " + error.message());
  return files;
}

Status ErrorAtLine(const std::string& file, std::string_view text, const char* at, const std::string& message) {
  return Status::InvalidArgument(file + ":" + std::to_string(1 + std::count(text.data(), at, '\n')) + ": " + message);
}

// `part` is a substring of `text` that holds one definition of `kind`, or an array of them.
Status AddDefinitions(const std::string& file, std::string_view text, std::string_view part, const std::string& kind,
                      std::vector<AgentDefinition>* definitions) {
  Input input(part);
  if (!input.root()) return Status::Ok();
  for (const Value& item :
       input.root().kind() == json::Kind::kArray ? input.root().Items() : std::vector{input.root()}) {
    Result<AgentDefinition> definition = ParseDefinition(kind, item.raw(), item["token"].Text());
    if (!definition.ok()) return ErrorAtLine(file, text, item.raw().data(), definition.status().message());
    for (const AgentDefinition& other : *definitions) {
      if (other.kind != kind || coord::consul::Lower(other.id) != coord::consul::Lower(definition->id)) continue;
      return ErrorAtLine(file, text, item.raw().data(),
                         other.file + " has the " + kind + " " + other.id + " too: give each its own id");
    }
    definitions->emplace_back(*std::move(definition)).file = file;
  }
  return Status::Ok();
}

Status ReadDefinitionsFile(const std::string& file, std::vector<AgentDefinition>* definitions) {
  const Result<std::string> text = env::ReadTextFile(file);
  RETURN_IF_ERROR(text.status());
  json::Document document{*text, {}};
  const std::vector<json::Node>& nodes = document.nodes;
  if (std::string error; !json::ScanWhole(&document, &error)) {
    return ErrorAtLine(file, *text, text->data() + (nodes.empty() ? 0 : nodes.back().begin),
                       "no JSON from here on: " + error);
  }
  if (nodes[0].kind != json::Kind::kObject)
    return ErrorAtLine(file, *text, text->data(), R"(write it like {"service": {...}})");
  // Iterate over the keys, because a file may repeat the key "service".
  for (std::size_t at = 1; at < nodes.size(); at = nodes[at + 1].next) {
    const std::string key = coord::consul::Lower(json::Unescape(document.TextOf(nodes[at])));
    const std::string kind = key.ends_with('s') ? key.substr(0, key.size() - 1) : key;
    if (kind == "service" || kind == "check") {
      RETURN_IF_ERROR(AddDefinitions(file, *text, document.TextOf(nodes[at + 1]), kind, definitions));
    } else {
      LogWarn(Printable((file + ": \"").append(key).append("\" is ignored: only services and checks are read")));
    }
  }
  return Status::Ok();
}

void AppendJsonFields(Value from, std::initializer_list<const char*> names, std::string* object) {
  for (const char* name : names) {
    if (from[name]) object->append(",").append(JsonString(name)).append(":").append(from[name].raw());
  }
}

}  // namespace

Result<AgentDefinition> ParseDefinition(const std::string& kind, std::string_view body, const std::string& token) {
  if (kind == "check") {
    const Result<coord::consul::Check> check = frontend::consul::ParseAgentCheck(body);
    RETURN_IF_ERROR(check.status());
    return AgentDefinition{kind, std::string(body), token, check->id, {*check}};
  }
  const Result<frontend::consul::Registration> registration = frontend::consul::ParseAgentService(body);
  RETURN_IF_ERROR(registration.status());
  return AgentDefinition{kind, std::string(body), token, registration->service.id, registration->checks};
}

Result<std::vector<AgentDefinition>> ReadDefinitions(const std::vector<std::string>& paths) {
  std::vector<AgentDefinition> definitions;
  for (const std::string& path : paths) {
    std::error_code ignored;
    const Result<std::set<std::string>> files =
        std::filesystem::is_directory(path, ignored) ? FilesIn(path) : std::set{path};
    RETURN_IF_ERROR(files.status());
    for (const std::string& file : *files) {
      if (file == path || coord::consul::Lower(file).ends_with(".json")) {
        RETURN_IF_ERROR(ReadDefinitionsFile(file, &definitions));
      } else if (file.ends_with(".hcl")) {
        LogWarn(Printable(file) + " is skipped: write its services and checks as JSON");
      }
    }
  }
  std::ranges::stable_partition(definitions,
                                [](const AgentDefinition& definition) { return definition.kind == "service"; });
  return definitions;
}

Result<std::vector<AgentDefinition>> ReadConsulAgentChecks(const std::string& directory) {
  std::vector<AgentDefinition> definitions;
  std::error_code error;
  if (!std::filesystem::exists(directory + "/node-id", error)) {
    return Status::InvalidArgument(directory +
                                   " is not a Consul data directory, or cannot be read: no node-id file was found");
  }
  if (!std::filesystem::exists(directory + "/checks", error)) return definitions;
  const Result<std::set<std::string>> files = FilesIn(directory + "/checks");
  RETURN_IF_ERROR(files.status());
  for (const std::string& file : *files) {
    if (file.ends_with(".tmp") || !std::filesystem::is_regular_file(file, error)) continue;
    const Result<std::string> text = env::ReadTextFile(file);
    RETURN_IF_ERROR(text.status());
    Input stored(*text);
    std::string body = "{\"ID\":" + JsonString(stored["Check"]["CheckID"].Text());
    AppendJsonFields(stored["Check"], {"Name", "Notes", "ServiceID"}, &body);
    AppendJsonFields(stored["ChkType"],
                     {"HTTP", "Header", "Method", "Body", "TLSSkipVerify", "TCP", "GRPC", "GRPCUseTLS", "AliasNode",
                      "AliasService", "ScriptArgs", "Interval", "Timeout", "TTL", "SuccessBeforePassing",
                      "FailuresBeforeCritical", "DeregisterCriticalServiceAfter"},
                     &body);
    Result<AgentDefinition> definition = ParseDefinition("check", body + "}", stored["Token"].Text());
    if (!definition.ok()) {
      LogWarn(Printable(file + " is skipped: " + definition.status().message()));
      continue;
    }
    definition->checks.front().node = stored["Check"]["Node"].Text();
    definitions.emplace_back(*std::move(definition)).file = file;
  }
  return definitions;
}

}  // namespace quorate::cli::consul
