#include "frontend/consul/rules.h"

#include <algorithm>
#include <array>
#include <utility>

#include "frontend/consul/lexer.h"
#include "frontend/consul/options.h"
#include "frontend/consul/text_util.h"
#include "frontend/json/scanner.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::array<std::string_view, 10> kResourceNames{"agent",   "event",   "key", "node",    "query",
                                                          "service", "session", "acl", "keyring", "operator"};
constexpr std::array<std::string_view, 4> kLevelNames{"read", "list", "write", "deny"};
constexpr std::string_view kPrefixSuffix = "_prefix";
constexpr int kRulesDepthMax = 16;
constexpr std::size_t kRuleNameBytesMax = 1'024;

// RulesParser handles both HCL and JSON, because each assigns values to paths of names. For example, `key "a" { policy
// = "read" }` assigns "read" to the path key, a, policy.
class RulesParser {
 public:
  RulesParser(std::string_view text, Syntax syntax) : in_(text), syntax_(syntax) {}

  Result<std::vector<Rule>> Run() && {
    in_.Consume("\xef\xbb\xbf");  // Skip the byte order mark that Windows editors add.
    if (in_.Consume("{")) ParseBlock(0);
    while (!in_.AtEnd()) ParseMember(0);
    if (!in_.error().empty()) return Error("Failed to parse ACL rules: " + in_.error());
    if (!invalid_rule_error_.empty()) return Error(invalid_rule_error_);
    return std::move(rules_);
  }

 private:
  void ParseBlock(int depth) {
    const std::size_t before = rule_count_;
    while (in_.error().empty() && !in_.Consume("}")) ParseMember(depth);
    // Reject a block whose "policy" is missing or misspelled.
    if (path_.size() == 2 && rule_count_ == before) AddRule("");
  }

  void ParseMember(int depth) {
    if (depth > kRulesDepthMax) return in_.Fail("they are nested too deeply");
    if (path_.size() < 2) same_name_ = false;
    if (path_.emplace_back(in_.ReadString("-.")).size() > kRuleNameBytesMax) in_.Fail("a name is too long");
    if (in_.Consume("=") || in_.Consume(":")) {
      ParseValue(depth + 1);
    } else if (in_.Consume("{")) {
      ParseBlock(depth + 1);
    } else {
      ParseMember(depth + 1);
    }
    path_.pop_back();
    in_.Consume(",");
  }

  void ParseValue(int depth) {
    if (in_.Consume("{")) return ParseBlock(depth);
    if (depth <= kRulesDepthMax && in_.Consume("[")) {
      for (; in_.error().empty() && !in_.Consume("]"); in_.Consume(",")) ParseValue(depth + 1);
      return;
    }
    const std::string value = in_.ReadString("-.");
    if (path_.size() == 3 ? path_[2] == "policy" || path_[2] == "Policy"
                          : path_.size() < 3 && !value.empty() && value != "null")
      AddRule(value);
  }

  void AddRule(const std::string& level_name) {
    ++rule_count_;
    const std::string kind = Lower(path_[0]);
    const bool prefix = kind.ends_with(kPrefixSuffix);
    const auto* const resource =
        std::ranges::find(kResourceNames, kind.substr(0, kind.size() - (prefix ? kPrefixSuffix.size() : 0)));
    if (resource == kResourceNames.end()) return;
    const auto* const level = std::ranges::find(kLevelNames, level_name);
    const std::string_view name = path_.size() > 1 ? std::string_view(path_[1]) : "";
    Rule rule{static_cast<Resource>(resource - kResourceNames.begin()),
              {},
              prefix || syntax_ == Syntax::kLegacy,
              static_cast<AccessLevel>(level - kLevelNames.begin())};
    // Resources without names have no prefix rules. Consul ignores `acl_prefix` like any other unknown keyword.
    if (prefix && rule.resource >= Resource::kAcl) return;
    if (level == kLevelNames.end() || (rule.level == AccessLevel::kList && rule.resource != Resource::kKey) ||
        path_.size() != (rule.resource < Resource::kAcl ? 3 : 1)) {
      invalid_rule_error_ = "Invalid " + kind + " policy: " + json::Quoted(level_name) + " for " + json::Quoted(name);
    } else if (syntax_ == Syntax::kCurrent || (!prefix && rule.resource != Resource::kAcl)) {
      // Merge all levels given for one name into one rule, so that a long name is not copied for each.
      if (!std::exchange(same_name_, true)) rules_.emplace_back(rule).name = name;
      rules_.back().level = std::max(rules_.back().level, rule.level);
    }
  }

  Lexer in_;
  const Syntax syntax_;
  std::vector<std::string> path_;
  std::vector<Rule> rules_;
  std::size_t rule_count_ = 0;
  bool same_name_ = false;  // True if the last rule has the resource and name that are currently in path_.
  std::string invalid_rule_error_;
};

}  // namespace

Result<std::vector<Rule>> ParseRules(std::string_view text, Syntax syntax) {
  return RulesParser(text, syntax).Run();
}

std::string FormatRules(const std::vector<Rule>& rules) {
  std::string text;
  for (const Rule& rule : rules) {
    const bool named = rule.resource < Resource::kAcl;
    text.append(text.empty() ? "" : "\n\n").append(kResourceNames[static_cast<std::size_t>(rule.resource)]);
    if (named)
      text.append(rule.prefix ? kPrefixSuffix : "").append(" ").append(json::Quoted(rule.name)).append(" {\n  policy");
    text.append(" = \"").append(kLevelNames[static_cast<std::size_t>(rule.level)]).append(named ? "\"\n}" : "\"");
  }
  return text;
}

std::vector<Rule> ManagementRules() {
  std::vector<Rule> rules(kResourceNames.size());
  for (std::size_t i = 0; i < rules.size(); ++i) rules[i] = {static_cast<Resource>(i), "", true, AccessLevel::kWrite};
  return rules;
}

}  // namespace quorate::frontend::consul
