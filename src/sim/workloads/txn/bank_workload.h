// Bank: transfers between accounts in the spaces s1 to s3 and `default`, by both commit protocols. Their sum is 0 for
// every reader (`bank`), and in every backup that reads one space after the other behind the gate (`backup`).
//
// Owned by cross_space::Clients. Thread rule: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "sim/workloads/txn/transaction_driver.h"

namespace quorate::sim::cross_space {

class BankWorkload {
 public:
  static constexpr std::size_t kSpaces = 3;  // beside `default`
  explicit BankWorkload(TransactionDriver& driver) : driver_(driver) {}

  void Audit(const AnswerCallback& on_answer);
  void Transfer(const DoneCallback& done);
  void BackUp();

 private:
  std::vector<txn::Part> ReadAllAccounts() const;  // of all accounts; empty: its spaces are not there yet
  void AddToBalance(const txn::PartResult& audit, std::int64_t amount, txn::Part* part);
  void BackUpSpace(const spaces::BackupGate& gate, std::size_t space, std::int64_t sum);

  TransactionDriver& driver_;
};

}  // namespace quorate::sim::cross_space
