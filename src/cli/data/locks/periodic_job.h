// PeriodicJob claims a period for `quorate locks run --once-per`, and records how the run has ended. The libraries'
// recipe uses the same two keys, which docs/guide/locks.md describes.
//
// The methods block. They fail with kInvalidArgument if the claim's key holds other data. Not thread-safe.
#pragma once

#include <quorate/locks.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "client/etcd_client.h"

namespace quorate::cli {

struct Schedule {
  std::chrono::milliseconds period{0};
  std::chrono::milliseconds offset{0};
  bool repeats_interrupted = false;
};

class PeriodicJob {
 public:
  // `clock` only serves to ask a member for its time. Both clients must outlive the job.
  PeriodicJob(quorate::Client& client, client::EtcdClient& clock, std::string name, Schedule schedule)
      : client_(client), clock_(clock), name_(std::move(name)), schedule_(schedule) {}

  // Returns true if the current period still needs a run.
  quorate::Reply<bool> IsDue();
  // Claims the current period for the holder of `grant`. Returns false if it needs no run.
  quorate::Reply<bool> Claim(const quorate::Grant& grant);
  // `end` is "succeeded", "failed" or "interrupted". REQUIRES: Claim has returned true.
  quorate::Reply<quorate::Done> RecordEnd(const quorate::Grant& grant, std::string_view end);

 private:
  struct Period {
    std::int64_t start_ms = 0;
    bool is_due = false;
    std::string last_claim;           // Empty if the key is absent.
    std::int64_t claim_revision = 0;  // Zero if the key is absent.
  };

  quorate::Reply<std::int64_t> ReadClusterTimeMs();
  quorate::Reply<Period> ReadCurrentPeriod();

  quorate::Client& client_;
  client::EtcdClient& clock_;
  const std::string name_;
  const Schedule schedule_;
  std::string own_claim_;
};

}  // namespace quorate::cli
