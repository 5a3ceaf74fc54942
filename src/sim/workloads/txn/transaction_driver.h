// Callers: how the clients of transactions reach the fleet: at any node, and in each of the ways that there are.
//
// Owned by cross_space::Clients. Thread rule: one thread. Nobody is answered whose node dies.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "sim/world/cluster.h"
#include "spaces/txn/transaction_manager.h"

namespace quorate::sim::cross_space {

using DoneCallback = std::function<void()>;
using AnswerCallback = std::function<void(const Result<txn::TransactionResult>&)>;

class TransactionDriver {
 public:
  TransactionDriver(std::uint64_t seed, bool classic, Cluster& simulated)
      : cluster(simulated), random(SeededRandom::ForPurpose(seed, "transactions")), classic_(classic) {}

  std::vector<txn::Part> Spaces() const;  // an empty part for each that serves, by name
  void AtAnyNode(std::function<void(Member&)> task);
  void AfterRandomDelay(std::uint64_t max_delay_ns, DoneCallback task) {
    cluster.scheduler().After(random.Below(max_delay_ns), kSimulator, std::move(task));
  }
  std::string NewId();

  void Run(txn::Transaction transaction, const AnswerCallback& on_answer);
  void RunSingleSpace(const txn::Part& part, const AnswerCallback& on_answer);  // as etcd's clients do
  // As a program with databases does, which may die between any two calls. `in_default` goes with the decision.
  void RunWithRecord(const txn::Transaction& transaction, const AnswerCallback& on_answer,
                     const coord::TxnRequest& in_default = {});
  void WriteLedger(const txn::StoreTransaction& ledger_write, coord::TxnRequest user_request,
                   const std::function<void(bool written)>& done);

  Cluster& cluster;
  SeededRandom random;

 private:
  const bool classic_;
  // In some runs, nodes also acquire `default` first, as they do while the cluster's feature level rises.
  const std::uint64_t default_first_permille_ = random.Chance(300) ? 500 : 0;
  std::uint64_t last_id_ = 0;
  std::uint64_t wall_ms_ = 0;  // of the node that was asked last
};

}  // namespace quorate::sim::cross_space
