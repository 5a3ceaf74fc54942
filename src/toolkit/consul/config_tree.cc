#include "toolkit/consul/config_tree.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <utility>

#include "coord/consul/records.h"
#include "env/posix/text_file.h"
#include "frontend/json/scanner.h"
#include "toolkit/consul/hcl_parser.h"

namespace quorate::cli::consul {
namespace {

class JsonTreeBuilder {
 public:
  JsonTreeBuilder(std::string_view text, ConfigSource* source) : document_{text, {}}, source_(*source) {}

  Status Run() {
    const auto& nodes = document_.nodes;
    if (std::string error; !frontend::json::ScanWhole(&document_, &error))
      return source_.ErrorAt(LineOf(nodes.empty() ? 0 : nodes.back().begin), "no JSON from here on: " + error);
    if (nodes[0].kind != JsonKind::kObject) return source_.ErrorAt(1, R"(write it like {"service": {...}})");
    return Convert(0, 0, &source_.root);
  }

 private:
  using JsonKind = frontend::json::Kind;

  // The offsets of successive calls must not decrease.
  std::size_t LineOf(std::size_t offset) {
    line_ += std::ranges::count(document_.text.substr(counted_, offset - counted_), '\n');
    counted_ = offset;
    return line_;
  }

  Status Convert(std::size_t index, std::size_t depth, ConfigValue* value) {
    using enum ConfigValue::Kind;
    constexpr ConfigValue::Kind kKinds[] = {kNull, kBool, kBool, kNumber, kString, kList, kObject};
    const frontend::json::Node& node = document_.nodes[index];
    value->kind = kKinds[static_cast<std::size_t>(node.kind)];
    value->line = LineOf(node.begin);
    if (depth > kConfigDepthMax) return source_.ErrorAt(value->line, "the values are nested too deeply");
    if (value->kind != kList && value->kind != kObject) {
      const std::string_view text = document_.TextOf(node);
      value->text = value->kind == kString ? frontend::json::Unescape(text) : std::string(text);
    }
    for (std::size_t at = index + 1; at < node.next; at = document_.nodes[at].next) {
      ConfigValue& child = value->children.emplace_back();
      if (value->kind == kObject) child.key = frontend::json::Unescape(document_.TextOf(document_.nodes[at++]));
      RETURN_IF_ERROR(Convert(at, depth + 1, &child));
    }
    return Status::Ok();
  }

  frontend::json::Document document_;
  ConfigSource& source_;
  std::size_t line_ = 1, counted_ = 0;
};

// Replaces each comma that precedes a closing bracket with a space.
std::string WithoutTrailingCommas(std::string json) {
  bool in_string = false;
  for (std::size_t at = 0; at < json.size(); ++at) {
    if (json[at] == '\\') {
      ++at;
    } else if (json[at] == '"') {
      in_string = !in_string;
    } else if (json[at] == ',' && !in_string) {
      const std::size_t next = json.find_first_not_of(" \t\r\n", at + 1);
      if (next != std::string::npos && (json[next] == '}' || json[next] == ']')) json[at] = ' ';
    }
  }
  return json;
}

}  // namespace

const ConfigValue& ConfigValue::Single() const {
  return kind == Kind::kList && children.size() == 1 ? children.front() : *this;
}

std::span<const ConfigValue> ConfigValue::Parts() const {
  if (kind == Kind::kNull) return {};
  return kind == Kind::kList ? std::span(children) : std::span(this, 1);
}

std::string ConfigSource::Place(std::size_t line) const {
  return line == 0 ? name : name + ":" + std::to_string(line);
}

Status ConfigSource::ErrorAt(std::size_t line, const std::string& message) const {
  return Status::InvalidArgument(Place(line) + ": " + message);
}

ConfigFormat FormatOfFileName(std::string_view path) {
  const std::string name = coord::consul::Lower(path);
  if (name.ends_with(".json")) return ConfigFormat::kJson;
  return name.ends_with(".hcl") ? ConfigFormat::kHcl : ConfigFormat::kUnknown;
}

Result<ConfigSource> ParseConfig(const std::string& name, std::string_view text, ConfigFormat format) {
  ConfigSource source{name, {ConfigValue::Kind::kObject}};
  if (text.size() > kConfigBytesMax) return source.ErrorAt(0, "a configuration file may have at most 8 MiB");
  if (Trim(text).empty() || (format != ConfigFormat::kHcl && Trim(text) == "null")) return source;
  if (format != ConfigFormat::kHcl) {
    RETURN_IF_ERROR(JsonTreeBuilder(text, &source).Run());
  } else if (Trim(text).starts_with('{')) {
    RETURN_IF_ERROR(JsonTreeBuilder(WithoutTrailingCommas(std::string(text)), &source).Run());
  } else {
    RETURN_IF_ERROR(ParseHcl(text, &source));
  }
  return source;
}

Result<ConfigSource> ReadConfigFile(const std::string& path, ConfigFormat format) {
  ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(path));
  return ParseConfig(path, text, format);
}

void KeepLastOfEqualKeys(const ConfigSource& source, ConfigValue* value, std::vector<std::string>* warnings) {
  std::map<std::string, std::size_t> remaining;
  for (const ConfigValue& child : value->children) ++remaining[child.key];
  for (ConfigValue& child : std::exchange(value->children, {})) {
    if (value->kind == ConfigValue::Kind::kObject && --remaining[child.key] > 0) {
      warnings->push_back(source.Place(child.line) + ": " + child.key + " has no effect: the same key follows");
      continue;
    }
    KeepLastOfEqualKeys(source, &child, warnings);
    value->children.push_back(std::move(child));
  }
}

Result<std::vector<std::string>> ListConfigDirectory(const std::string& directory) {
  std::error_code error;
  std::vector<std::string> paths;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end; at.increment(error))
    paths.push_back(at->path());
  if (error) return Status::InvalidArgument(directory + " cannot be read: " + error.message());
  std::ranges::sort(paths);
  return paths;
}

}  // namespace quorate::cli::consul
