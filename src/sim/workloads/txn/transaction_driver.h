// TransactionDriver submits the workloads' transactions through random nodes, as cross-space transactions, single-space
// transactions, or transactions with a ledger record. If the node crashes, the callback never runs. Not thread-safe.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "sim/world/cluster.h"
#include "spaces/txn/transaction_manager.h"

namespace quorate::sim::cross_space {

// The workload has stored outcomes forgotten after this time, which is much shorter than their retention.
inline constexpr std::uint64_t kOutcomesKeptMs = 20'000;

using DoneCallback = std::function<void()>;
using AnswerCallback = std::function<void(const Result<txn::TransactionResult>&)>;

class TransactionDriver {
 public:
  TransactionDriver(std::uint64_t seed, bool classic, Cluster& simulated)
      : cluster(simulated), random(SeededRandom::ForPurpose(seed, "transactions")), classic_(classic) {}

  std::vector<txn::Part> Spaces() const;  // Returns an empty part for each serving space, sorted by name.
  // Posts `task` to a random node. Retries until it picks a node that is running and not paused.
  void AtAnyNode(std::function<void(Member&)> task);
  void AfterRandomDelay(std::uint64_t max_delay_ns, DoneCallback task) {
    cluster.scheduler().After(random.Below(max_delay_ns), kSimulator, std::move(task));
  }
  std::string NewId();

  void Run(txn::Transaction transaction, const AnswerCallback& on_answer);
  void RunSingleSpace(const txn::Part& part, const AnswerCallback& on_answer);  // Sends a plain etcd Txn.
  // Runs a transaction that a ledger record decides, as an application with SQL databases does. The simulated
  // application may die before it decides or finishes. `in_default` is written atomically with a commit decision.
  void RunWithRecord(const txn::Transaction& transaction, const AnswerCallback& on_answer,
                     const coord::TxnRequest& in_default = {});
  // Runs `ledger_write` and `user_request` as one transaction in `default`. `done` does not run if the request fails
  // with an error.
  void WriteLedger(const txn::StoreTransaction& ledger_write, coord::TxnRequest user_request,
                   const std::function<void(bool written)>& done);

  Cluster& cluster;
  SeededRandom random;

 private:
  const bool classic_;
  std::uint64_t last_id_ = 0;
  std::uint64_t wall_ms_ = 0;  // The wall clock of the most recently chosen node.
};

}  // namespace quorate::sim::cross_space
