// ModelStore is an in-memory store that executes the ledger's StoreTransactions, for tests. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "txn/sql/ledger.h"

namespace quorate::txn {

inline const std::string kClientKey = "balance";  // Stands for the client's writes in a commit with `with_client_txn`.

class ModelStore {
 public:
  std::uint64_t cluster = 7;

  StoreResponse Run(const StoreTransaction& transaction, bool compares_hold = true) {
    StoreResponse response;
    response.cluster = cluster;
    const bool conditions_hold = std::all_of(transaction.conditions.begin(), transaction.conditions.end(),
                                             [this](const Condition& condition) { return Holds(condition); });
    if (conditions_hold && (!transaction.with_client_txn || compares_hold)) {
      response.executed = StoreResponse::Executed::kWrites;
      Apply(transaction.writes);
      if (transaction.with_client_txn) Apply({{kClientKey, "changed"}});
    } else if (conditions_hold) {
      response.executed = StoreResponse::Executed::kAbortWrites;
      Apply(transaction.abort_writes);
    } else {
      for (const KeyRange& range : transaction.reads) Read(range, &response.values);
    }
    response.revision = revision_;
    return response;
  }
  void Read(const KeyRange& range, std::vector<StoredValue>* found) const {
    for (const auto& [key, stored] : keys_) {
      if (range.end.empty() ? key == range.first : key >= range.first && key < range.end) found->push_back(stored);
    }
  }
  bool Has(const std::string& key) const { return keys_.contains(key); }
  std::string Describe() const {
    std::string text;
    for (const auto& [key, stored] : keys_) text += key + "=" + stored.value + ";";
    return text;
  }

 private:
  bool Holds(const Condition& condition) const {
    const auto found = keys_.find(condition.key);
    switch (condition.type) {
      case Condition::Type::kAbsent:
        return found == keys_.end();
      case Condition::Type::kExists:
        return found != keys_.end();
      case Condition::Type::kUnchanged:
        return found != keys_.end() && found->second.mod_revision == condition.revision;
      case Condition::Type::kCreatedAfter:
        return found != keys_.end() && found->second.create_revision > condition.revision;
    }
    return false;
  }
  void Apply(const std::vector<Write>& writes) {
    ++revision_;
    for (const Write& write : writes) {
      if (!write.value) {
        keys_.erase(write.key);
        continue;
      }
      StoredValue& stored = keys_[write.key];
      if (stored.key.empty()) stored = {write.key, "", revision_, revision_};
      stored.value = *write.value;
      stored.mod_revision = revision_;
    }
  }
  std::map<std::string, StoredValue> keys_;
  Revision revision_ = 1;
};

// Runs a LedgerCall against `store` until it is done, and returns the call.
template <class Call>
Call Run(ModelStore* store, Call call, bool compares_hold = true) {
  while (call.OnResponse(store->Run(call.next_request(), compares_hold))) {
  }
  return call;
}

}  // namespace quorate::txn
