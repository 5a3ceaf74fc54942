// Store: the records of Consul's state by their keys, and by what else they are looked for. It knows none of Consul's
// rules: those are Transaction's.
//
// Owned by State; ports read it (feed.h). Thread rule: the owner's thread. A view of table kConsul, whole in memory; an
// empty one allocates nothing. What it hands out is good until the next command.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coord/consul/records.h"

namespace quorate::coord {
class Tables;
}

namespace quorate::coord::consul {

// What a record is found by besides its key. Owners are keys, or Lower of names.
enum class By : char {
  kName,      // services, checks (their service's), queries, policies, roles; nodes by id, tokens by secret
  kNode,      // services, checks, sessions
  kInstance,  // checks, by OnNode(node, service_id)
  kCheck,     // sessions
  kSession,   // entries, queries
  kOrder,     // no owner: timers by when they are due, tombstones by age, held entries by key
  kTags,      // checks that show the tags of their service (check_tags.h), by OnNode(node, service_id)
};

class Store {
 public:
  // All kinds share one type of map, so that its code is there once.
  using Rows = std::map<std::string, std::shared_ptr<const void>, std::less<>>;

  template <class Record>
  struct Range {
    struct Iterator {
      Rows::const_iterator it;
      const Record& operator*() const { return *static_cast<const Record*>(it->second.get()); }
      void operator++() { ++it; }
      bool operator==(const Iterator&) const = default;
    };
    Iterator begin() const { return {bounds.first}; }
    Iterator end() const { return {bounds.second}; }
    bool empty() const { return bounds.first == bounds.second; }
    const Record* first() const { return empty() ? nullptr : &*begin(); }

    std::pair<Rows::const_iterator, Rows::const_iterator> bounds;
  };

  explicit Store(Tables& tables);  // reads kConsul
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;
  ~Store();

  // Keeps all current records alive until the result is released, even if the store is destroyed. Records are
  // immutable, so a reader may collect pointers now and follow them later on any thread. The store itself must not be
  // used there. Each pin adds work to every commit, so hold only a few at a time.
  std::shared_ptr<const void> Pin() const;

  // By KeyOf; null: there is none.
  template <class Record>
  const Record* Find(std::string_view key) const {
    return static_cast<const Record*>(Find(Record::kKind, key));
  }
  // Those whose keys begin with `prefix` and are not below `from`, in the order of their keys.
  template <class Record>
  Range<Record> All(std::string_view prefix = {}, std::string_view from = {}) const {
    return {PrefixRange(rows(Record::kKind), prefix, from)};
  }
  template <class Record>
  Range<Record> Lookup(By by, std::string_view owner = {}, std::string_view from = {}) const {
    const std::string prefix = SecondaryPrefix(Record::kKind, by, owner);
    return {PrefixRange(secondary_index_, prefix, from.empty() ? std::string() : prefix + std::string(from))};
  }
  template <class Record>
  const Record* FindBefore(std::string_view key) const {
    auto it = rows(Record::kKind).lower_bound(key);
    return it == rows(Record::kKind).begin() ? nullptr : static_cast<const Record*>((--it)->second.get());
  }
  template <class Record>
  std::size_t count() const {
    return rows(Record::kKind).size();
  }
  std::uint64_t bytes() const { return bytes_; }  // about what it takes in memory

  // ---- for Transaction. What is replaced or erased stays readable until Commit or Rollback.
  template <class Record>
  const Record& Put(Record record) {
    auto stored = std::make_shared<const Record>(std::move(record));
    SetAndJournal(Record::kKind, KeyOf(*stored), stored);
    return *stored;
  }
  template <class Record>
  void Erase(std::string key) {  // NOLINT(performance-unnecessary-value-param): the check misses the move
    SetAndJournal(Record::kKind, std::move(key), nullptr);
  }
  void Commit(Strings topics);  // to the table
  void Rollback();
  Strings TakeChangedTopics() { return std::exchange(changed_topics_, {}); }  // the topics of the last Commit

 private:
  using RecordPtr = std::shared_ptr<const void>;
  struct JournalEntry {
    RecordKind kind;
    std::string key;
    RecordPtr before, after;
  };
  using AllRows = std::array<Rows, static_cast<std::size_t>(RecordKind::kNote) + 1>;
  struct PinState {
    Rows originals;  // by row key, what each changed row held when it was pinned; null: the row did not exist
    std::shared_ptr<const AllRows> orphans;  // the rows of a store that was destroyed
  };

  static std::pair<Rows::const_iterator, Rows::const_iterator> PrefixRange(const Rows& rows, std::string_view prefix,
                                                                           std::string_view from);
  static std::string SecondaryPrefix(RecordKind kind, By by, std::string_view owner);
  const Rows& rows(RecordKind kind) const { return rows_[static_cast<std::size_t>(kind)]; }
  const void* Find(RecordKind kind, std::string_view key) const;
  void SetAndJournal(RecordKind kind, std::string key, RecordPtr record);
  RecordPtr SetRow(RecordKind kind, const std::string& key, const RecordPtr& record);  // returns what was there
  void KeepPinnedRecords();

  Tables& tables_;
  AllRows rows_;
  Rows secondary_index_;
  std::vector<JournalEntry> journal_;
  mutable std::vector<std::weak_ptr<PinState>> pins_;
  Strings changed_topics_;
  std::uint64_t bytes_ = 0;
};

}  // namespace quorate::coord::consul
