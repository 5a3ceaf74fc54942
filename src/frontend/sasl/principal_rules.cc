#include "frontend/sasl/principal_rules.h"

#include <re2/re2.h>

#include <utility>

#include "base/quantities.h"

namespace quorate::server::zookeeper {
namespace {

// Translates Java's references to groups, such as $1, to those of RE2.
std::string ToRewriteSyntax(std::string_view java) {
  std::string rewrite;
  for (std::size_t at = 0; at < java.size(); ++at) {
    const bool is_escape = java[at] == '\\' && at + 1 < java.size();
    if (is_escape) ++at;
    if (java[at] == '\\') rewrite += '\\';
    rewrite += java[at] == '$' && !is_escape ? '\\' : java[at];
  }
  return rewrite;
}

// Returns null if the rule lacks this part.
Result<std::shared_ptr<const RE2>> CompileRulePattern(re2::StringPiece text) {
  if (text.data() == nullptr) return std::shared_ptr<const RE2>();
  auto pattern = std::make_shared<const RE2>(text, RE2::Quiet);
  if (!pattern->ok()) return Status::InvalidArgument("a pattern is not supported: " + pattern->error());
  return pattern;
}

}  // namespace

Result<PrincipalRules> PrincipalRules::Parse(std::string_view text) {
  PrincipalRules parsed;
  parsed.rules_.clear();
  for (text = Trim(text); !text.empty(); text = Trim(text)) {
    ASSIGN_OR_RETURN(Rule rule, ConsumeRule(&text));
    parsed.rules_.push_back(std::move(rule));
  }
  return parsed;
}

Result<PrincipalRules::Rule> PrincipalRules::ConsumeRule(std::string_view* text) {
  constexpr std::string_view kDefaultRule = "DEFAULT";
  if (text->starts_with(kDefaultRule)) {
    text->remove_prefix(kDefaultRule.size());
    return Rule();
  }

  const Status invalid = Status::InvalidArgument("this is no valid rule: " + std::string(*text));
  const RE2 syntax(R"(RULE:\[([1-9]):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g?))?)");
  re2::StringPiece rest(text->data(), text->size()), filter, search;
  std::string format, replacement, flag;
  Rule rule;
  if (!RE2::Consume(&rest, syntax, &rule.component_count, &format, &filter, &search, &replacement, &flag))
    return invalid;
  *text = {rest.data(), rest.size()};

  rule.format = ToRewriteSyntax(format);
  rule.replacement = ToRewriteSyntax(replacement);
  rule.replaces_all = flag == "g";
  ASSIGN_OR_RETURN(rule.filter, CompileRulePattern(filter));
  ASSIGN_OR_RETURN(rule.search, CompileRulePattern(search));
  std::string ignored;
  const bool is_valid = std::cmp_less_equal(RE2::MaxSubmatch(rule.format), rule.component_count) &&
                        syntax.CheckRewriteString(rule.format, &ignored) &&
                        (rule.search == nullptr || rule.search->CheckRewriteString(rule.replacement, &ignored));
  if (!is_valid) return invalid;
  return rule;
}

std::optional<std::string> PrincipalRules::Apply(const Rule& rule, const std::vector<std::string>& components,
                                                 const std::string& realm) {
  if (components.size() != rule.component_count) return std::nullopt;
  std::vector<re2::StringPiece> parameters{realm};
  parameters.insert(parameters.end(), components.begin(), components.end());
  std::string name;
  static const RE2 kAnyPattern("");  // Rewrite is a method, although it uses no pattern.
  kAnyPattern.Rewrite(&name, rule.format, parameters.data(), static_cast<int>(parameters.size()));

  if (rule.filter != nullptr && !RE2::FullMatch(name, *rule.filter)) return std::nullopt;
  if (rule.search == nullptr) return name;
  if (rule.replaces_all) {
    RE2::GlobalReplace(&name, *rule.search, rule.replacement);
  } else {
    RE2::Replace(&name, *rule.search, rule.replacement);
  }
  return name;
}

std::optional<std::string> PrincipalRules::ShortName(const std::vector<std::string>& components,
                                                     const std::string& realm, bool is_default_realm) const {
  for (const Rule& rule : rules_) {
    if (rule.component_count == 0 && is_default_realm) return components.front();
    std::optional<std::string> name = Apply(rule, components, realm);
    if (!name) continue;
    return name->find_first_of("/@") == std::string::npos ? name : std::nullopt;
  }
  return std::nullopt;
}

}  // namespace quorate::server::zookeeper
