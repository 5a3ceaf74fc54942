#include "agent/dns/external_alias.h"

#include <vector>

namespace quorate::cli::consul {
namespace {

using frontend::dns::Read16;
using frontend::dns::Type;

constexpr std::size_t kAnswerCountOffset = 6, kAnswerHeaderBytes = 10;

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
    if (at + kAnswerHeaderBytes > message.size()) return {};
    const std::size_t size = kAnswerHeaderBytes + Read16(message.substr(at + kAnswerHeaderBytes - 2));
    if (at + size > message.size()) return {};
    bodies.push_back(message.substr(at, size));
    at += size;
  }
  return bodies;
}

}  // namespace

std::optional<std::string> MakeQueryForAlias(const frontend::dns::Query& query, std::string_view response) {
  if (query.type != Type::kA && query.type != Type::kAaaa) return std::nullopt;
  const std::vector<std::string_view> answers = AnswerBodies(response);
  if (answers.empty() || Type{Read16(answers.back())} != Type::kCname) return std::nullopt;
  std::string message;
  for (const std::size_t field : {std::size_t{query.id}, 0x0100UL, 1UL, 0UL, 0UL, 0UL})  // 0x0100 asks for recursion.
    frontend::dns::Append16(field, &message);
  // The servers do not compress the target.
  return message.append(answers.back().substr(kAnswerHeaderBytes)).append(query.question.substr(query.name.size()));
}

std::string AddAliasAddresses(std::string response, std::string_view resolved, std::size_t bytes_max) {
  const std::vector<std::string_view> answers = AnswerBodies(response);
  const std::size_t alias = answers.back().data() - response.data(), end = alias + answers.back().size();
  std::size_t count = answers.size();
  std::string records;
  for (const std::string_view body : AnswerBodies(resolved)) {
    const Type type{Read16(body)};
    const std::size_t size = response.size() + records.size() + frontend::dns::kPointerBytes + body.size();
    if ((type != Type::kA && type != Type::kAaaa) || size > bytes_max) continue;
    frontend::dns::AppendPointer(alias + kAnswerHeaderBytes, &records);
    records += body;
    ++count;
  }
  std::string encoded_count;
  frontend::dns::Append16(count, &encoded_count);
  response.insert(end, records).replace(kAnswerCountOffset, encoded_count.size(), encoded_count);
  return response;
}

}  // namespace quorate::cli::consul
