#include "coord/consul/records.h"

#include <tuple>
#include <type_traits>

#include "coord/rows.h"

namespace quorate::coord {

template <>
inline constexpr auto kFields<consul::Pair> = std::tuple(&consul::Pair::name, &consul::Pair::value);
template <>
inline constexpr auto kFields<consul::Entry> =
    std::tuple(&consul::Entry::key, &consul::Entry::value, &consul::Entry::flags, &consul::Entry::session,
               &consul::Entry::lock_index, &consul::Entry::create_index, &consul::Entry::modify_index);
template <>
inline constexpr auto kFields<consul::Session> =
    std::tuple(&consul::Session::id, &consul::Session::name, &consul::Session::node, &consul::Session::lock_delay_ns,
               &consul::Session::deletes_keys, &consul::Session::ttl, &consul::Session::ttl_ns,
               &consul::Session::node_checks, &consul::Session::service_checks, &consul::Session::checks,
               &consul::Session::create_index, &consul::Session::modify_index);
template <>
inline constexpr auto kFields<consul::Node> = std::tuple(
    &consul::Node::name, &consul::Node::id, &consul::Node::address, &consul::Node::datacenter,
    &consul::Node::tagged_addresses, &consul::Node::meta, &consul::Node::create_index, &consul::Node::modify_index);
template <>
inline constexpr auto kFields<consul::TaggedAddress> =
    std::tuple(&consul::TaggedAddress::tag, &consul::TaggedAddress::address, &consul::TaggedAddress::port);
template <>
inline constexpr auto kFields<consul::NamedPort> =
    std::tuple(&consul::NamedPort::name, &consul::NamedPort::port, &consul::NamedPort::is_default);
template <>
inline constexpr auto kFields<consul::Service> =
    std::tuple(&consul::Service::node, &consul::Service::id, &consul::Service::name, &consul::Service::tags,
               &consul::Service::address, &consul::Service::port, &consul::Service::tagged_addresses,
               &consul::Service::meta, &consul::Service::weight_passing, &consul::Service::weight_warning,
               &consul::Service::tag_override, &consul::Service::create_index, &consul::Service::modify_index);
template <>
inline constexpr auto kFields<consul::CheckDefinition> = std::tuple(
    &consul::CheckDefinition::http, &consul::CheckDefinition::method, &consul::CheckDefinition::body,
    &consul::CheckDefinition::header, &consul::CheckDefinition::tls_skip_verify, &consul::CheckDefinition::tcp,
    &consul::CheckDefinition::grpc, &consul::CheckDefinition::grpc_tls, &consul::CheckDefinition::alias_node,
    &consul::CheckDefinition::alias_service, &consul::CheckDefinition::interval_ns,
    &consul::CheckDefinition::timeout_ns, &consul::CheckDefinition::ttl_ns,
    &consul::CheckDefinition::deregister_after_ns, &consul::CheckDefinition::successes_before_passing,
    &consul::CheckDefinition::failures_before_critical, &consul::CheckDefinition::output_max);
template <>
inline constexpr auto kFields<consul::Check> = std::tuple(
    &consul::Check::node, &consul::Check::id, &consul::Check::name, &consul::Check::status, &consul::Check::notes,
    &consul::Check::output, &consul::Check::service_id, &consul::Check::service_name, &consul::Check::service_tags,
    &consul::Check::type, &consul::Check::definition, &consul::Check::definition_hidden, &consul::Check::run_by_agent,
    &consul::Check::create_index, &consul::Check::modify_index);
template <>
inline constexpr auto kFields<consul::Event> =
    std::tuple(&consul::Event::id, &consul::Event::name, &consul::Event::payload, &consul::Event::node_filter,
               &consul::Event::service_filter, &consul::Event::tag_filter, &consul::Event::create_index,
               &consul::Event::modify_index);
template <>
inline constexpr auto kFields<consul::PreparedQuery> = std::tuple(
    &consul::PreparedQuery::id, &consul::PreparedQuery::name, &consul::PreparedQuery::session,
    &consul::PreparedQuery::token, &consul::PreparedQuery::template_type, &consul::PreparedQuery::regexp,
    &consul::PreparedQuery::remove_empty_tags, &consul::PreparedQuery::service, &consul::PreparedQuery::near,
    &consul::PreparedQuery::only_passing, &consul::PreparedQuery::tags, &consul::PreparedQuery::ignored_checks,
    &consul::PreparedQuery::node_meta, &consul::PreparedQuery::service_meta, &consul::PreparedQuery::nearest_n,
    &consul::PreparedQuery::datacenters, &consul::PreparedQuery::dns_ttl, &consul::PreparedQuery::create_index,
    &consul::PreparedQuery::modify_index);
template <>
inline constexpr auto kFields<consul::Policy> =
    std::tuple(&consul::Policy::id, &consul::Policy::name, &consul::Policy::description, &consul::Policy::rules,
               &consul::Policy::datacenters, &consul::Policy::create_index, &consul::Policy::modify_index);
template <>
inline constexpr auto kFields<consul::AclIdentity> =
    std::tuple(&consul::AclIdentity::name, &consul::AclIdentity::datacenters);
template <>
inline constexpr auto kFields<consul::TemplateVariables> =
    std::tuple(&consul::TemplateVariables::present, &consul::TemplateVariables::name);
template <>
inline constexpr auto kFields<consul::TemplatedPolicy> =
    std::tuple(&consul::TemplatedPolicy::template_name, &consul::TemplatedPolicy::variables,
               &consul::TemplatedPolicy::datacenters);
template <>
inline constexpr auto kFields<consul::Grants> =
    std::tuple(&consul::Grants::policies, &consul::Grants::services, &consul::Grants::nodes);
template <>
inline constexpr auto kFields<consul::Role> =
    std::tuple(&consul::Role::id, &consul::Role::name, &consul::Role::description, &consul::Role::grants,
               &consul::Role::create_index, &consul::Role::modify_index);
template <>
inline constexpr auto kFields<consul::Token> = std::tuple(
    &consul::Token::id, &consul::Token::secret, &consul::Token::description, &consul::Token::grants,
    &consul::Token::roles, &consul::Token::legacy_type, &consul::Token::legacy_rules, &consul::Token::local,
    &consul::Token::created_ns, &consul::Token::expires_ns, &consul::Token::create_index, &consul::Token::modify_index);
template <>
inline constexpr auto kFields<consul::AuthMethod> =
    std::tuple(&consul::AuthMethod::id, &consul::AuthMethod::type, &consul::AuthMethod::display_name,
               &consul::AuthMethod::description, &consul::AuthMethod::token_ttl_ns, &consul::AuthMethod::token_locality,
               &consul::AuthMethod::token_name_format, &consul::AuthMethod::config, &consul::AuthMethod::create_index,
               &consul::AuthMethod::modify_index);
template <>
inline constexpr auto kFields<consul::BindingRule> = std::tuple(
    &consul::BindingRule::id, &consul::BindingRule::description, &consul::BindingRule::auth_method,
    &consul::BindingRule::selector, &consul::BindingRule::bind_type, &consul::BindingRule::bind_name,
    &consul::BindingRule::bind_variables, &consul::BindingRule::create_index, &consul::BindingRule::modify_index);
template <>
inline constexpr auto kFields<consul::Note> =
    std::tuple(&consul::Note::id, &consul::Note::text, &consul::Note::create_index, &consul::Note::modify_index);
template <>
inline constexpr auto kFields<consul::Timer> = std::tuple(&consul::Timer::name, &consul::Timer::due_ns);
template <>
inline constexpr auto kFields<consul::TopicMark> = std::tuple(&consul::TopicMark::topic, &consul::TopicMark::index);
template <>
inline constexpr auto kFields<consul::Tombstone> = std::tuple(&consul::Tombstone::topic, &consul::Tombstone::index);
template <>
inline constexpr auto kFields<consul::TombstoneRange> =
    std::tuple(&consul::TombstoneRange::first, &consul::TombstoneRange::last, &consul::TombstoneRange::index);

namespace consul {
namespace {

// A service, role or token has this format if any of its extension fields is set. Those fields follow the ones in
// kFields. All other records keep format 1, so that every version stores the same bytes for them.
constexpr char kExtendedRowVersion = 2;

template <class Record>
concept Extensible = std::is_same_v<Record, Service> || std::is_same_v<Record, Role> || std::is_same_v<Record, Token>;

// Returns references to the extension fields of a record.
template <class Record>
auto ExtensionOf(Record& record) {
  if constexpr (requires { record.ports; }) {
    return std::tie(record.ports);
  } else if constexpr (requires { record.auth_method; }) {
    return std::tie(record.grants.templated, record.name, record.auth_method);
  } else {
    return std::tie(record.grants.templated);
  }
}

template <class Record>
bool HasExtension(const Record& record) {
  return std::apply([](const auto&... field) { return (!field.empty() || ...); }, ExtensionOf(record));
}

template <class Record>
void EncodeExtendedRow(const Record& record, Writer* out) {
  out->Put8(kExtendedRowVersion);
  EncodeFields(record, out);
  std::apply([out](const auto&... field) { (EncodeField(field, out), ...); }, ExtensionOf(record));
}

template <class Record>
std::optional<Record> DecodeExtendedRow(std::string_view row) {
  BodyReader in(row.substr(1));
  Record record;
  DecodeFields(&in, &record);
  std::apply([&in](auto&... field) { (DecodeField(&in, &field), ...); }, ExtensionOf(record));
  return in.Done() && HasExtension(record) ? std::optional(std::move(record)) : std::nullopt;
}

}  // namespace

template <class Record>
void EncodeRow(const Record& record, Writer* out) {
  if constexpr (Extensible<Record>) {
    if (HasExtension(record)) {
      EncodeExtendedRow(record, out);
      return;
    }
  }
  out->Put8(kFieldsRowVersion);
  EncodeField(record, out);
}

template <class Record>
PackedRecord Pack(const Record& record) {
  Writer out;
  EncodeRow(record, &out);
  return {Record::kKind, std::move(out).Take()};
}

template <class Record>
std::optional<Record> Unpack(const PackedRecord& packed) {
  if (packed.kind != Record::kKind) return std::nullopt;
  if constexpr (Extensible<Record>) {
    if (packed.bytes.starts_with(kExtendedRowVersion)) return DecodeExtendedRow<Record>(packed.bytes);
  }
  return DecodeFieldsRow<Record>(packed.bytes);
}

std::uint32_t LevelNeededBy(const PackedRecord& packed) {
  if (packed.kind == RecordKind::kAuthMethod || packed.kind == RecordKind::kBindingRule) return kLoginLevel;
  if (!packed.bytes.starts_with(kExtendedRowVersion)) return 0;
  return packed.kind == RecordKind::kService ? kNamedPortsLevel : kLoginLevel;
}

template <class Record>
std::string KeyOf(const Record& record) {
  if constexpr (std::is_same_v<Record, Entry>) {
    return record.key;
  } else if constexpr (std::is_same_v<Record, Node>) {
    return Lower(record.name);
  } else if constexpr (std::is_same_v<Record, Service> || std::is_same_v<Record, Check>) {
    return NodeScopedKey(record.node, record.id);
  } else if constexpr (std::is_same_v<Record, Event>) {
    return OrderedNumber(record.create_index);
  } else if constexpr (std::is_same_v<Record, Timer>) {
    return record.name;
  } else if constexpr (std::is_same_v<Record, TombstoneRange>) {
    return record.last;
  } else if constexpr (requires { record.topic; }) {
    return record.topic;
  } else {
    return Lower(record.id);
  }
}

#define QUORATE_INSTANTIATE(Record)                           \
  template void EncodeRow(const Record&, Writer*);            \
  template PackedRecord Pack(const Record&);                  \
  template std::optional<Record> Unpack(const PackedRecord&); \
  template std::string KeyOf(const Record&);
QUORATE_CONSUL_RECORDS(QUORATE_INSTANTIATE)
#undef QUORATE_INSTANTIATE

std::string Lower(std::string_view text) {
  std::string lower(text);
  for (char& ch : lower) {
    if (ch >= 'A' && ch <= 'Z') ch = static_cast<char>(ch - 'A' + 'a');
  }
  return lower;
}

std::string NodeScopedKey(std::string_view node, std::string_view id) {
  return Lower(node) + '\0' + Lower(id);
}

}  // namespace consul
}  // namespace quorate::coord
