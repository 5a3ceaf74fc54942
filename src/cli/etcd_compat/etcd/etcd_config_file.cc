#include <yaml.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <sstream>
#include <utility>

#include "base/text.h"
#include "cli/etcd_compat/etcd/etcd_options.h"
#include "cli/etcd_compat/etcd/etcd_settings.h"
#include "env/posix/file_bytes.h"

namespace quorate::cli {
namespace {

// A nested mapping in the YAML file, with the prefix that turns its keys into flag names.
struct YamlSection {
  std::string_view name;
  std::string_view prefix;
  std::string_view allowed_prefix;  // Replaces `prefix` for "allowed-cn" and "allowed-hostname".
};
constexpr std::array kYamlSections = {YamlSection{"client-transport-security", "", "client-cert-"},
                                      YamlSection{"peer-transport-security", "peer-", "peer-cert-"}};
constexpr YamlSection kRootSection{};

// Converts a YAML scalar to flag syntax. YAML also allows yes, no, on and off for booleans, and etcd reads a bare
// number as a duration in nanoseconds.
std::string ToFlagValue(const EtcdOption& option, std::string text) {
  if (option.type == EtcdValueType::kSwitch) {
    std::string word = text;
    std::transform(word.begin(), word.end(), word.begin(), [](unsigned char c) { return std::tolower(c); });
    if (word == "yes" || word == "on") return "true";
    if (word == "no" || word == "off") return "false";
  }
  const bool digits = !text.empty() && text.find_first_not_of("0123456789") == std::string::npos;
  if (option.type == EtcdValueType::kTime && digits) text += "ns";
  return text;
}

class YamlConfigParser {
 public:
  explicit YamlConfigParser(std::string path) : path_(std::move(path)) {}

  Result<EtcdSettings> Parse(const std::string& text) {
    yaml_parser_t parser;
    if (yaml_parser_initialize(&parser) == 0) return Status::ResourceExhausted("no memory for " + path_);
    const std::unique_ptr<yaml_parser_t, void (*)(yaml_parser_t*)> parser_guard(&parser, yaml_parser_delete);
    yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(text.data()), text.size());
    if (yaml_parser_load(&parser, &document_) == 0) return SyntaxError(parser, text);
    const std::unique_ptr<yaml_document_t, void (*)(yaml_document_t*)> document_guard(&document_, yaml_document_delete);
    const yaml_node_t* const root = yaml_document_get_root_node(&document_);
    if (root != nullptr) RETURN_IF_ERROR(ParseMapping(*root, kRootSection));
    return std::move(settings_);
  }

 private:
  Status ErrorAt(const yaml_mark_t& mark, const std::string& message) const {
    return Status::InvalidArgument(path_ + ":" + std::to_string(mark.line + 1) + ": " + message);
  }

  Status SyntaxError(const yaml_parser_t& parser, const std::string& text) const {
    std::string message = parser.problem != nullptr ? parser.problem : "this is not YAML";
    if (parser.error == YAML_READER_ERROR) {  // Has a byte offset, but no line number.
      const auto error_pos = text.begin() + static_cast<std::ptrdiff_t>(std::min(parser.problem_offset, text.size()));
      return ErrorAt({0, static_cast<std::size_t>(std::count(text.begin(), error_pos, '\n')), 0},
                     message + ": save it as UTF-8");
    }
    std::istringstream lines(text);
    std::string line;
    for (std::size_t i = 0; i <= parser.problem_mark.line; ++i) std::getline(lines, line);
    const std::string indent = line.substr(0, line.find_first_not_of(" \t"));
    if (indent.find('\t') != std::string::npos) message = "the line is indented with a tab, but YAML requires spaces";
    return ErrorAt(parser.problem_mark, message);
  }

  static std::string ScalarText(const yaml_node_t& scalar) {
    return {reinterpret_cast<const char*>(scalar.data.scalar.value), scalar.data.scalar.length};
  }
  static bool IsNull(const yaml_node_t& node) {
    if (node.type != YAML_SCALAR_NODE || node.data.scalar.style != YAML_PLAIN_SCALAR_STYLE) return false;
    const std::string text = ScalarText(node);
    return text.empty() || text == "~" || text == "null" || text == "Null" || text == "NULL";
  }
  const yaml_node_t& NodeAt(int index) { return *yaml_document_get_node(&document_, index); }

  Status ParseMapping(const yaml_node_t& map, const YamlSection& section) {
    if (IsNull(map)) return Status::Ok();
    if (map.type != YAML_MAPPING_NODE) return ErrorAt(map.start_mark, "expected lines of the form NAME: VALUE");
    for (const auto* pair = map.data.mapping.pairs.start; pair != map.data.mapping.pairs.top; ++pair) {
      const yaml_node_t& key = NodeAt(pair->key);
      if (key.type != YAML_SCALAR_NODE) return ErrorAt(key.start_mark, "a setting's name must be a plain string");
      RETURN_IF_ERROR(ParseEntry(ScalarText(key), section, NodeAt(pair->value)));
    }
    return Status::Ok();
  }

  Status ParseEntry(const std::string& key, const YamlSection& section, const yaml_node_t& value) {
    const auto* const subsection = std::find_if(kYamlSections.begin(), kYamlSections.end(),
                                                [&](const YamlSection& candidate) { return candidate.name == key; });
    if (section.name.empty() && subsection != kYamlSections.end()) return ParseMapping(value, *subsection);
    const bool is_allow_list = key.starts_with("allowed-");
    const std::string name = std::string(is_allow_list ? section.allowed_prefix : section.prefix) + key;
    const EtcdOption* const option = FindEtcdOption(name);
    if (option == nullptr || name == "enable-v2") {  // etcd's sample file sets enable-v2, which 3.6 ignores.
      settings_.warnings.push_back(key + " in " + path_ + " is unknown and ignored, as in etcd 3.6");
      return Status::Ok();
    }
    if (IsNull(value)) return Status::Ok();
    std::string text;
    if (value.type == YAML_SCALAR_NODE) text = ToFlagValue(*option, ScalarText(value));
    if (value.type == YAML_SEQUENCE_NODE) {
      for (const int* item = value.data.sequence.items.start; item != value.data.sequence.items.top; ++item) {
        const yaml_node_t& part = NodeAt(*item);
        if (part.type != YAML_SCALAR_NODE) return ErrorAt(part.start_mark, key + " must be a list of strings");
        text += (text.empty() ? "" : ",") + ScalarText(part);
      }
    }
    if (value.type == YAML_MAPPING_NODE) return ErrorAt(value.start_mark, key + " takes a single value, not a mapping");
    const Status status = text.empty() ? Status::Ok() : CheckEtcdValue(*option, text);
    if (!status.ok()) return ErrorAt(value.start_mark, key + ": " + status.message());
    if (!text.empty()) settings_.etcd_flags[name] = text;
    return Status::Ok();
  }

  const std::string path_;
  yaml_document_t document_{};
  EtcdSettings settings_;
};

}  // namespace

Result<EtcdSettings> ReadEtcdConfigFile(const std::string& path) {
  Result<std::string> bytes = env::ReadFileBytes(path);
  if (!bytes.ok()) return Status::InvalidArgument("open " + path + ": " + bytes.status().message());
  ASSIGN_OR_RETURN(const std::string text, NormalizeText(*std::move(bytes), path));
  return YamlConfigParser(path).Parse(text);
}

}  // namespace quorate::cli
