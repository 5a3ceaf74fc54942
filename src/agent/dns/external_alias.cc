#include "agent/dns/external_alias.h"

#include <set>
#include <utility>

#include "frontend/dns/names.h"
#include "net/http/header_fields.h"

namespace quorate::cli::consul {
namespace {

using frontend::dns::kRecordHeaderBytes;
using frontend::dns::Read16;
using frontend::dns::Type;

constexpr std::size_t kAnswerCountOffset = 6, kAdditionalCountOffset = 10;
constexpr std::size_t kSrvFieldsBytes = 6;  // The priority, weight and port.

// Returns the offset after the name at `at`, which exceeds the message's size if the name is cut off.
std::size_t SkipDnsName(std::string_view message, std::size_t at) {
  while (at < message.size() && message[at] != 0) {
    const auto size = static_cast<unsigned char>(message[at]);
    if (size >= 0xc0) return at + frontend::dns::kPointerBytes;
    at += 1 + size;
  }
  return at + 1;
}

// Returns the part of each answer record that follows its name, or nothing if the message is malformed.
std::vector<std::string_view> AnswerBodies(std::string_view message) {
  std::vector<std::string_view> bodies;
  if (message.size() < frontend::dns::kHeaderBytes || Read16(message.substr(4)) != 1) return {};
  std::size_t at = SkipDnsName(message, frontend::dns::kHeaderBytes) + 4;
  for (std::size_t count = Read16(message.substr(kAnswerCountOffset)); count > 0; --count) {
    at = SkipDnsName(message, at);
    if (at + kRecordHeaderBytes > message.size()) return {};
    const std::size_t size = kRecordHeaderBytes + Read16(message.substr(at + kRecordHeaderBytes - 2));
    if (at + size > message.size()) return {};
    bodies.push_back(message.substr(at, size));
    at += size;
  }
  return bodies;
}

std::string MakeRecursiveQuery(std::size_t id, std::string_view name, Type type) {
  constexpr std::size_t kRecursionDesired = 0x0100, kClassInternet = 1;
  std::string message;
  for (const std::size_t field : {id, kRecursionDesired, 1UZ, 0UZ, 0UZ, 0UZ}) frontend::dns::Append16(field, &message);
  message += name;
  for (const std::size_t field : {static_cast<std::size_t>(type), kClassInternet})
    frontend::dns::Append16(field, &message);
  return message;
}

}  // namespace

std::vector<ExternalTarget> FindExternalTargets(const frontend::dns::Query& query, std::string_view response,
                                                const frontend::dns::Settings& settings) {
  const bool wants_addresses = query.type == Type::kA || query.type == Type::kAaaa || query.type == Type::kAny;
  const std::vector<std::string_view> answers = AnswerBodies(response);
  std::vector<ExternalTarget> targets;
  std::set<std::string> seen;
  for (const std::string_view& body : answers) {
    const Type type{Read16(body)};
    const bool is_alias = type == Type::kCname && wants_addresses && &body == &answers.back();
    const std::size_t name_begin = kRecordHeaderBytes + (is_alias ? 0 : kSrvFieldsBytes);
    if ((!is_alias && type != Type::kSrv) || body.size() <= name_begin) continue;

    // The servers do not compress a target.
    const std::string_view name = body.substr(name_begin);
    const auto offset = static_cast<std::size_t>(name.data() - response.data());
    std::string message = MakeRecursiveQuery(query.id, name, query.type == Type::kAaaa ? Type::kAaaa : Type::kA);
    const bool is_valid = frontend::dns::ParseQuery(message)->name == name;
    if (!is_valid || offset >= frontend::dns::kPointerOffsetLimit) continue;

    const std::string lower = net::LowerCase(name);
    const bool is_external =
        frontend::dns::ParseName(lower, settings, "").kind == frontend::dns::ParsedName::Kind::kOutOfZone;
    if (is_external && seen.insert(lower).second) targets.push_back({offset, is_alias, std::move(message)});
  }
  return targets;
}

void AddTargetAddresses(const ExternalTarget& target, std::string_view resolved, std::size_t bytes_max,
                        std::string* response) {
  const std::size_t count_offset = target.is_alias ? kAnswerCountOffset : kAdditionalCountOffset;
  std::size_t count = Read16(std::string_view(*response).substr(count_offset));
  std::string records;
  for (const std::string_view body : AnswerBodies(resolved)) {
    const Type type{Read16(body)};
    const std::size_t size = response->size() + records.size() + frontend::dns::kPointerBytes + body.size();
    if ((type != Type::kA && type != Type::kAaaa) || size > bytes_max) continue;
    frontend::dns::AppendPointer(target.offset, &records);
    records += body;
    ++count;
  }

  // The target of an alias ends the answer section.
  response->insert(target.is_alias ? SkipDnsName(*response, target.offset) : response->size(), records);
  std::string encoded_count;
  frontend::dns::Append16(count, &encoded_count);
  response->replace(count_offset, encoded_count.size(), encoded_count);
}

}  // namespace quorate::cli::consul
