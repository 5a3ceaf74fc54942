// LedgerClient: the ledger of transactions over databases (txn/sql/ledger.h), in any store that speaks etcd's protocol.
//
// For recovery and for `quorate dtx`. Blocking; one thread, that of its EtcdClient, which outlives it. Each call does
// what the server's own service does with the same request (quorate.v1.Transactions).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "quorate/transactions.pb.h"
#include "txn/sql/ledger.h"

namespace quorate::client {

class LedgerClient {
 public:
  explicit LedgerClient(EtcdClient& store) : store_(store) {}

  Result<txn::LedgerIdentity> Identify();
  Result<txn::Entry> Begin(const txn::BeginArguments& arguments);
  struct Decision {
    txn::Outcome outcome = txn::Outcome::kOpen;
    bool repeated = false;
    bool compares_failed = false;
    bool adopted = false;  // a person's word on what the store did not know
  };
  // `program`: its compares and operations; null: none.
  Result<Decision> Decide(const txn::DecideArguments& arguments, const quorate::v1::DecideRequest* program = nullptr);
  Result<std::vector<txn::Entry>> Read(const txn::KeyRange& range, std::int64_t limit = 0);
  Result<std::vector<txn::Entry>> ReadAttempts(const std::vector<std::string>& ids);
  Result<std::vector<txn::Entry>> ReadOpen(std::int64_t limit);
  // Also what a person has decided, until that is carried out everywhere.
  Result<std::vector<txn::Entry>> ReadUnfinished(std::int64_t limit);
  // Whether it ran. Not for what is about the ledger itself.
  Result<bool> Write(const txn::StoreTransaction& transaction);
  // A person has looked at the restored store. False: it was not restored.
  Result<bool> AcceptRestored();
  void InvalidateIdentity() { identity_.reset(); }  // it may have changed: the next call asks

 private:
  Status Run(txn::LedgerCall* call, const quorate::v1::DecideRequest* program);
  Result<txn::StoreResponse> ReadKeys(const txn::KeyRange& range, std::int64_t limit);

  EtcdClient& store_;
  std::optional<txn::LedgerIdentity> identity_;
};

}  // namespace quorate::client
