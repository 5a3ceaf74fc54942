// PendingTransaction is the coordinator's state for one client transaction, across all of its attempts. It holds the
// parts, sorted by group id, and sends the single reply to the client.
//
// Runs on the main thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "spaces/txn/outbox.h"

namespace quorate::spaces::cross_space {

struct PendingTransaction {
  struct Part {
    std::size_t request_index = 0;  // The part's position in the client's request.
    std::string space;
    coord::Credential credential;
    std::vector<coord::Fence> fences;
    coord::PreparePart command;
    std::string encoded = {};  // The encoding of `command`.
  };

  // Returns null if the transaction is invalid. `done` then receives the error.
  static std::shared_ptr<PendingTransaction> Create(TransactionContext& context, Outbox& outbox,
                                                    txn::Transaction transaction,
                                                    TransactionManager::AnswerCallback done);

  coord::RequestContext ContextFor(std::size_t part_index) const;
  void Prepare(std::size_t part_index, const AttemptSpec& attempt_terms, std::function<void(Result<Vote>)> callback);
  // Runs `retry` after a pause if `reason` is transient and the deadline allows it. Otherwise fails with `reason`.
  void Retry(const Status& reason, std::function<void()> retry);
  // Replies with the results of the branch that the votes select, or fails if a space has rejected that branch.
  void Reply(const std::vector<Vote>& votes);
  void Fail(const Status& reason);

  TransactionContext& context;
  Outbox& outbox;
  TransactionManager::AnswerCallback done;
  std::uint64_t deadline_ns = 0;
  bool wants_revisions = false;
  std::string id = {};
  AttemptSpec terms = {};
  std::vector<Part> parts = {};      // In the order of terms.groups.
  std::size_t first_part_index = 0;  // The part that an in-order attempt prepares first.
  bool has_writes = false;
  bool in_doubt = false;  // An attempt may have committed.
  int retries = 0;
  std::optional<coord::Origin> origin = {};
};
using PendingTransactionPtr = std::shared_ptr<PendingTransaction>;

// Rejects too few or too many parts, and two parts for one space.
Status ValidateParts(const std::vector<txn::Part>& parts);
// Returns the time at which the node gives up on a transaction. It is early enough for the error to reach the client.
std::uint64_t ComputeDeadlineNs(const txn::Transaction& transaction, std::uint64_t now_ns);
// Returns the error for the client if a space is silent and nothing has been written.
Status SpaceUnreachableError(const Status& cause);

// Runs the transaction, with retries until its deadline, and replies through `pending`.
void RunTransaction(const PendingTransactionPtr& pending);

}  // namespace quorate::spaces::cross_space
