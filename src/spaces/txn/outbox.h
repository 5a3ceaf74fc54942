// Outbox: the steps that end attempts, on their way to the spaces. Those for one space go as one command, and if nobody
// waits for them, together with the node's next Prepares: then they cost no write of their own.
//
// Owned by Transactions. Thread rule: the home thread. A step may be taken twice, so it is sent again for a while.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "spaces/txn/transaction_context.h"

namespace quorate::spaces::cross_space {

class Outbox {
 public:
  using Callback = std::function<void(const Result<PartActionResult>&)>;

  explicit Outbox(TransactionContext& context) : context_(context) {}

  void Send(GroupId group, PartAction step, bool urgent, Callback callback);
  // Goes with other steps, or at a Tick. What gets lost, a resolver makes up for.
  void Forget(GroupId group, const AttemptId& attempt) { to_forget_[group].push_back(attempt); }
  void Flush();
  void Tick();

 private:
  struct Batch {
    std::vector<PartAction> steps;
    std::vector<Callback> callbacks;  // of the first ones
  };
  void FlushAfter(std::uint64_t delay_ns, bool* scheduled);
  void AddForgetSteps(GroupId group, Batch* batch);
  void Propose(GroupId group, const std::shared_ptr<const Batch>& batch, std::uint64_t deadline_ns);

  TransactionContext& context_;
  std::map<GroupId, Batch> batches_;
  std::map<GroupId, std::vector<AttemptId>> to_forget_;
  bool flush_posted_ = false, flush_timer_armed_ = false;
};

}  // namespace quorate::spaces::cross_space
