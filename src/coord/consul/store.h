// Store holds the records of the Consul state, indexed by primary key and by secondary keys. It enforces none of
// Consul's rules; Transaction does that.
//
// The store is a complete in-memory view of the kConsul table, and allocates nothing while it is empty. It runs on the
// space's strand. Pointers and ranges that it returns are valid until the next command.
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
namespace quorate::store {
struct CollectedRows;
}

namespace quorate::coord::consul {

// The secondary indexes. Lookup takes an owner, which is a primary key or a name in lower case.
enum class By : char {
  // Services, queries, policies and roles by name; checks by service name; nodes by id; tokens by exact secret.
  kName,
  kNode,        // Services, checks and sessions by node.
  kInstance,    // Checks by NodeScopedKey(node, service_id).
  kCheck,       // Sessions by the key of each check that they depend on.
  kSession,     // Entries and prepared queries by session.
  kOrder,       // Has no owner. Orders timers by due time, tombstones by index, and held entries by key.
  kTags,        // Checks with linked tags (check_tags.h), by NodeScopedKey(node, service_id).
  kAuthMethod,  // Binding rules and tokens by auth method.
  kStatus,      // Checks by status.
  kMeta,        // Nodes by MetaOwner of each pair of their metadata, or by the empty owner if they have very many.
  kAddress,     // Nodes and services by the bytes of their IP address (base/ip/ip_bytes.h).
};

// Returns a hash, which keeps the index small. Different pairs can therefore have the same owner.
std::string MetaOwner(const Pair& pair);

class Store {
 public:
  static constexpr std::uint64_t kRowOverheadBytes = 200;  // What bytes() counts for a record beyond its row.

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

  explicit Store(Tables& tables);  // Loads the kConsul table.
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;
  ~Store();

  // Keeps all current records alive until the result is released, even if the store is destroyed. Records are
  // immutable, so a reader may collect pointers now and follow them later on any thread. The store itself must not be
  // used there. Each pin adds work to every commit, so hold only a few at a time.
  std::shared_ptr<const void> Pin() const;

  // Returns the record whose KeyOf is `key`, or null.
  template <class Record>
  const Record* Find(std::string_view key) const {
    return static_cast<const Record*>(Find(Record::kKind, key));
  }
  // Returns the records whose keys begin with `prefix` and are not less than `from`, in key order.
  template <class Record>
  Range<Record> All(std::string_view prefix = {}, std::string_view from = {}) const {
    return {PrefixRange(rows(Record::kKind), prefix, from)};
  }
  // Returns the records of `owner` in the secondary index `by`, starting at `from`.
  template <class Record>
  Range<Record> Lookup(By by, std::string_view owner = {}, std::string_view from = {}) const {
    const std::string prefix = SecondaryPrefix(Record::kKind, by, owner);
    return {PrefixRange(secondary_index_, prefix, from.empty() ? std::string() : prefix + std::string(from))};
  }
  // Returns the record with the greatest key less than `key`, or null.
  template <class Record>
  const Record* FindBefore(std::string_view key) const {
    auto it = rows(Record::kKind).lower_bound(key);
    return it == rows(Record::kKind).begin() ? nullptr : static_cast<const Record*>((--it)->second.get());
  }
  template <class Record>
  std::size_t count() const {
    return rows(Record::kKind).size();
  }
  std::uint64_t record_count() const;
  std::uint64_t bytes() const { return bytes_; }  // Estimates the memory in use.

  // ---- Writes, for Transaction. A replaced or erased record stays readable until Commit or Rollback.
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
  void Commit(Strings topics);  // Writes the changes to the table, and remembers the changed topics.
  void Rollback();
  Strings TakeChangedTopics() { return std::exchange(changed_topics_, {}); }  // Returns the topics of the last Commit.

  // ---- For BulkChange
  // Returns a copy whose commits go to `rows` instead of the table. Any thread, while the store does not change.
  std::unique_ptr<Store> Fork(store::CollectedRows* rows) const;
  // Takes over the records of `fork`, and reports that anything may have changed. `fork` gets the old records.
  void ExchangeWithFork(Store& fork);

 private:
  Store(const Store& original, store::CollectedRows* rows);

  using RecordPtr = std::shared_ptr<const void>;
  struct JournalEntry {
    RecordKind kind;
    std::string key;
    RecordPtr before, after;
  };
  using AllRows = std::array<Rows, static_cast<std::size_t>(RecordKind::kBindingRule) + 1>;
  struct PinState {
    Rows originals;  // The pinned version of each changed row, by row key. Null if the row did not exist.
    std::shared_ptr<const AllRows> orphans;  // Keeps the rows alive after the store is destroyed.
  };

  static std::pair<Rows::const_iterator, Rows::const_iterator> PrefixRange(const Rows& rows, std::string_view prefix,
                                                                           std::string_view from);
  static std::string SecondaryPrefix(RecordKind kind, By by, std::string_view owner);
  const Rows& rows(RecordKind kind) const { return rows_[static_cast<std::size_t>(kind)]; }
  const void* Find(RecordKind kind, std::string_view key) const;
  bool IsLastEntry(RecordKind kind, std::string_view key) const;
  void SetAndJournal(RecordKind kind, std::string key, RecordPtr record);
  RecordPtr SetRow(RecordKind kind, const std::string& key, const RecordPtr& record);  // Returns the previous record.
  void KeepPinnedRecords();
  template <class Destination>
  void WriteJournal(Destination& destination);

  Tables& tables_;
  store::CollectedRows* const fork_rows_ = nullptr;  // Set in a fork, which must not use tables_.
  AllRows rows_;
  mutable Rows::value_type* last_entry_ = nullptr;  // The entry that was last found. A put looks up its key four times.
  Rows secondary_index_;
  std::vector<JournalEntry> journal_;
  mutable std::vector<std::weak_ptr<PinState>> pins_;
  Strings changed_topics_;
  std::uint64_t bytes_ = 0;
};

}  // namespace quorate::coord::consul
