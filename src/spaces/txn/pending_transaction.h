// Order: a client's transaction while the node works on it: its parts in the order of their groups, what these have
// said, and the way to its one answer.
//
// Shared by the steps of run.cc and records.cc. Thread rule: the home thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "spaces/txn/outbox.h"

namespace quorate::spaces::cross_space {

struct PendingTransaction {
  struct Part {
    std::size_t request_index = 0;  // in the request
    std::string space;
    coord::Credential credential;
    std::vector<coord::Fence> fences;
    coord::PreparePart command;
    std::string encoded = {};  // the part
  };

  // Null: it is refused.
  static std::shared_ptr<PendingTransaction> Create(TransactionContext& context, Outbox& outbox,
                                                    txn::Transaction transaction,
                                                    TransactionManager::AnswerCallback done);

  coord::RequestContext ContextFor(std::size_t part_index) const;
  void Prepare(std::size_t part_index, const AttemptSpec& attempt_terms, std::function<void(Result<Vote>)> callback);
  // `again` after a pause, if `why` may pass and there is time. Else that is the answer.
  void Retry(const Status& reason, std::function<void()> retry);
  // By the branch that the votes choose; its refusal, if it has one.
  void Reply(const std::vector<Vote>& votes);
  void Fail(const Status& reason);

  TransactionContext& context;
  Outbox& outbox;
  TransactionManager::AnswerCallback done;
  std::uint64_t deadline_ns = 0;
  bool wants_revisions = false;
  std::string id = {};
  AttemptSpec terms = {};
  std::vector<Part> parts = {};      // as terms.groups
  std::size_t first_part_index = 0;  // where a patient attempt starts
  bool has_writes = false;
  bool in_doubt = false;  // it may have happened
  int retries = 0;
};
using PendingTransactionPtr = std::shared_ptr<PendingTransaction>;

// Refuses too few or too many parts, and two parts for one space.
Status ValidateParts(const std::vector<txn::Part>& parts);
// Returns when the node gives up on a transaction: early enough that the client still learns the reason.
std::uint64_t ComputeDeadlineNs(const txn::Transaction& transaction, std::uint64_t now_ns);
// Returns the error for the client if a space is silent and nothing has been written.
Status SpaceUnreachableError(const Status& cause);

// Runs it, by as many attempts as it takes.
void RunTransaction(const PendingTransactionPtr& pending);

}  // namespace quorate::spaces::cross_space
