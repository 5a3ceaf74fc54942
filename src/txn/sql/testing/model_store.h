// ModelStore: a store that does what the ledger asks, in memory; and what runs a call on it to its end.
//
// For the tests of this folder. Thread rule: one thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "txn/sql/ledger.h"

namespace quorate::txn {

inline const std::string kProgramsKey = "balance";  // is written with every commit that brings the program's part

class ModelStore {
 public:
  std::uint64_t cluster = 7;

  StoreResponse Run(const StoreTransaction& transaction, bool compares_hold = true) {
    StoreResponse response;
    response.cluster = cluster;
    const bool guarded = std::all_of(transaction.guards.begin(), transaction.guards.end(),
                                     [this](const Guard& guard) { return Holds(guard); });
    if (guarded && (!transaction.with_program || compares_hold)) {
      response.ran = StoreResponse::Ran::kWrites;
      Apply(transaction.writes);
      if (transaction.with_program) Apply({{kProgramsKey, "changed"}});
    } else if (guarded) {
      response.ran = StoreResponse::Ran::kOtherwise;
      Apply(transaction.otherwise);
    } else {
      for (const KeyRange& range : transaction.reads) Read(range, &response.found);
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
  bool Holds(const Guard& guard) const {
    const auto found = keys_.find(guard.key);
    switch (guard.is) {
      case Guard::Is::kAbsent:
        return found == keys_.end();
      case Guard::Is::kExists:
        return found != keys_.end();
      case Guard::Is::kUnchanged:
        return found != keys_.end() && found->second.changed == guard.revision;
      case Guard::Is::kMadeAfter:
        return found != keys_.end() && found->second.created > guard.revision;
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
      stored.changed = revision_;
    }
  }
  std::map<std::string, StoredValue> keys_;
  Revision revision_ = 1;
};

template <class Call>
Call Run(ModelStore* store, Call call, bool compares_hold = true) {
  while (call.On(store->Run(call.next(), compares_hold))) {
  }
  return call;
}

}  // namespace quorate::txn
