#include "frontend/dns/responder.h"

#include <algorithm>
#include <utility>

#include "net/http/header_fields.h"

namespace quorate::frontend::dns {
namespace {

constexpr std::size_t kCacheBytesMax = 16 << 20;
constexpr std::size_t kAdvertisedUdpBytes = 1232;  // Avoids IP fragmentation.

std::size_t EstimateBytes(const Records& records) {
  std::size_t bytes = sizeof records + records.authority.size();
  for (const Records::Alias& alias : records.aliases) bytes += sizeof alias + alias.target.size() + alias.body.size();
  for (const Records::Answer& answer : records.answers) bytes += sizeof answer + answer.body.size();
  for (const Records::Glue& glue : records.glue) bytes += sizeof glue + glue.name.size() + glue.body.size();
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
    summary = packer_.Pack(GetRecords(query), client, limit - (query.edns_bytes ? kOptBytes : 0), out);
  }
  ++counters_.answers[summary.code];
  if (summary.truncated) ++counters_.truncated;
  return summary;
}

const Records& Responder::GetRecords(const Query& query) {
  const std::uint64_t version = directory_.version();
  if (std::exchange(cache_version_, version) != version || cache_bytes_ > kCacheBytesMax) {
    cache_.clear();
    cache_bytes_ = 0;
  }
  std::string key = net::LowerCase(query.name);  // Safe on wire format: length bytes are below 'A'.
  Append16(static_cast<std::size_t>(query.type), &key);
  const auto [cached, is_new] = cache_.try_emplace(key);
  if (is_new) {
    cached->second = LookUp(std::string_view(key).substr(0, query.name.size()), query.type, settings_, directory_);
    cache_bytes_ += key.size() + EstimateBytes(cached->second);
  }
  return cached->second;
}

}  // namespace quorate::frontend::dns
