// Input parses the JSON body of a request the way Consul does: field names match in any letter case and with or without
// underscores, and null counts as absent. It is not thread-safe.
//
// Accessors never fail. A value of the wrong type reads as absent, and the first such error is recorded. Read all
// fields first, and then check Input::status once.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "frontend/consul/options.h"
#include "frontend/json/scanner.h"

namespace quorate::frontend::consul {

class Input;

// Value refers to one JSON value, which may be absent. It is valid as long as its Input exists.
class Value {
 public:
  explicit operator bool() const { return node_ != nullptr && node_->kind != json::Kind::kNull; }
  bool is_present() const { return node_ != nullptr; }  // True even if the value is null.
  json::Kind kind() const { return node_ == nullptr ? json::Kind::kNull : node_->kind; }
  std::string_view raw() const;

  Value operator[](const char* name) const;
  std::optional<Value> Member(std::string_view name) const;  // Matches `name` exactly, unlike operator[].
  std::vector<Value> Items() const;
  std::vector<std::pair<std::string, Value>> Members() const;  // Sorted by name. The last duplicate wins.

  std::string Text() const;
  std::string Base64() const;
  bool Bool() const;
  std::int64_t Number() const;
  std::uint64_t Unsigned() const;
  double Double() const;
  std::uint64_t Duration() const;  // Accepts a Go duration string or nanoseconds. Negative values read as 0.
  std::int64_t Time() const;       // Converts RFC 3339 text to nanoseconds since 1970.
  Strings List() const;
  Pairs Map() const;

  // Records an error if the object has a non-empty field that has not been read and is not in `ignored`.
  void RejectUnknownFields(std::initializer_list<const char*> ignored = {}) const;
  // Returns the paths of the non-empty fields that have not been read, at any depth, such as "Proxy.Upstreams". A path
  // omits array positions, and appears once for each occurrence.
  Strings UnreadFields() const;
  std::vector<std::pair<std::string, Value>> UnreadValues() const;  // The same paths, each with its value.
  // Returns the value's JSON text, and counts all its fields as read.
  std::string_view ReadRaw() const;
  // Records `reason` as the Input's error, unless it already has one.
  void Fail(std::string reason) const;

 private:
  friend class Input;
  Value(Input* input, const json::Node* node, const char* name) : input_(input), node_(node), name_(name) {}
  bool ExpectKind(json::Kind kind, const char* type) const;
  void FailTypeMismatch(const char* type) const;
  std::vector<std::uint32_t> Children() const;
  bool IsEmpty() const;
  void AddUnreadValues(const std::string& path, std::vector<std::pair<std::string, Value>>* values) const;
  template <class Type>
  Type Numeric(const char* type) const;

  Input* input_;
  const json::Node* node_;
  const char* name_;
};

class Input {
 public:
  explicit Input(std::string_view text);  // `text` must outlive the Input.
  Input(const Input&) = delete;
  Input& operator=(const Input&) = delete;

  Value root() { return {this, document_.nodes.empty() ? nullptr : document_.nodes.data(), ""}; }
  Value operator[](const char* name) { return root()[name]; }
  Status status(const char* prefix = "Request decode failed: ") const;  // Returns the first error as INVALID_ARGUMENT.

 private:
  friend class Value;
  json::Document document_;
  std::vector<bool> accessed_, read_raw_;  // Indexed like document_.nodes.
  std::string error_;
};

}  // namespace quorate::frontend::consul
