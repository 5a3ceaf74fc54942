// Appenders: transactions that append to lists in several spaces and read them, for the checker `serializability`. A
// list is the keys below a prefix in the order of their making; each append also writes the prefix itself. The branch
// that must not run appends what nobody may see. Ids are repeated at other nodes, and must be told the same (`repeat`).
//
// Owned by across::Clients. Thread rule: one thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "sim/checkers/serializability.h"
#include "sim/workloads/txn/callers.h"
#include "sim/workloads/txn/witness.h"

namespace quorate::sim::across {

class Appenders {
 public:
  explicit Appenders(Callers& callers) : callers_(callers) {}

  void RunTransaction(const Then& then);
  void Stop() { stopped_ = true; }
  void ReadAll();  // each list, until that is answered
  bool reading() const { return unread_ != 0; }
  bool has_done_enough() const;
  void CheckAtEnd(const Witness& witness);

 private:
  struct Submission {
    txn::Transaction transaction;
    bool succeeds = true;
    int calls = 0;  // but for those that were certainly refused
  };
  std::size_t Begin();
  void DrawOperations(std::size_t number, bool writes, txn::Part* part);
  void AddOtherBranch(Submission* submission);
  AnswerCallback Listener(std::size_t number, const Then& then);
  void OnAnswer(std::size_t number, const txn::TransactionResult& answer);
  void ReadUntilAnswered(const txn::Part& part);

  Callers& callers_;
  std::vector<ListTransaction> history_;
  std::vector<Submission> submissions_;  // as history_
  std::map<GroupId, std::uint64_t> appended_;
  std::map<std::string, GroupId> lists_;
  std::size_t unread_ = 0;
  bool stopped_ = false;
};

}  // namespace quorate::sim::across
