#include "frontend/dns/responder.h"

#include <algorithm>
#include <utility>

#include "net/http/header_fields.h"

namespace quorate::frontend::dns {
namespace {

constexpr std::size_t kCacheBytesMax = 16 << 20;
constexpr std::size_t kOfferedBytes = 1232;  // crosses any network in one piece

std::size_t MemoryOf(const Records& records) {
  std::size_t bytes = sizeof records + records.authority.size();
  for (const Records::Alias& alias : records.aliases) bytes += sizeof alias + alias.target.size() + alias.body.size();
  for (const Records::Answer& answer : records.answers) bytes += sizeof answer + answer.body.size();
  for (const Records::Glue& glue : records.glue) bytes += sizeof glue + glue.name.size() + glue.body.size();
  return bytes;
}

}  // namespace

Responder::Responder(const Settings& settings, Directory& directory, std::uint64_t seed)
    : settings_(settings), directory_(directory), amplification_(settings, seed), packing_(seed) {}

void Responder::AnswerDatagram(std::string_view message, const net::IpAddress& from, std::uint64_t now_ns,
                               std::string* out) {
  const std::optional<Query> query = ReadQuery(message);
  if (!query) return out->clear();
  BeginResponse(*query, out);
  if (query->refusal == Code::kNoError && !amplification_.Allows(from, now_ns)) {
    ++counters_.limited;
    return EndResponse(*query, {.truncated = true}, kOfferedBytes, out);
  }
  const auto limit = std::clamp<std::size_t>(query->edns_bytes.value_or(0), kPlainUdpBytes, settings_.udp_bytes);
  EndResponse(*query, Fill(*query, from, limit, out), kOfferedBytes, out);
  if (out->size() > message.size()) amplification_.Charge(from, out->size() - message.size(), now_ns);
}

void Responder::AnswerOnStream(std::string_view message, const net::IpAddress& from, std::string* out) {
  const std::optional<Query> query = ReadQuery(message);
  if (!query) return out->clear();
  BeginResponse(*query, out);
  Summary summary = Fill(*query, from, kMessageBytesMax, out);
  summary.truncated = false;  // there is no larger way to ask, and resolvers would take it for a failure
  EndResponse(*query, summary, kOfferedBytes, out);
}

Summary Responder::Fill(const Query& query, const net::IpAddress& from, std::size_t limit, std::string* out) {
  Summary summary{.code = query.refusal};
  if (query.refusal == Code::kNoError) {
    summary = packing_.Pack(RecordsOf(query), from, limit - (query.edns_bytes ? kOptBytes : 0), out);
  }
  ++counters_.answers[summary.code];
  if (summary.truncated) ++counters_.truncated;
  return summary;
}

const Records& Responder::RecordsOf(const Query& query) {
  const std::uint64_t version = directory_.version();
  if (std::exchange(cache_version_, version) != version || cache_bytes_ > kCacheBytesMax) {
    cache_.clear();
    cache_bytes_ = 0;
  }
  std::string key = net::LowerCase(query.name);  // no label is so long that its length is a letter
  Append16(static_cast<std::size_t>(query.type), &key);
  const auto [cached, is_new] = cache_.try_emplace(key);
  if (is_new) {
    cached->second = LookUp(std::string_view(key).substr(0, query.name.size()), query.type, settings_, directory_);
    cache_bytes_ += key.size() + MemoryOf(cached->second);
  }
  return cached->second;
}

}  // namespace quorate::frontend::dns
