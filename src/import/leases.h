// LeaseCopies: the source's leases, granted again at the destination under the same ids with their full TTLs, and
// renewed there for as long as somebody renews them at the source.
//
// Called by the importer. Thread rule: one thread. Invariant: a copy ends after its original, never before, while
// Renew is called every second.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "base/result.h"
#include "import/pages.h"

namespace quorate::cli {

class LeaseCopies {
 public:
  // The clients must be free for calls whenever a method is called.
  LeaseCopies(client::EtcdClient& from, client::EtcdClient& to, const Patience& patience)
      : from_(from), to_(to), patience_(patience) {}

  // True when the lease lives at both sides then; false when it has ended at the source.
  Result<bool> Copy(std::int64_t lease);
  Status CopyAll();                                // also those without keys
  Status CopyEach(std::vector<std::int64_t> ids);  // Makes a later Copy of these leases free.
  // Forgets that the lease was copied, and copies it again.
  Status CopyAgain(std::int64_t lease);
  Status Renew();
  // At the end: copies of leases that have ended at the source and hold no key are revoked.
  Status EndWhatEnded();

  std::uint64_t living() const;

 private:
  struct Lease {
    bool lives = true;
    std::chrono::seconds granted{0};  // at the destination
    std::chrono::steady_clock::time_point ends;
    std::chrono::steady_clock::time_point look_again;
  };

  // These take at most EtcdClient::kPipelineDepth leases, and send the requests of each step in one round trip.
  Status CopySome(std::span<const std::int64_t> ids);
  Status RenewSome(std::span<const std::int64_t> ids);
  Status EndSome(std::span<const std::int64_t> ids);
  Status RenewCopies(std::span<const std::int64_t> ids);
  Result<std::vector<etcdserverpb::LeaseTimeToLiveResponse>> ReadOriginals(std::span<const std::int64_t> ids);
  void Note(std::int64_t lease, std::int64_t ttl_seconds);

  client::EtcdClient& from_;
  client::EtcdClient& to_;
  const Patience& patience_;
  std::map<std::int64_t, Lease> leases_;
};

}  // namespace quorate::cli
