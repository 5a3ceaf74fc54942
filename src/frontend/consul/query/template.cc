#include "frontend/consul/query/template.h"

#include <optional>

#include "frontend/consul/query/pattern.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

// A template is filled in on the event loop for every HTTP or DNS request, and its cost is the product of its own size
// and that of the name.
constexpr std::size_t kPlaceholdersMax = 1'024, kInsertedBytesMax = kPlaceholdersMax * kNameBytesMax;
constexpr std::size_t kRegexpBytesMax = 512, kRegexpInstructionsMax = 4'000, kRegexpGroupsMax = 32;

struct QueryVariables {
  std::string_view name, prefix;
  Strings groups;
  std::size_t placeholders = 0, inserted_bytes = 0;  // Running totals.

  std::optional<std::string_view> Find(std::string_view placeholder) const {
    if (placeholder == "name.full") return name;
    if (placeholder == "name.prefix") return prefix;
    if (placeholder == "name.suffix") return name.substr(prefix.size());
    if (placeholder == "agent.segment") return "";
    constexpr std::string_view kMatch = "match(";
    if (!placeholder.starts_with(kMatch) || !placeholder.ends_with(')')) return std::nullopt;
    const Result<std::uint64_t> group =
        ParseUnsigned(Trim(placeholder.substr(kMatch.size(), placeholder.size() - kMatch.size() - 1)));
    if (!group.ok()) return std::nullopt;
    return *group < groups.size() ? std::string_view(groups[*group]) : "";
  }

  Status Fill(std::string* text) {
    std::string filled;
    std::string_view rest = *text;
    for (std::size_t at = rest.find('$'); at != rest.npos; at = rest.find('$')) {
      if (!rest.substr(at).starts_with("${")) {
        const bool is_escape = rest.substr(at).starts_with("$$");  // As in Consul, "$$" stands for one "$".
        filled.append(rest.substr(0, at + 1));
        rest.remove_prefix(is_escape ? at + 2 : at + 1);
        continue;
      }

      const std::size_t end = rest.find('}', at);
      const auto value = end == rest.npos ? std::nullopt : Find(Trim(rest.substr(at + 2, end - at - 2)));
      if (!value) return Error("Bad format '" + *text + "' in Service");
      ++placeholders;
      inserted_bytes += value->size();
      if (inserted_bytes > kInsertedBytesMax) return Error("quorate: a template inserts at most 1 MiB");
      filled.append(rest.substr(0, at)).append(*value);
      rest.remove_prefix(end + 1);
    }
    *text = filled.append(rest);
    return {};
  }
};

Status MatchRegexp(const std::string& regexp, QueryVariables* variables) {
  if (regexp.size() > kRegexpBytesMax) return Error("Bad Regexp: quorate takes at most 512 bytes");
  const Pattern pattern(regexp);
  if (!pattern.error().empty()) return Error("Bad Regexp: " + pattern.error());
  if (pattern.instructions() > kRegexpInstructionsMax || pattern.group_count() > kRegexpGroupsMax)
    return Error("Bad Regexp: it is too complex for quorate: use fewer groups and smaller repeat counts");
  variables->groups = pattern.Groups(variables->name);
  return {};
}

// Returns how many placeholders the query had.
Result<std::size_t> FillPlaceholders(PreparedQuery* query, std::string_view name) {
  if (query->template_type.empty()) return std::size_t{0};
  if (query->template_type != "name_prefix_match") return Error("Bad Template.Type '" + query->template_type + "'");
  QueryVariables variables{name, query->name, {}};
  if (!query->regexp.empty()) RETURN_IF_ERROR(MatchRegexp(query->regexp, &variables));
  for (std::string* text : {&query->service, &query->near}) RETURN_IF_ERROR(variables.Fill(text));
  for (Strings* strings : {&query->tags, &query->ignored_checks, &query->datacenters}) {
    for (std::string& text : *strings) RETURN_IF_ERROR(variables.Fill(&text));
  }
  for (Pairs* pairs : {&query->node_meta, &query->service_meta}) {
    for (Pair& pair : *pairs) RETURN_IF_ERROR(variables.Fill(&pair.value));
  }
  if (query->remove_empty_tags) std::erase(query->tags, "");
  return variables.placeholders;
}

}  // namespace

Result<PreparedQuery> FillTemplate(PreparedQuery query, std::string_view name) {
  RETURN_IF_ERROR(FillPlaceholders(&query, name).status());
  return query;
}

Status ValidateTemplate(const PreparedQuery& query) {
  PreparedQuery filled = query;
  const Result<std::size_t> placeholders = FillPlaceholders(&filled, query.name);
  if (!placeholders.ok() || *placeholders <= kPlaceholdersMax) return placeholders.status();
  return Error("quorate: a template has at most 1,024 placeholders");
}

}  // namespace quorate::frontend::consul
