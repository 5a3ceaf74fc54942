#include "frontend/consul/input.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <map>

#include "base/base64.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::string_view kEmptyValues[] = {"null", "\"\"", "false", "0", "[]", "{}"};

bool NameMatches(std::string_view quoted, const char* name) {
  for (const unsigned char ch : quoted.substr(1, quoted.size() - 2)) {
    if (ch == '_') continue;
    if (*name == '\0' || std::tolower(ch) != std::tolower(*name)) return false;
    ++name;
  }
  return *name == '\0';
}

}  // namespace

Input::Input(std::string_view text) : document_{text, {}} {
  std::size_t at = 0;
  const json::Scanned scanned = json::ScanNext(&document_, &at, &error_);
  if (scanned == json::Scanned::kNothing) error_ = "EOF";
  if (scanned != json::Scanned::kValue) document_.nodes.clear();
  accessed_.resize(document_.nodes.size());
  read_raw_.resize(document_.nodes.size());
}

Status Input::status(const char* prefix) const {
  return error_.empty() ? Status() : BadRequest(prefix + error_);
}

void Value::Fail(std::string reason) const {
  if (input_->error_.empty()) input_->error_ = std::move(reason);
}

void Value::FailTypeMismatch(const char* type) const {
  constexpr const char* kKinds[] = {"null", "bool", "bool", "number", "string", "array", "object"};
  Fail(std::string("json: cannot unmarshal ") + kKinds[static_cast<std::size_t>(kind())] + " into Go " +
       (*name_ == '\0' ? "value" : "struct field .") + name_ + " of type " + type);
}

bool Value::ExpectKind(json::Kind wanted, const char* type) const {
  if (*this && kind() != wanted) FailTypeMismatch(type);
  return kind() == wanted;
}

std::string_view Value::raw() const {
  return is_present() ? input_->document_.TextOf(*node_) : std::string_view();
}

// Returns the node indexes of an array's items or of an object's keys. The value of a key is the node after it.
std::vector<std::uint32_t> Value::Children() const {
  const std::vector<json::Node>& nodes = input_->document_.nodes;
  const std::uint32_t to_value = kind() == json::Kind::kObject ? 1 : 0;
  std::vector<std::uint32_t> children;
  for (auto at = static_cast<std::uint32_t>(node_ - nodes.data()) + 1; at < node_->next; at = nodes[at + to_value].next)
    children.push_back(at);
  return children;
}

Value Value::operator[](const char* name) const {
  Value found(input_, nullptr, name);
  if (!ExpectKind(json::Kind::kObject, "struct")) return found;
  const json::Document& document = input_->document_;
  for (const std::uint32_t at : Children()) {
    if (!NameMatches(document.TextOf(document.nodes[at]), name)) continue;
    input_->accessed_[at] = true;
    found.node_ = &document.nodes[at + 1];
  }
  return found;
}

std::optional<Value> Value::Member(std::string_view name) const {
  if (kind() != json::Kind::kObject) return std::nullopt;
  const json::Document& document = input_->document_;
  for (const std::uint32_t at : Children()) {
    const std::string_view quoted = document.TextOf(document.nodes[at]);
    const bool plain = quoted.find('\\') == quoted.npos;
    if (plain ? quoted.substr(1, quoted.size() - 2) == name : json::Unescape(quoted) == name)
      return Value(input_, &document.nodes[at + 1], name_);
  }
  return std::nullopt;
}

void Value::RejectUnknownFields(std::initializer_list<const char*> ignored) const {
  if (kind() != json::Kind::kObject) return;
  for (const char* name : ignored) (*this)[name].ReadRaw();
  const json::Document& document = input_->document_;
  for (const std::uint32_t at : Children()) {
    // Newer clients send empty values for fields that only newer servers know.
    const std::string_view value = document.TextOf(document.nodes[at + 1]);
    if (input_->accessed_[at] || std::ranges::count(kEmptyValues, value) != 0) continue;
    return Fail("json: unknown field " + std::string(document.TextOf(document.nodes[at])));
  }
}

// Go's encoder writes the zero values of nested structs in full, so an object or array is empty if all its values are.
bool Value::IsEmpty() const {
  const json::Document& document = input_->document_;
  const json::Node* const end = document.nodes.data() + node_->next;
  return std::all_of(node_, end, [&document](const json::Node& node) {
    const std::string_view text = document.TextOf(node);
    const std::size_t next = document.text.find_first_not_of(" \t\r\n", node.end);
    const bool is_key = next != std::string_view::npos && document.text[next] == ':';
    return is_key || node.kind >= json::Kind::kArray || std::ranges::count(kEmptyValues, text) != 0 ||
           text == "\"0s\"" || text == "\"0001-01-01T00:00:00Z\"";
  });
}

