#include "frontend/consul/routes/filter_fields.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>

#include "coord/consul/check_tags.h"
#include "frontend/consul/login/claims.h"

namespace quorate::frontend::consul {
namespace fields {
namespace {

using Type = FilterField::Type;
using Each = FilterField::Each;
using Arguments = FilterField::Arguments;
using Collection = FilterField::Collection;
using Content = FilterField::Content;

template <class Record>
const Record& RecordOf(const FilterItem& item) {
  return *std::get<const Record*>(std::tuple(item.node, item.service, item.check, item.port, item.identity));
}

// These return the value that a map has for `key`, or null.
const std::string* Find(const Pairs& pairs, std::string_view key) {
  const auto found = std::ranges::lower_bound(pairs, key, {}, &Pair::name);
  return found != pairs.end() && found->name == key ? &found->value : nullptr;
}
const TaggedAddress* Find(const std::vector<TaggedAddress>& addresses, std::string_view key) {
  const auto found = std::ranges::lower_bound(addresses, key, {}, &TaggedAddress::tag);
  return found != addresses.end() && found->tag == key ? &*found : nullptr;
}
template <class Mapped>
const Mapped* Find(const std::map<std::string, Mapped>& map, std::string_view key) {
  const auto found = map.find(std::string(key));
  return found == map.end() ? nullptr : &found->second;
}

template <class Member>
constexpr Type TypeOf() {
  if (std::is_same_v<Member, std::string>) return Type::kText;
  if (std::is_same_v<Member, bool>) return Type::kBool;
  return std::is_integral_v<Member> ? Type::kNumber : Type::kCollection;
}

template <class Member>
Content ContentOf(const Member& member, const Arguments& arguments) {
  if constexpr (TypeOf<Member>() == Type::kText) {
    return std::string_view(member);
  } else if constexpr (TypeOf<Member>() == Type::kBool) {
    return member;
  } else if constexpr (TypeOf<Member>() == Type::kNumber) {
    return static_cast<std::int64_t>(member);
  } else if constexpr (std::is_same_v<Member, PackedStrings> || std::is_same_v<Member, Strings>) {
    Collection list{.empty = member.empty()};
    for (const std::string_view text : member) {
      list.contains_value = list.contains_value || text == arguments.value;
      list.work += text.size() + 1;
    }
    return list;
  } else {
    return Collection{member.empty(), Find(member, arguments.value) != nullptr};
  }
}

// Adds fields to a schema. Their selectors all begin with `prefix`.
class Builder {
 public:
  Builder(FilterSchema& schema, std::string prefix, Each each = Each::kNothing)
      : schema_(schema), prefix_(std::move(prefix)), each_(each) {}

  Builder Below(const std::string& prefix, Each each = Each::kNothing) const {
    return {schema_, prefix_ + prefix, each};
  }

  void Add(const std::string& name, Type type, std::function<Content(const FilterItem&, const Arguments&)> read) const {
    schema_.push_back({std::ranges::to<Strings>(std::views::split(prefix_ + name, '.')), type, each_, std::move(read)});
  }
  template <class Record, class Member>
  void Add(const std::string& name, Member Record::*member) const {
    Add(name, TypeOf<Member>(), [member](const FilterItem& item, const Arguments& arguments) {
      return ContentOf(RecordOf<Record>(item).*member, arguments);
    });
  }
  // Adds the field that `project` takes from the value of a map.
  template <class Record, class Map, class Projection>
  void AddMapped(const std::string& name, Map Record::*map, Projection project) const {
    using Member = std::remove_cvref_t<std::invoke_result_t<Projection, decltype(*Find(std::declval<Map>(), ""))>>;
    Add(name, TypeOf<Member>(), [map, project](const FilterItem& item, const Arguments& arguments) {
      const auto* mapped = Find(RecordOf<Record>(item).*map, arguments.key);
      return mapped == nullptr ? Content() : ContentOf(std::invoke(project, *mapped), arguments);
    });
  }
  template <class Record, class Map>
  void AddMap(const std::string& name, Map Record::*map) const {
    Add(name, map);
    AddMapped(name + ".*", map, std::identity());
  }
  template <class Record>
  void AddIndexes() const {
    Add("CreateIndex", &Record::create_index);
    Add("ModifyIndex", &Record::modify_index);
  }
  // Adds a field that always has the empty value of its type.
  template <class Member>
  void AddEmpty(const std::string& name) const {
    Add(name, TypeOf<Member>(), [](const FilterItem&, const Arguments& arguments) {
      static const Member empty{};
      return ContentOf(empty, arguments);
    });
  }

