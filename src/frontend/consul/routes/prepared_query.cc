#include "frontend/consul/routes/prepared_query.h"

#include <algorithm>
#include <optional>
#include <set>

#include "frontend/consul/pattern.h"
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
    for (std::size_t at = rest.find("${"); at != rest.npos; at = rest.find("${")) {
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

Result<const PreparedQuery*> FindQuery(const Store& store, std::string_view name) {
  const std::string lower = Lower(name);
  if (const PreparedQuery* query = store.Find<PreparedQuery>(lower)) {
    if (query->template_type.empty()) return query;
    return Error("prepared query templates can only be resolved up by name, not by ID");
  }
  for (std::size_t cut = 0; cut <= lower.size() && lower.size() <= kNameBytesMax; ++cut) {
    const std::string_view prefix(lower.data(), lower.size() - cut);
    for (const PreparedQuery& query : store.Lookup<PreparedQuery>(By::kName, prefix)) {
      if (cut == 0 || !query.template_type.empty()) return &query;
    }
  }
  return Status::NotFound("Query not found");
}

Result<PreparedQuery> ResolveQuery(const Store& store, std::string_view name) {
  const Result<const PreparedQuery*> query = FindQuery(store, name);
  if (!query.ok()) return query.status();
  return FillTemplate(**query, name);
}

std::vector<Instance> RunQuery(const Store& store, const PreparedQuery& query) {
  const std::set<std::string_view> ignored(query.ignored_checks.begin(), query.ignored_checks.end());
  CheckMatcher failing([&](const Check* check) {
    return (query.only_passing ? check->status != kPassing : check->status == kCritical) &&
           !ignored.contains(check->id);
  });
  TagMatcher tags;
  for (const std::string_view tag : query.tags) tag.starts_with('!') ? tags.Forbid(tag.substr(1)) : tags.Require(tag);
  const Node* node = nullptr;
  bool node_matches = false;
  std::vector<Instance> instances = InstancesOf(store, query.service);
  std::erase_if(instances, [&](const Instance& instance) {
    if (std::exchange(node, instance.node) != instance.node) node_matches = ContainsAll(node->meta, query.node_meta);
    return !node_matches || failing.Matches(instance) || !tags.Matches(*instance.service) ||
           !ContainsAll(instance.service->meta, query.service_meta);
  });
  return instances;
}

}  // namespace quorate::frontend::consul
