// TokenRenewals: gathers the tokens that were used, and has them prolonged by one command.
//
// Made by GroupHost; GroupBackend tells it. Thread rule: the group's executor thread.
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

  // When it fails, the next use asks again. `ttl_ms`: the token's whole life; a tenth of it is the longest to wait.
  void RecordUse(LogIndex token, std::uint64_t ttl_ms);

 private:
  env::Executor& executor_;
  const std::function<void(std::vector<LogIndex>)> renew_;
  std::set<LogIndex> used_;
  env::TimerId timer_ = 0;  // 0 = not running
};

}  // namespace quorate::host