 private:
  FilterSchema& schema_;
  const std::string prefix_;
  const Each each_;
};

void AddNodeAddresses(const Builder& fields) {
  fields.Add("ID", &Node::id);
  fields.Add("Node", &Node::name);
  fields.Add("Address", &Node::address);
  fields.Add("Datacenter", &Node::datacenter);
  fields.AddMap("TaggedAddresses", &Node::tagged_addresses);
}

void AddNode(const Builder& fields) {
  AddNodeAddresses(fields);
  fields.AddMap("Meta", &Node::meta);
  fields.AddIndexes<Node>();
}

// Quorate has no service mesh. Its fields still exist, because clients' filters use them to exclude proxies.
void AddMeshFields(const Builder& fields) {
  for (const char* name :
       {"Kind", "Proxy.DestinationServiceName", "Proxy.DestinationServiceID", "Proxy.LocalServiceAddress"})
    fields.AddEmpty<std::string>(name);
  fields.AddEmpty<std::int64_t>("Proxy.LocalServicePort");
  fields.AddEmpty<Strings>("Proxy.Upstreams");
  fields.Below("Proxy.Upstreams.", Each::kUpstream).AddEmpty<std::string>("DestinationName");
  fields.AddEmpty<bool>("Connect.Native");
}

// Adds the fields that /v1/catalog/service shows with the prefix "Service", and the other routes without it.
void AddServiceDetails(const Builder& fields) {
  fields.Add("ID", &Service::id);
  fields.Add("Tags", &Service::tags);
  fields.Add("Address", &Service::address);
  fields.Add("TaggedAddresses", &Service::tagged_addresses);
  fields.AddMapped("TaggedAddresses.*.Address", &Service::tagged_addresses, &TaggedAddress::address);
  fields.AddMapped("TaggedAddresses.*.Port", &Service::tagged_addresses, &TaggedAddress::port);
  fields.AddMap("Meta", &Service::meta);
  fields.Add("Port", &Service::port);
  fields.Add("Weights.Passing", &Service::weight_passing);
  fields.Add("Weights.Warning", &Service::weight_warning);
  fields.Add("EnableTagOverride", &Service::tag_override);

  fields.Add("Ports", Type::kCollection,
             [](const FilterItem& item, const Arguments&) { return Collection{item.service->ports.empty()}; });
  const Builder port = fields.Below("Ports.", Each::kPort);
  port.Add("Name", &NamedPort::name);
  port.Add("Port", &NamedPort::port);
  port.Add("Default", &NamedPort::is_default);
  AddMeshFields(fields);
}

void AddService(const Builder& fields) {
  fields.Add("Service", &Service::name);
  AddServiceDetails(fields);
  fields.AddIndexes<Service>();
}

void AddCheck(const Builder& fields) {
  fields.Add("Node", &Check::node);
  fields.Add("CheckID", &Check::id);
  fields.Add("Name", &Check::name);
  fields.Add("Status", &Check::status);
  fields.Add("Notes", &Check::notes);
  fields.Add("Output", &Check::output);
  fields.Add("ServiceID", &Check::service_id);
  fields.Add("ServiceName", &Check::service_name);
  fields.Add("ServiceTags", Type::kCollection, [](const FilterItem& item, const Arguments& arguments) {
    return ContentOf(TagsOf(*item.check, item.service), arguments);
  });
  fields.Add("Type", &Check::type);
  fields.AddIndexes<Check>();
}

void AddCatalogService(const Builder& fields) {
  AddNodeAddresses(fields);
  fields.AddMap("NodeMeta", &Node::meta);
  fields.Add("ServiceName", &Service::name);
  AddServiceDetails(fields.Below("Service"));
  fields.AddIndexes<Service>();
}

void AddInstance(const Builder& fields) {
  AddNode(fields.Below("Node."));
  AddService(fields.Below("Service."));
  fields.Add("Checks", Type::kCollection, [](const FilterItem& item, const Arguments&) {
    return Collection{item.instance->checks.empty() && item.instance->node_checks == nullptr};
  });
  AddCheck(fields.Below("Checks.", Each::kCheck));
}

void AddLoginIdentity(const Builder& fields) {
  fields.AddMap("value", &LoginIdentity::values);
  fields.AddMap("list", &LoginIdentity::lists);
}

template <void (*kAddFields)(const Builder&)>
const FilterSchema& SchemaOf() {
  static const FilterSchema schema = [] {
    FilterSchema built;
    kAddFields(Builder(built, ""));
    return built;
  }();
  return schema;
}

}  // namespace
}  // namespace fields

const FilterSchema& NodeSchema() {
  return fields::SchemaOf<fields::AddNode>();
}

const FilterSchema& ServiceSchema() {
  return fields::SchemaOf<fields::AddService>();
}

const FilterSchema& CheckSchema() {
  return fields::SchemaOf<fields::AddCheck>();
}

const FilterSchema& CatalogServiceSchema() {
  return fields::SchemaOf<fields::AddCatalogService>();
}

const FilterSchema& InstanceSchema() {
  return fields::SchemaOf<fields::AddInstance>();
}

const FilterSchema& LoginIdentitySchema() {
  return fields::SchemaOf<fields::AddLoginIdentity>();
}

}  // namespace quorate::frontend::consul
