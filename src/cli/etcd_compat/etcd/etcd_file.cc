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

// A map in the file, and how its keys begin as flags.
struct Section {
  std::string_view name;
  std::string_view prefix;
  std::string_view allowed_prefix;  // of "allowed-cn" and "allowed-hostname"
};
constexpr std::array kSections = {Section{"client-transport-security", "", "client-cert-"},
                                  Section{"peer-transport-security", "peer-", "peer-cert-"}};
constexpr Section kTop{};

// YAML has more words for a switch than Go's flags, and etcd's times are nanoseconds there.
std::string AsFlag(const EtcdOption& option, std::string text) {
  if (option.value == EtcdValue::kSwitch) {
    std::string word = text;
    std::transform(word.begin(), word.end(), word.begin(), [](unsigned char c) { return std::tolower(c); });
    if (word == "yes" || word == "on") return "true";
    if (word == "no" || word == "off") return "false";
  }
  const bool digits = !text.empty() && text.find_first_not_of("0123456789") == std::string::npos;
  if (option.value == EtcdValue::kTime && digits) text += "ns";
  return text;
}

class YamlFile {
 public:
  explicit YamlFile(std::string path) : path_(std::move(path)) {}

  Result<EtcdSettings> Read(const std::string& text) {
    yaml_parser_t parser;
    if (yaml_parser_initialize(&parser) == 0) return Status::ResourceExhausted("no memory for " + path_);
    const std::unique_ptr<yaml_parser_t, void (*)(yaml_parser_t*)> end(&parser, yaml_parser_delete);
    yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(text.data()), text.size());
    if (yaml_parser_load(&parser, &document_) == 0) return Misread(parser, text);
    const std::unique_ptr<yaml_document_t, void (*)(yaml_document_t*)> document_end(&document_, yaml_document_delete);
    const yaml_node_t* const root = yaml_document_get_root_node(&document_);
    if (root != nullptr) RETURN_IF_ERROR(ParseMapping(*root, kTop));
    return std::move(settings_);
  }

 private:
  Status ErrorAt(const yaml_mark_t& mark, const std::string& what) const {
    return Status::InvalidArgument(path_ + ":" + std::to_string(mark.line + 1) + ": " + what);
  }

  Status Misread(const yaml_parser_t& parser, const std::string& text) const {
    std::string what = parser.problem != nullptr ? parser.problem : "this is not YAML";
    if (parser.error == YAML_READER_ERROR) {  // without a mark
      const auto read = text.begin() + static_cast<std::ptrdiff_t>(std::min(parser.problem_offset, text.size()));
      return ErrorAt({0, static_cast<std::size_t>(std::count(text.begin(), read, '\n')), 0},
                     what + ": save it as UTF-8");
    }
    std::istringstream lines(text);
    std::string line;
    for (std::size_t i = 0; i <= parser.problem_mark.line; ++i) std::getline(lines, line);
    const std::string indent = line.substr(0, line.find_first_not_of(" \t"));
    if (indent.find('\t') != std::string::npos) what = "a tab, where YAML indents with blanks";
    return ErrorAt(parser.problem_mark, what);
  }

  static std::string TextOf(const yaml_node_t& scalar) {
    return {reinterpret_cast<const char*>(scalar.data.scalar.value), scalar.data.scalar.length};
  }
  static bool IsNull(const yaml_node_t& node) {
    if (node.type != YAML_SCALAR_NODE || node.data.scalar.style != YAML_PLAIN_SCALAR_STYLE) return false;
    const std::string text = TextOf(node);
    return text.empty() || text == "~" || text == "null" || text == "Null" || text == "NULL";
  }
  const yaml_node_t& At(int index) { return *yaml_document_get_node(&document_, index); }

  Status ParseMapping(const yaml_node_t& map, const Section& section) {
    if (IsNull(map)) return Status::Ok();
    if (map.type != YAML_MAPPING_NODE) return ErrorAt(map.start_mark, "lines of the form NAME: VALUE are missing");
    for (const auto* pair = map.data.mapping.pairs.start; pair != map.data.mapping.pairs.top; ++pair) {
      const yaml_node_t& key = At(pair->key);
      if (key.type != YAML_SCALAR_NODE) return ErrorAt(key.start_mark, "a name must be a word");
      RETURN_IF_ERROR(ParseEntry(TextOf(key), section, At(pair->value)));
    }
    return Status::Ok();
  }

  Status ParseEntry(const std::string& key, const Section& section, const yaml_node_t& value) {
    const auto* const inner =
        std::find_if(kSections.begin(), kSections.end(), [&](const Section& one) { return one.name == key; });
    if (section.name.empty() && inner != kSections.end()) return ParseMapping(value, *inner);
    const bool allowed = key.starts_with("allowed-");
    const std::string name = std::string(allowed ? section.allowed_prefix : section.prefix) + key;
    const EtcdOption* const option = FindEtcdOption(name);
    if (option == nullptr || name == "enable-v2") {  // the latter is in etcd's sample; etcd 3.6 knows it no more
      settings_.remarks.push_back(key + " in " + path_ + " is unknown and ignored, as in etcd 3.6");
      return Status::Ok();
    }
    if (IsNull(value)) return Status::Ok();
    std::string text;
    if (value.type == YAML_SCALAR_NODE) text = AsFlag(*option, TextOf(value));
    if (value.type == YAML_SEQUENCE_NODE) {
      for (const int* item = value.data.sequence.items.start; item != value.data.sequence.items.top; ++item) {
        const yaml_node_t& part = At(*item);
        if (part.type != YAML_SCALAR_NODE) return ErrorAt(part.start_mark, key + " must be a list of words");
        text += (text.empty() ? "" : ",") + TextOf(part);
      }
    }
    if (value.type == YAML_MAPPING_NODE) return ErrorAt(value.start_mark, key + " has one value, not several by name");
    const Status checked = text.empty() ? Status::Ok() : CheckEtcdValue(*option, text);
    if (!checked.ok()) return ErrorAt(value.start_mark, key + ": " + checked.message());
    if (!text.empty()) settings_.given[name] = text;
    return Status::Ok();
  }

  const std::string path_;
  yaml_document_t document_{};
  EtcdSettings settings_;
};

}  // namespace

Result<EtcdSettings> ReadEtcdFile(const std::string& path) {
  Result<std::string> bytes = env::ReadFileBytes(path);
  if (!bytes.ok()) return Status::InvalidArgument("open " + path + ": " + bytes.status().message());
  const Result<std::string> text = PlainText(*std::move(bytes), path);
  if (!text.ok()) return text.status();
  return YamlFile(path).Read(*text);
}

}  // namespace quorate::cli
