// TokenRenewals collects the authentication tokens that were used recently, so that one command can renew them all.
//
// Runs on the main thread for the system group, and on the space's strand for any other group.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "env/executor.h"

namespace quorate::host {

class TokenRenewals {
 public:
  TokenRenewals(env::Executor& executor, std::function<void(std::vector<LogIndex>)> renew)
      : executor_(executor), renew_(std::move(renew)) {}
  ~TokenRenewals() {
    if (timer_ != 0) executor_.Cancel(timer_);
  }
  TokenRenewals(const TokenRenewals&) = delete;
  TokenRenewals& operator=(const TokenRenewals&) = delete;

  // Adds `token` to the next batch. A new batch is sent after 1 s or a tenth of `ttl_ms`, the token's full lifetime,
  // whichever is shorter. A failed renewal is not retried until the token is used again.
  void RecordUse(LogIndex token, std::uint64_t ttl_ms);

 private:
  env::Executor& executor_;
  const std::function<void(std::vector<LogIndex>)> renew_;
  std::set<LogIndex> used_;
  env::TimerId timer_ = 0;  // Zero while no batch is pending.
};

}  // namespace quorate::host
