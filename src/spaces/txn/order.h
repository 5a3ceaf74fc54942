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

namespace quorate::fleet::across {

struct PendingTransaction {
  struct Share {
    std::size_t position = 0;  // in the request
    std::string space;
    coord::Credential who;
    std::vector<coord::Fence> fences;
    coord::PreparePart part;
    std::string encoded = {};  // the part
  };

  // Null: it is refused.
  static std::shared_ptr<PendingTransaction> Create(TransactionContext& context, Outbox& outbox, txn::Transaction transaction,
                                     Transactions::AnswerCallback done);

  coord::RequestContext ContextFor(std::size_t place) const;
  void Prepare(std::size_t place, const AttemptSpec& with, std::function<void(Result<Vote>)> callback);
  // `again` after a pause, if `why` may pass and there is time. Else that is the answer.
  void Retry(const Status& why, std::function<void()> again);
  // By the branch that the votes choose; its refusal, if it has one.
  void Reply(const std::vector<Vote>& votes);
  void Fail(const Status& why);

  TransactionContext& context;
  Outbox& outbox;
  Transactions::AnswerCallback done;
  std::uint64_t deadline_ns = 0;
  bool revisions = false;
  std::string id = {};
  AttemptSpec terms = {};
  std::vector<Share> shares = {};  // as terms.groups
  std::size_t first_place = 0;     // where a patient attempt starts
  bool writes = false;
  bool in_doubt = false;  // it may have happened
  int retries = 0;
};
using PendingTransactionPtr = std::shared_ptr<PendingTransaction>;

// Refuses too few or too many parts, and two parts for one space.
Status CheckParts(const std::vector<txn::Part>& parts);
// Returns when the node gives up on a transaction: early enough that the client still learns the reason.
std::uint64_t GiveUpTimeNs(const txn::Transaction& transaction, std::uint64_t now_ns);
// Returns the error for the client if a space is silent and nothing has been written.
Status SpaceUnreachableError(const Status& silence);

// Runs it, by as many attempts as it takes.
void Run(const PendingTransactionPtr& pending);

}  // namespace quorate::fleet::across
