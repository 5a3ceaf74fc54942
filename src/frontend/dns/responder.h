// Responder: the answer to a DNS message, without sockets and without waiting.
//
// Called by server/consul/dns. Thread rule: the directory's. Invariants:
//  1. An answer is never answered, so two servers cannot be set against each other.
//  2. A datagram is larger than its question only as far as amplification.h allows.
//  3. What was looked up is kept, up to a bound, and only until the directory changes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>

#include "frontend/dns/amplification_limiter.h"
#include "frontend/dns/record_packer.h"
#include "frontend/dns/zone.h"

namespace quorate::frontend::dns {

class Responder {
 public:
  struct Counters {
    std::map<Code, std::uint64_t> answers;
    std::uint64_t truncated = 0;     // for their size
    std::uint64_t rate_limited = 0;  // for their rate
  };

  // `settings` and `directory` outlive it.
  Responder(const Settings& settings, Directory& directory, std::uint64_t seed);

  // These replace `out`; it is empty if nothing is to be sent.
  void AnswerDatagram(std::string_view message, const net::IpAddress& client, std::uint64_t now_ns, std::string* out);
  void AnswerOnStream(std::string_view message, const net::IpAddress& client, std::string* out);
  const Counters& counters() const { return counters_; }

 private:
  ResponseSummary AppendRecords(const Query& query, const net::IpAddress& client, std::size_t limit, std::string* out);
  const Records& GetRecords(const Query& query);

  const Settings& settings_;
  Directory& directory_;
  AmplificationLimiter limiter_;
  RecordPacker packer_;
  Counters counters_;
  std::unordered_map<std::string, Records> cache_;  // by name and type
  std::uint64_t cache_version_ = 0;
  std::size_t cache_bytes_ = 0;
};

}  // namespace quorate::frontend::dns
