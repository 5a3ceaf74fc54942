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
               &consul::Session::deletes, &consul::Session::ttl, &consul::Session::ttl_ns,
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
inline constexpr auto kFields<consul::Service> =
    std::tuple(&consul::Service::node, &consul::Service::id, &consul::Service::name, &consul::Service::tags,
               &consul::Service::address, &consul::Service::port, &consul::Service::tagged_addresses,
               &consul::Service::meta, &consul::Service::weight_passing, &consul::Service::weight_warning,
               &consul::Service::tag_override, &consul::Service::create_index, &consul::Service::modify_index);
template <>
inline constexpr auto kFields<consul::Definition> = std::tuple(
    &consul::Definition::http, &consul::Definition::method, &consul::Definition::body, &consul::Definition::header,
    &consul::Definition::tls_skip_verify, &consul::Definition::tcp, &consul::Definition::grpc,
    &consul::Definition::grpc_tls, &consul::Definition::alias_node, &consul::Definition::alias_service,
    &consul::Definition::interval_ns, &consul::Definition::timeout_ns, &consul::Definition::ttl_ns,
    &consul::Definition::deregister_after_ns, &consul::Definition::success_before, &consul::Definition::failures_before,
    &consul::Definition::output_max);
template <>
inline constexpr auto kFields<consul::Check> =
    std::tuple(&consul::Check::node, &consul::Check::id, &consul::Check::name, &consul::Check::status,
               &consul::Check::notes, &consul::Check::output, &consul::Check::service_id, &consul::Check::service_name,
               &consul::Check::service_tags, &consul::Check::type, &consul::Check::definition, &consul::Check::hidden,
               &consul::Check::by_agent, &consul::Check::create_index, &consul::Check::modify_index);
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
inline constexpr auto kFields<consul::Persona> = std::tuple(&consul::Persona::name, &consul::Persona::datacenters);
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
inline constexpr auto kFields<consul::Note> =
    std::tuple(&consul::Note::id, &consul::Note::text, &consul::Note::create_index, &consul::Note::modify_index);
template <>
inline constexpr auto kFields<consul::Timer> = std::tuple(&consul::Timer::name, &consul::Timer::due_ns);
template <>
inline constexpr auto kFields<consul::Mark> = std::tuple(&consul::Mark::topic, &consul::Mark::index);
template <>
inline constexpr auto kFields<consul::Tombstone> = std::tuple(&consul::Tombstone::topic, &consul::Tombstone::index);
template <>
inline constexpr auto kFields<consul::Gap> = std::tuple(&consul::Gap::first, &consul::Gap::last, &consul::Gap::index);

namespace consul {

template <class Record>
Packed Pack(const Record& record) {
  return {Record::kKind, EncodeFieldsRow(record)};
}

template <class Record>
std::optional<Record> Unpack(const Packed& packed) {
  return packed.kind == Record::kKind ? DecodeFieldsRow<Record>(packed.bytes) : std::nullopt;
}

template <class Record>
std::string KeyOf(const Record& record) {
  if constexpr (std::is_same_v<Record, Entry>) {
    return record.key;
  } else if constexpr (std::is_same_v<Record, Node>) {
    return Lower(record.name);
  } else if constexpr (std::is_same_v<Record, Service> || std::is_same_v<Record, Check>) {
    return OnNode(record.node, record.id);
  } else if constexpr (std::is_same_v<Record, Event>) {
    return OrderedNumber(record.create_index);
  } else if constexpr (std::is_same_v<Record, Timer>) {
    return record.name;
  } else if constexpr (std::is_same_v<Record, Gap>) {
    return record.last;
  } else if constexpr (requires { record.topic; }) {
    return record.topic;
  } else {
    return Lower(record.id);
  }
}

#define QUORATE_INSTANTIATE(Record)                     \
  template Packed Pack(const Record&);                  \
  template std::optional<Record> Unpack(const Packed&); \
  template std::string KeyOf(const Record&);
QUORATE_CONSUL_RECORDS(QUORATE_INSTANTIATE)
#undef QUORATE_INSTANTIATE

std::string Lower(std::string_view text) {
  std::string lower(text);
  for (char& letter : lower) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  }
  return lower;
}

std::string OnNode(std::string_view node, std::string_view id) {
  return Lower(node) + '\0' + Lower(id);
}

}  // namespace consul
}  // namespace quorate::coord