// The recursion enters only fields that a parser has read, so the parser bounds its depth.
void Value::AddUnreadValues(const std::string& path, std::vector<std::pair<std::string, Value>>* values) const {
  if (kind() < json::Kind::kArray) return;
  const json::Document& document = input_->document_;
  for (const std::uint32_t at : Children()) {
    if (input_->read_raw_[at + (kind() == json::Kind::kObject ? 1 : 0)]) continue;
    if (kind() == json::Kind::kArray) {
      const Value item(input_, &document.nodes[at], name_);
      if (item.kind() == json::Kind::kObject) item.AddUnreadValues(path, values);
      continue;
    }
    const Value field(input_, &document.nodes[at + 1], name_);
    const std::string field_path = path + json::Unescape(document.TextOf(document.nodes[at]));
    if (input_->accessed_[at]) {
      field.AddUnreadValues(field_path + ".", values);
    } else if (!field.IsEmpty()) {
      values->emplace_back(field_path, field);
    }
  }
}

Strings Value::UnreadFields() const {
  Strings paths;
  for (auto& [path, value] : UnreadValues()) paths.push_back(std::move(path));
  return paths;
}

std::vector<std::pair<std::string, Value>> Value::UnreadValues() const {
  std::vector<std::pair<std::string, Value>> values;
  AddUnreadValues("", &values);
  return values;
}

std::string_view Value::ReadRaw() const {
  if (is_present()) input_->read_raw_[static_cast<std::size_t>(node_ - input_->document_.nodes.data())] = true;
  return raw();
}

std::vector<Value> Value::Items() const {
  std::vector<Value> items;
  if (!ExpectKind(json::Kind::kArray, "slice")) return items;
  for (const std::uint32_t at : Children()) items.push_back({input_, &input_->document_.nodes[at], name_});
  return items;
}

std::vector<std::pair<std::string, Value>> Value::Members() const {
  if (!ExpectKind(json::Kind::kObject, "map")) return {};
  const json::Document& document = input_->document_;
  std::map<std::string, Value> members;
  for (const std::uint32_t at : Children()) {
    members.insert_or_assign(json::Unescape(document.TextOf(document.nodes[at])),
                             Value(input_, &document.nodes[at + 1], name_));
    input_->accessed_[at] = true;
  }
  return {members.begin(), members.end()};
}

std::string Value::Text() const {
  return ExpectKind(json::Kind::kString, "string") ? json::Unescape(raw()) : std::string();
}

std::string Value::Base64() const {
  std::string bytes, error;
  if (!DecodeBase64(Text(), &bytes, &error)) Fail(std::move(error));
  return bytes;
}

bool Value::Bool() const {
  return kind() != json::Kind::kFalse && ExpectKind(json::Kind::kTrue, "bool");
}

template <class Type>
Type Value::Numeric(const char* type) const {
  Type number = 0;
  if (!ExpectKind(json::Kind::kNumber, type)) return number;
  const auto [end, error] = std::from_chars(raw().begin(), raw().end(), number);
  if (error != std::errc() || end != raw().end()) FailTypeMismatch(type);
  return number;
}

std::int64_t Value::Number() const {
  return Numeric<std::int64_t>("int");
}

std::uint64_t Value::Unsigned() const {
  return Numeric<std::uint64_t>("uint64");
}

double Value::Double() const {
  return Numeric<double>("float64");
}

std::uint64_t Value::Duration() const {
  if (kind() != json::Kind::kString) return static_cast<std::uint64_t>(std::clamp(Double(), 0.0, 9e18));
  if (raw() == "\"\"") return 0;
  const Result<std::int64_t> ns = ParseGoDuration(Text());
  if (!ns.ok()) Fail(ns.status().message());
  return ns.ok() && *ns > 0 ? static_cast<std::uint64_t>(*ns) : 0;
}

std::int64_t Value::Time() const {
  const std::optional<std::int64_t> ns = *this ? ParseTime(Text()) : 0;
  if (!ns) FailTypeMismatch("time.Time");
  return ns.value_or(0);
}

Strings Value::List() const {
  Strings strings;
  for (const Value& item : Items()) strings.push_back(item.Text());
  return strings;
}

Pairs Value::Map() const {
  Pairs pairs;
  for (const auto& [name, value] : Members()) pairs.push_back({name, value.Text()});
  return pairs;
}

}  // namespace quorate::frontend::consul
