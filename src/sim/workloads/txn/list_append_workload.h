// Appenders: transactions that append to lists in several spaces and read them, for the checker `serializability`. A
// list is the keys below a prefix in the order of their making; each append also writes the prefix itself. The branch
// that must not run appends what nobody may see. Ids are repeated at other nodes, and must be told the same (`repeat`).
//
// Owned by cross_space::Clients. Thread rule: one thread.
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
  void ReadAll();  // each list, until that is answered
  bool reading() const { return pending_reads_ != 0; }
  bool has_enough_coverage() const;
  void CheckAtEnd(const TransactionObserver& observer);

 private:
  struct Submission {
    txn::Transaction transaction;
    bool succeeds = true;
    int calls = 0;  // but for those that were certainly refused
  };
  std::size_t Begin();
  void DrawOperations(std::size_t number, bool writes, txn::Part* part);
  void AddOtherBranch(Submission* submission);
  AnswerCallback MakeCallback(std::size_t number, const DoneCallback& done);
  void OnAnswer(std::size_t number, const txn::TransactionResult& answer);
  void ReadUntilAnswered(const txn::Part& part);

  TransactionDriver& driver_;
  std::vector<ListTransaction> history_;
  std::vector<Submission> submissions_;  // as history_
  std::map<GroupId, std::uint64_t> appended_;
  std::map<std::string, GroupId> lists_;
  std::size_t pending_reads_ = 0;
  bool stopped_ = false;
};

}  // namespace quorate::sim::cross_space
