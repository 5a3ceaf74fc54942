// Input: a request's JSON, read as Consul reads it: names in any case and with or without underscores, null as absent.
//
// For frontend/consul and the tools that speak its API. No thread rule. The first thing that is wrong is kept, and
// asked for once at the end; until then what is wrong reads as absent.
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

// Good as long as its Input.
class Value {
 public:
  explicit operator bool() const { return node_ != nullptr && node_->kind != json::Kind::kNull; }
  bool is_present() const { return node_ != nullptr; }  // if only as null
  json::Kind kind() const { return node_ == nullptr ? json::Kind::kNull : node_->kind; }
  std::string_view raw() const;

  Value operator[](const char* name) const;
  std::optional<Value> Member(std::string_view name) const;  // spelt just so
  std::vector<Value> Items() const;
  std::vector<std::pair<std::string, Value>> Members() const;  // sorted by name, each once

  std::string Text() const;
  std::string Base64() const;
  bool Bool() const;
  std::int64_t Number() const;
  std::uint64_t Unsigned() const;
  double Double() const;
  std::uint64_t Duration() const;  // Go's text, or nanoseconds; one below zero is 0
  std::int64_t Time() const;       // RFC 3339, as nanoseconds since 1970
  Strings List() const;
  Pairs Map() const;

  // Fails on a member that nobody has asked for, unless it is one of these.
  void RejectUnknownFields(std::initializer_list<const char*> ignored = {}) const;
  void Fail(std::string reason) const;

 private:
  friend class Input;
  Value(Input* input, const json::Node* node, const char* name) : input_(input), node_(node), name_(name) {}
  bool ExpectKind(json::Kind kind, const char* type) const;
  void FailTypeMismatch(const char* type) const;
  std::vector<std::uint32_t> Children() const;
  template <class Type>
  Type Numeric(const char* type) const;

  Input* input_;
  const json::Node* node_;
  const char* name_;
};

class Input {
 public:
  explicit Input(std::string_view text);  // which outlives it
  Input(const Input&) = delete;
  Input& operator=(const Input&) = delete;

  Value root() { return {this, document_.nodes.empty() ? nullptr : document_.nodes.data(), ""}; }
  Value operator[](const char* name) { return root()[name]; }
  Status status(const char* prefix = "Request decode failed: ") const;  // INVALID_ARGUMENT

 private:
  friend class Value;
  json::Document document_;
  std::vector<bool> accessed_;  // by node
  std::string error_;
};

}  // namespace quorate::frontend::consul
