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

Status FaultIn(const std::string& file, std::string_view text, const char* at, const std::string& what) {
  return Status::InvalidArgument(file + ":" + std::to_string(1 + std::count(text.data(), at, '\n')) + ": " + what);
}

// `part` of `text` is one of `kind`, or a list of them.
Status AddDefinitions(const std::string& file, std::string_view text, std::string_view part, const std::string& kind,
                      std::vector<Defined>* all) {
  Input input(part);
  if (!input.root()) return Status::Ok();
  for (const Value& one :
       input.root().kind() == json::Kind::kArray ? input.root().Items() : std::vector{input.root()}) {
    Result<Defined> defined = Define(kind, one.raw(), one["token"].Text());
    if (!defined.ok()) return FaultIn(file, text, one.raw().data(), defined.status().message());
    for (const Defined& other : *all) {
      if (other.kind != kind || coord::consul::Lower(other.id) != coord::consul::Lower(defined->id)) continue;
      return FaultIn(file, text, one.raw().data(),
                     other.file + " has the " + kind + " " + other.id + " too: give each its own id");
    }
    all->emplace_back(*std::move(defined)).file = file;
  }
  return Status::Ok();
}

Status ReadDefinitionsFile(const std::string& file, std::vector<Defined>* all) {
  const Result<std::string> text = env::ReadTextFile(file);
  RETURN_IF_ERROR(text.status());
  json::Document document{*text, {}};
  const std::vector<json::Node>& nodes = document.nodes;
  if (std::string error; !json::ScanWhole(&document, &error)) {
    return FaultIn(file, *text, text->data() + (nodes.empty() ? 0 : nodes.back().begin),
                   "no JSON from here on: " + error);
  }
  if (nodes[0].kind != json::Kind::kObject)
    return FaultIn(file, *text, text->data(), R"(write it like {"service": {...}})");
  // Key by key, since people write "service" several times.
  for (std::size_t at = 1; at < nodes.size(); at = nodes[at + 1].next) {
    const std::string key = coord::consul::Lower(json::Unescape(document.TextOf(nodes[at])));
    const std::string kind = key.ends_with('s') ? key.substr(0, key.size() - 1) : key;
    if (kind == "service" || kind == "check") {
      RETURN_IF_ERROR(AddDefinitions(file, *text, document.TextOf(nodes[at + 1]), kind, all));
    } else {
      LogWarn(Printable((file + ": \"").append(key).append("\" is passed over: only services and checks are read")));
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

Result<Defined> Define(const std::string& kind, std::string_view body, const std::string& token) {
  if (kind == "check") {
    const Result<coord::consul::Check> check = frontend::consul::ParseAgentCheck(body);
    RETURN_IF_ERROR(check.status());
    return Defined{kind, std::string(body), token, check->id, {*check}};
  }
  const Result<frontend::consul::Registration> whole = frontend::consul::ParseAgentService(body);
  RETURN_IF_ERROR(whole.status());
  return Defined{kind, std::string(body), token, whole->service.id, whole->checks};
}

Result<std::vector<Defined>> ReadDefinitions(const std::vector<std::string>& paths) {
  std::vector<Defined> all;
  for (const std::string& path : paths) {
    std::error_code unreadable;
    const Result<std::set<std::string>> files =
        std::filesystem::is_directory(path, unreadable) ? FilesIn(path) : std::set{path};
    RETURN_IF_ERROR(files.status());
    for (const std::string& file : *files) {
      if (file == path || coord::consul::Lower(file).ends_with(".json")) {
        RETURN_IF_ERROR(ReadDefinitionsFile(file, &all));
      } else if (file.ends_with(".hcl")) {
        LogWarn(Printable(file) + " is passed over: write its services and checks as JSON");
      }
    }
  }
  std::ranges::stable_partition(all, [](const Defined& defined) { return defined.kind == "service"; });
  return all;
}

Result<std::vector<Defined>> ReadChecksOfConsul(const std::string& directory) {
  std::vector<Defined> all;
  std::error_code error;
  if (!std::filesystem::exists(directory + "/node-id", error)) {
    return Status::InvalidArgument(directory +
                                   " is no data directory of Consul, or cannot be read: it shows no node-id");
  }
  if (!std::filesystem::exists(directory + "/checks", error)) return all;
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
    Result<Defined> defined = Define("check", body + "}", stored["Token"].Text());
    if (!defined.ok()) {
      LogWarn(Printable(file + " is passed over: " + defined.status().message()));
      continue;
    }
    defined->checks.front().node = stored["Check"]["Node"].Text();
    all.emplace_back(*std::move(defined)).file = file;
  }
  return all;
}

}  // namespace quorate::cli::consul
