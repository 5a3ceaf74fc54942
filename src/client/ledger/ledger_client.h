// LedgerClient reads and writes the ledger of SQL transactions (txn/sql/ledger.h) in any store that speaks the etcd
// protocol. Each call has the same effect as the corresponding RPC of quorate.v1.Transactions.
//
// All calls block. Not thread-safe. The EtcdClient must outlive the LedgerClient.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "quorate/transactions.pb.h"
#include "txn/sql/ledger.h"
#include "txn/sql/recovery_setup.h"

namespace quorate::client {

class LedgerClient {
 public:
  explicit LedgerClient(EtcdClient& store) : store_(store) {}

  // Returns the ledger's identity and caches it. Creates the ledger if the store has none.
  Result<txn::LedgerIdentity> Identify();
  Result<txn::Entry> Begin(const txn::BeginArguments& arguments);
  struct Decision {
    txn::Outcome outcome = txn::Outcome::kOpen;
    bool repeated = false;
    bool compares_failed = false;
    bool adopted = false;  // The store had no record of the transaction, and now records an operator's decision.
  };
  // Records a commit or abort. `program` holds the application's compares and operations, and may be null.
  Result<Decision> Decide(const txn::DecideArguments& arguments, const quorate::v1::DecideRequest* program = nullptr);
  // Returns at most `limit` entries of `range`. Zero means no limit.
  Result<std::vector<txn::Entry>> Read(const txn::KeyRange& range, std::int64_t limit = 0);
  Result<std::vector<txn::Entry>> ReadAttempts(const std::vector<std::string>& ids);
  Result<std::vector<txn::Entry>> ReadOpen(std::int64_t limit);
  // Like ReadOpen, but also returns entries with an operator's decision that has not yet been applied in every
  // database.
  Result<std::vector<txn::Entry>> ReadUnfinished(std::int64_t limit);
  // Runs `transaction` as it is, without a check of the ledger's identity. Returns whether its conditions held.
  Result<bool> Write(const txn::StoreTransaction& transaction);
  // Records that an operator has reviewed the restored store. Returns false if the store was not restored.
  Result<bool> AcceptRestored();
  // Returns the store access for the functions of txn/sql/recovery_setup.h. It refers to this object.
  txn::LedgerHooks Hooks();
  void InvalidateIdentity() { identity_.reset(); }  // Makes the next call read the identity again.

 private:
  Status Run(txn::LedgerCall* call, const quorate::v1::DecideRequest* program);
  Result<txn::StoreResponse> ReadKeys(const txn::KeyRange& range, std::int64_t limit);

  EtcdClient& store_;
  std::optional<txn::LedgerIdentity> identity_;
};

}  // namespace quorate::client
