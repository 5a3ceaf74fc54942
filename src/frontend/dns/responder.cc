#include "frontend/dns/responder.h"

#include <algorithm>
#include <utility>

#include "net/http/header_fields.h"

namespace quorate::frontend::dns {
namespace {

constexpr std::size_t kCacheBytesMax = 16 << 20;
constexpr std::size_t kAliasesMax = 8;
constexpr std::size_t kAdvertisedUdpBytes = 1232;  // Avoids IP fragmentation.

std::size_t EstimateBytes(const Records& records) {
  std::size_t bytes = sizeof records + records.authority.size();
  for (const auto& version : records.versions) bytes += sizeof version + version.first.service.size();
  for (const Records::Answer& alias : records.aliases) bytes += sizeof alias + alias.body.size();
  for (const Records::Answer& answer : records.answers) bytes += sizeof answer + answer.body.size();
  for (const Records::Glue& glue : records.glue) {
    bytes += sizeof glue + glue.name.size();
    for (const std::string& body : glue.bodies) bytes += sizeof(std::string) + body.size();
  }
  return bytes;
}

void FinishResponse(const Query& query, const ResponseSummary& summary, requests::Request& request, std::string* out) {
  EndResponse(query, summary, kAdvertisedUdpBytes, out);
  request.AddOutput(out->size());
  const bool answered = summary.code == Code::kNoError || summary.code == Code::kNoSuchName;
  request.Respond(answered ? StatusCode::kOk : StatusCode::kUnknown);
}

}  // namespace

Responder::Responder(const Settings& settings, Directory& directory, std::uint64_t seed)
    : settings_(settings), directory_(directory), limiter_(settings, seed), packer_(seed) {}

void Responder::AccountIn(requests::RequestGate* gate, std::string space) {
  client_.emplace(gate, "");
  space_ = std::move(space);
}

void Responder::BeginRequest(const Query& query, std::size_t bytes, const net::IpAddress& client,
                             requests::Request* request) {
  if (!client_) return;
  if (std::exchange(client_address_, client) != client) {
    client_->host = client.ToString();
    client_->address = client_->host;
  }
  request->Begin(*client_);
  request->Describe(requests::Protocol::kDns, "query", requests::kUnlimited, nullptr);
  request->space = space_;
  request->AddInput(bytes);
  std::string name;
  for (std::string_view rest = query.name; rest.size() > 1;) {
    const std::string_view label = rest.substr(1, static_cast<unsigned char>(rest.front()));
    // The id of a prepared query lets anyone run it.
    if (label.size() == 5 && net::LowerCase(label) == "query") name = "*.";
    name.append(label).append(".");
    rest.remove_prefix(1 + label.size());
  }
  request->SetKey(name);
  request->Admit();
}

void Responder::AnswerDatagram(std::string_view message, const net::IpAddress& client, std::uint64_t now_ns,
                               std::string* out) {
  const std::optional<Query> query = ParseQuery(message);
  if (!query) return out->clear();
  requests::Request request;
  BeginRequest(*query, message.size(), client, &request);
  BeginResponse(*query, out);
  if (query->refusal == Code::kNoError && !limiter_.Allows(client, now_ns)) {
    ++counters_.rate_limited;
    request.outcome = StatusCode::kResourceExhausted;
    return FinishResponse(*query, {.truncated = true}, request, out);
  }
  const auto limit = std::clamp<std::size_t>(query->edns_bytes.value_or(0), kPlainUdpBytes, settings_.udp_bytes);
  FinishResponse(*query, AppendRecords(*query, client, limit, out), request, out);
  if (out->size() > message.size()) limiter_.Charge(client, out->size() - message.size(), now_ns);
}

void Responder::AnswerOnStream(std::string_view message, const net::IpAddress& client, std::string* out) {
  const std::optional<Query> query = ParseQuery(message);
  if (!query) return out->clear();
  requests::Request request;
  BeginRequest(*query, message.size(), client, &request);
  BeginResponse(*query, out);
  ResponseSummary summary = AppendRecords(*query, client, kMessageBytesMax, out);
  summary.truncated = false;  // The client has no larger transport, and resolvers would treat this as a failure.
  FinishResponse(*query, summary, request, out);
}

ResponseSummary Responder::AppendRecords(const Query& query, const net::IpAddress& client, std::size_t limit,
                                         std::string* out) {
  ResponseSummary summary{.code = query.refusal};
  if (query.refusal == Code::kNoError) {
    const Records& records = FollowAliases(query, client);
    summary = packer_.Pack(aliases_, records, client, limit - (query.edns_bytes ? kOptBytes : 0), out);
  }
  ++counters_.answers[summary.code];
  if (summary.truncated) ++counters_.truncated;
  return summary;
}

// Returns the records at the end of the chain of aliases, and leaves that chain in `aliases_`.
const Records& Responder::FollowAliases(const Query& query, const net::IpAddress& client) {
  static const Records kNoRecords{}, kEndlessChain{.code = Code::kServerFailure};
  const std::uint64_t generation = directory_.generation();
  if (std::exchange(cache_generation_, generation) != generation || cache_bytes_ > kCacheBytesMax) {
    cache_.clear();
    cache_bytes_ = 0;
  }

  aliases_.clear();
  const Records* records = &GetRecords(query.name, query.type);
  while (!records->aliases.empty()) {
    if (aliases_.size() == kAliasesMax) return kEndlessChain;
    aliases_.push_back(&packer_.ChooseAlias(*records, client));
    if (query.type == Type::kCname) return kNoRecords;
    records = &GetRecords(std::string_view(aliases_.back()->body).substr(kRecordHeaderBytes), query.type);
  }

  // The client resolves a target that has no answers here. NXDOMAIN would make it cache that the service is gone.
  const bool ends_in_alias = !aliases_.empty() && records->answers.empty() && records->code != Code::kServerFailure;
  return ends_in_alias ? kNoRecords : *records;
}

const Records& Responder::GetRecords(std::string_view name, Type type) {
  std::string key = net::LowerCase(name);  // Safe on wire format: length bytes are below 'A'.
  Append16(static_cast<std::size_t>(type), &key);
  const auto [cached, is_new] = cache_.try_emplace(key);
  Records& records = cached->second;
  const auto is_current = [this](const auto& version) { return directory_.VersionOf(version.first) == version.second; };
  if (!is_new && std::ranges::all_of(records.versions, is_current)) return records;

  if (!is_new) cache_bytes_ -= key.size() + EstimateBytes(records);
  records = LookUp(std::string_view(key).substr(0, name.size()), type, settings_, directory_);
  cache_bytes_ += key.size() + EstimateBytes(records);
  return records;
}

}  // namespace quorate::frontend::dns
