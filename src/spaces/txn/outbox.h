// Outbox batches the steps that resolve and finish attempts. All pending steps for one space are proposed as one
// command. Steps that are not urgent wait briefly for the node's next Prepares, so that they share a log write with
// them.
//
// Steps are idempotent, so a failed batch is retried for up to kRequestTimeoutNs. Runs on the main thread.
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
  // Queues a kForget step, which is sent with other steps or at a Tick. If it is lost, a resolver sends it again.
  void Forget(GroupId group, const AttemptId& attempt) { to_forget_[group].push_back(attempt); }
  void Flush();
  void Tick();

 private:
  struct Batch {
    std::vector<PartAction> steps;
    std::vector<Callback> callbacks;  // For the first steps. The kForget steps at the end have none.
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
