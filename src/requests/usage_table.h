// UsageTable finds the heaviest callers, addresses or key prefixes in a fixed amount of memory. It is a hierarchical
// heavy-hitters sketch. Not thread-safe.
//
// When the table is full, each row with less than 1/256 of the total weight is folded into its parent: a prefix into
// the next shorter one, and any other name into the unnamed row of its space. No usage is lost, so a flood that is
// spread over many prefixes appears under the prefix that they share. After a fold, a row may lack usage that has moved
// to its parent. Such a row is marked as an estimate.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>

namespace quorate::requests {

enum class Protocol : std::uint8_t { kHttp, kEtcd, kZooKeeper, kConsul, kDns, kConsole };
std::string_view NameOf(Protocol protocol);
Protocol ProtocolNamed(std::string_view name);  // Returns kHttp for an unknown name.

// Counts or rates of requests.
struct Traffic {
  double requests = 0, bytes_in = 0, bytes_out = 0, errors = 0, limited = 0, watch_events = 0;
  double cpu_microseconds = 0;

  void Add(const Traffic& other, double factor = 1) {
    requests += factor * other.requests;
    bytes_in += factor * other.bytes_in;
    bytes_out += factor * other.bytes_out;
    errors += factor * other.errors;
    limited += factor * other.limited;
    watch_events += factor * other.watch_events;
    cpu_microseconds += factor * other.cpu_microseconds;
  }
};

// One of the requests of a row.
struct Example {
  std::string caller, address, user_agent, operation, key;
  bool address_is_reported = false;
};

struct Usage : Traffic {
  double connections = 0, watches = 0, leases = 0, stored_bytes = 0, history_bytes = 0;
  bool estimated = false;
  Example example;
  double next_example_bytes = 0;

  void Merge(const Usage& other, double traffic_factor = 1);
  double Weight() const;
};

inline constexpr std::size_t kKeyBytesMax = 128;  // Longer keys are cut.
// Returns `key` up to its last inner slash. A key without one is cut before its first digit.
std::string_view PrefixOf(std::string_view key);

class UsageTable {
 public:
  static constexpr std::size_t kRowsMax = 1024;
  enum class Names : std::uint8_t { kFlat, kPrefixes };
  using Key = std::tuple<std::string, Protocol, std::string>;  // The space, the protocol and the name.
  using KeyView = std::tuple<std::string_view, Protocol, std::string_view>;
  using Rows = std::map<Key, Usage, std::less<>>;
  // Remembers a row of one table, which saves the search if the next key is the same.
  struct Hint {
    std::uint64_t generation = 0;
    Rows::iterator row;
  };

  explicit UsageTable(Names names = Names::kFlat) : names_(names) {}

  // Returns the row for `key`, and creates it if necessary. The reference is valid until the next call.
  Usage& At(const KeyView& key) { return FindOrCreate(key)->second; }
  Usage& At(const KeyView& key, Hint* hint) {
    if (hint->generation != generation_ || hint->row->first != key) {
      hint->row = FindOrCreate(key);
      hint->generation = generation_;
    }
    return hint->row->second;
  }
  // Folds light rows if there are more than `rows_max`, so that about that many remain at most.
  void Condense(std::size_t rows_max);
  Rows TakeRows();
  const Rows& rows() const { return rows_; }

 private:
  Rows::iterator FindOrCreate(const KeyView& key);
  void Fold(std::size_t shares, const KeyView& growing);
  KeyView ParentOf(const Key& key) const;

  Names names_;
  Rows rows_;
  std::uint64_t generation_ = 1;  // Changes whenever rows are removed.
  bool folded_ = false;
};

}  // namespace quorate::requests
