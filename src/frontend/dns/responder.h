// Responder computes the response to a DNS message. It owns no sockets, never blocks, and runs on the main thread.
//
// Invariants:
// 1. A response is never answered, so two servers cannot be tricked into a loop.
// 2. A UDP response exceeds its query in size only as far as AmplificationLimiter allows.
// 3. Lookups are cached, up to a size limit, and only until a part of the catalog that they have read changes.
//    A check that flaps thus invalidates only the names of the services that it concerns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "frontend/dns/amplification_limiter.h"
#include "frontend/dns/record_packer.h"
#include "frontend/dns/zone.h"
#include "requests/request.h"

namespace quorate::frontend::dns {

class Responder {
 public:
  struct Counters {
    std::map<Code, std::uint64_t> answers;
    std::uint64_t truncated = 0;     // Responses that exceeded the size limit.
    std::uint64_t rate_limited = 0;  // Responses that the limiter left empty.
  };

  // `settings` and `directory` must outlive the Responder.
  Responder(const Settings& settings, Directory& directory, std::uint64_t seed);

  // These replace `out` with the response, or clear it if nothing should be sent.
  void AnswerDatagram(std::string_view message, const net::IpAddress& client, std::uint64_t now_ns, std::string* out);
  void AnswerOnStream(std::string_view message, const net::IpAddress& client, std::string* out);
  const Counters& counters() const { return counters_; }
  // From now on, passes each query through `gate`. `space` names the space. No rate limit of the gate applies.
  void AccountIn(requests::RequestGate* gate, std::string space);

 private:
  void BeginRequest(const Query& query, std::size_t bytes, const net::IpAddress& client, requests::Request* request);
  ResponseSummary AppendRecords(const Query& query, const net::IpAddress& client, std::size_t limit, std::string* out);
  const Records& FollowAliases(const Query& query, const net::IpAddress& client);
  const Records& GetRecords(std::string_view name, Type type);

  const Settings& settings_;
  Directory& directory_;
  AmplificationLimiter limiter_;
  RecordPacker packer_;
  Counters counters_;
  std::optional<requests::Client> client_;  // Stands for the sender of the current query.
  std::optional<net::IpAddress> client_address_;
  std::string space_;
  std::unordered_map<std::string, Records> cache_;  // Keyed by name and type.
  std::uint64_t cache_generation_ = 0;
  std::size_t cache_bytes_ = 0;
  std::vector<const Records::Answer*> aliases_;  // The chain that FollowAliases has chosen. It points into the cache.
};

}  // namespace quorate::frontend::dns
