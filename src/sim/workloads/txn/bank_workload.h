// BankWorkload transfers money between accounts in the spaces s1 to s3 and `default`, with both plain cross-space
// transactions and transactions decided by a ledger record. The balances must sum to zero for every reader (the `bank`
// checker), and in every backup that reads the spaces one by one while the backup gate is closed (`backup`). Not
// thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "sim/workloads/txn/transaction_driver.h"

namespace quorate::sim::cross_space {

class BankWorkload {
 public:
  static constexpr std::size_t kSpaces = 3;  // Not counting `default`.
  explicit BankWorkload(TransactionDriver& driver) : driver_(driver) {}

  // Reads all accounts in one transaction, checks their sum, and passes the result to `on_answer`.
  void Audit(const AnswerCallback& on_answer);
  // Audits the accounts, then moves a random amount between two spaces if the two accounts are unchanged.
  void Transfer(const DoneCallback& done);
  // Closes the backup gate, reads each space in turn, reopens the gate and checks the sum. Some backups are abandoned.
  void BackUp();

 private:
  std::vector<txn::Part> ReadAllAccounts() const;  // Empty until all of the bank's spaces are serving.
  void AddToBalance(const txn::PartResult& audit, std::int64_t amount, txn::Part* part);
  void BackUpSpace(const spaces::BackupGate& gate, std::size_t space, std::int64_t sum);

  TransactionDriver& driver_;
};

}  // namespace quorate::sim::cross_space
