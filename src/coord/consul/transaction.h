// Transaction applies the operations of one command to the store, following Consul's rules. Each operation sees the
// effects of the earlier ones. If any operation fails, all are rolled back. Transaction is deterministic, and runs on
// the space's strand.
//
// transaction.cc has the logic that all records share, transaction_keys.cc handles keys and sessions, and
// transaction_catalog.cc handles the other records.
//
// Invariant: every change to a client record goes through Upsert, Remove or Import, which record the changed topics.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coord/changes/change_list.h"
#include "coord/consul/indexes.h"
#include "coord/consul/result_collector.h"

namespace quorate::coord::consul {

class Transaction {
 public:
  Transaction(Store& store, Index index, std::uint64_t now_ns, std::uint32_t level, ChangeList& changes)
      : store_(store), index_(index), now_ns_(now_ns), level_(level), changes_(changes) {}

  Outcome Run(const Operations& operations);        // May be called only once.
  Index used_index() const { return used_index_; }  // Zero if the command used no index.

 private:
  Status Run(const Operation& operation);
  template <class Record>
  Status Run(Verb verb, Record record);
  Status Run(Verb verb, const Timer& timer);
  Status Run(Verb verb, const TopicMark& mark);
  template <class Record>
  Status Import(Record record);
  Status RaiseIndex(Index index);
  Outcome CheckLockDelays(const Operations& operations) const;

  // The verbs that only one kind of record has.
  Status RunSpecificVerb(Verb verb, Entry entry);
  Status RunSpecificVerb(Verb verb, const Session& session);
  Status RunSpecificVerb(Verb verb, Check check);
  Status RunSpecificVerb(Verb verb, Note note);

  Status Set(Entry entry);
  Status Set(Session session);
  Status Set(Node node);
  Status Set(Service service);
  Status Set(Check check);
  Status Set(Event event);
  Status Set(PreparedQuery query);
  Status Set(Policy policy);
  Status Set(Role role);
  Status Set(Token token);
  Status Set(AuthMethod method);
  Status Set(BindingRule rule);
  Status Set(Note note);
  Status Lock(Entry entry);
  void DeleteTree(const std::string& prefix);
  Status RequireAuthMethod(const std::string& name) const;
  const Check& StoreCheck(Check check);
  void RemoveWithChecks(const Service& service);
  void ExpireCheck(TimerKind kind, const Check& check);

  // Delete removes a record together with the records that depend on it.
  void Delete(const Session& session);
  void Delete(const Node& node);
  void Delete(const Service& service);
  void Delete(const Check& check);
  void Delete(const AuthMethod& method);
  template <class Record>
  void Delete(const Record& record) {
    Remove(record);
  }
  template <class Record>
  void DeleteAll(Store::Range<Record> range) {
    for (const Record* record : ToVector(range)) Delete(*record);
  }

  void RestartTimers(const Session& session);
  void RestartTimers(const Check& check);
  void RestartTimers(const Token& token);
  void SetTimer(TimerKind kind, std::string_view key, std::uint64_t after_ns);  // Zero cancels the timer.

  void Touch(TopicKind kind, std::string_view name = {}) { touched_.insert(TopicOf(kind, name)); }
  void TouchServicesOn(std::string_view node);
  template <class Record>
  void Touch(const Record& record);
  template <class Record>
  void AddChange(const Record& record, bool removed);
  // Stores `record` and sets its indexes. Changes nothing if an identical record is already stored.
  template <class Record>
  const Record& Upsert(Record record);
  template <class Record>
  void Remove(const Record& record);
  template <class Record>
  Status UpsertAndReturn(Record record) {
    results_.AddRecord(Upsert(std::move(record)));
    return {};
  }
  // Copies a range, so that the caller can change the store while iterating.
  template <class Record>
  static std::vector<const Record*> ToVector(Store::Range<Record> range) {
    std::vector<const Record*> list;
    for (const Record& record : range) list.push_back(&record);
    return list;
  }

  Store& store_;
  Index index_;
  Index used_index_ = 0;
  const std::uint64_t now_ns_;
  const std::uint32_t level_;  // The feature level.
  ChangeList& changes_;
  Verb verb_ = Verb::kGet;  // Of the running operation.
  std::set<std::string> touched_;
  std::set<std::string> nodes_with_touched_services_;
  ResultCollector results_;
};

}  // namespace quorate::coord::consul
