// ListAppendWorkload runs transactions that append to and read lists in several spaces, and records their history for
// the `serializability` checker. A list consists of the keys under a prefix, in creation order. Each append also writes
// the prefix key itself.
//
// In a conditional transaction, the branch that must not run appends an element that no reader may see. Some
// transactions are resubmitted with the same id, and must return the same result (the `repeat` checker). Not
// thread-safe.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "sim/checkers/serializability.h"
#include "sim/workloads/txn/transaction_driver.h"
#include "sim/workloads/txn/transaction_observer.h"

namespace quorate::sim::cross_space {

class ListAppendWorkload {
 public:
  explicit ListAppendWorkload(TransactionDriver& driver) : driver_(driver) {}

  void RunTransaction(const DoneCallback& done);
  void Stop() { stopped_ = true; }
  void ReadAll();  // Reads every list, retrying until the read succeeds.
  bool reading() const { return pending_reads_ != 0; }
  bool has_enough_coverage() const;
  void CheckAtEnd(const TransactionObserver& observer);

 private:
  struct Submission {
    txn::Transaction transaction;
    bool succeeds = true;
    int calls = 0;  // Submissions, minus those that failed with certainly no effect.
  };
  std::size_t Begin();
  void DrawOperations(std::size_t number, bool writes, txn::Part* part);
  void AddOtherBranch(Submission* submission);
  AnswerCallback MakeCallback(std::size_t number, const DoneCallback& done);
  void OnAnswer(std::size_t number, const txn::TransactionResult& answer);
  void ReadUntilAnswered(const txn::Part& part);

  TransactionDriver& driver_;
  std::vector<ListTransaction> history_;
  std::vector<Submission> submissions_;  // Parallel to history_.
  std::map<GroupId, std::uint64_t> appended_;
  std::map<std::string, GroupId> lists_;
  std::size_t pending_reads_ = 0;
  bool stopped_ = false;
};

}  // namespace quorate::sim::cross_space
