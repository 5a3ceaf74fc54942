#include "frontend/consul/prepared.h"

#include <algorithm>
#include <optional>

#include "frontend/consul/pattern.h"
#include "frontend/consul/texts.h"

namespace quorate::frontend::consul {
namespace {

struct Blanks {
  std::string_view name, prefix;
  Texts groups;

  std::optional<std::string_view> Find(std::string_view blank) const {
    if (blank == "name.full") return name;
    if (blank == "name.prefix") return prefix;
    if (blank == "name.suffix") return name.substr(prefix.size());
    if (blank == "agent.segment") return "";
    constexpr std::string_view kMatch = "match(";
    if (!blank.starts_with(kMatch) || !blank.ends_with(')')) return std::nullopt;
    const Result<std::uint64_t> group =
        ParseUnsigned(Trim(blank.substr(kMatch.size(), blank.size() - kMatch.size() - 1)));
    if (!group.ok()) return std::nullopt;
    return *group < groups.size() ? std::string_view(groups[*group]) : "";
  }

  Status Fill(std::string* text) const {
    std::string filled;
    std::string_view rest = *text;
    for (std::size_t at = rest.find("${"); at != rest.npos; at = rest.find("${")) {
      const std::size_t end = rest.find('}', at);
      const auto value = end == rest.npos ? std::nullopt : Find(Trim(rest.substr(at + 2, end - at - 2)));
      if (!value) return Error("Bad format '" + *text + "' in Service");
      filled.append(rest.substr(0, at)).append(*value);
      rest.remove_prefix(end + 1);
    }
    *text = filled.append(rest);
    return {};
  }
};

bool IsWantedBy(const PreparedQuery& query, const Instance& instance) {
  const auto good = [&query](const Check* check) {
    return (query.only_passing ? check->status == kPassing : check->status != kCritical) ||
           std::ranges::count(query.ignored_checks, check->id) != 0;
  };
  const auto fits = [&instance](std::string_view tag) {
    return tag.starts_with('!') ? !HasTag(*instance.service, tag.substr(1)) : HasTag(*instance.service, tag);
  };
  return std::ranges::all_of(instance.checks, good) && std::ranges::all_of(query.tags, fits) &&
         HasAll(instance.node->meta, query.node_meta) && HasAll(instance.service->meta, query.service_meta);
}

}  // namespace

Result<PreparedQuery> FillTemplate(PreparedQuery query, std::string_view name) {
  if (query.template_type.empty()) return query;
  if (query.template_type != "name_prefix_match") return Error("Bad Template.Type '" + query.template_type + "'");
  Blanks blanks{name, query.name, {}};
  if (!query.regexp.empty()) {
    const Pattern pattern(query.regexp);
    if (!pattern.fault().empty()) return Error("Bad Regexp: " + pattern.fault());
    blanks.groups = pattern.Groups(name);
  }
  for (std::string* text : {&query.service, &query.near}) RETURN_IF_ERROR(blanks.Fill(text));
  for (Texts* texts : {&query.tags, &query.ignored_checks, &query.datacenters}) {
    for (std::string& text : *texts) RETURN_IF_ERROR(blanks.Fill(&text));
  }
  for (Pairs* pairs : {&query.node_meta, &query.service_meta}) {
    for (Pair& pair : *pairs) RETURN_IF_ERROR(blanks.Fill(&pair.value));
  }
  if (query.remove_empty_tags) std::erase(query.tags, "");
  return query;
}

Result<PreparedQuery> ResolveQuery(const Store& store, std::string_view name) {
  const std::string lower = Lower(name);
  if (const PreparedQuery* query = store.Find<PreparedQuery>(lower)) {
    if (query->template_type.empty()) return *query;
    return Error("prepared query templates can only be resolved up by name, not by ID");
  }
  const PreparedQuery* best = store.Linked<PreparedQuery>(By::kName, lower).first();
  for (const PreparedQuery& form : store.Linked<PreparedQuery>(By::kOrder)) {
    if ((best == nullptr || form.name.size() > best->name.size()) && lower.starts_with(Lower(form.name))) best = &form;
  }
  if (best == nullptr || name.size() > kNameBytesMax) return Status::NotFound("Query not found");
  return FillTemplate(*best, name);
}

std::vector<Instance> RunQuery(const Store& store, const PreparedQuery& query) {
  std::vector<Instance> instances = InstancesOf(store, query.service);
  std::erase_if(instances, [&query](const Instance& instance) { return !IsWantedBy(query, instance); });
  return instances;
}

}  // namespace quorate::frontend::consul
