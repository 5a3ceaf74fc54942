// Results: what the operations of one list have given so far; and the operations that only read.
//
// For Transaction, and for reads without the log. Thread rule: the store's.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "coord/consul/operations.h"

namespace quorate::coord::consul {

inline constexpr std::uint64_t kResultBytesMax = 64 << 20;
inline constexpr std::uint64_t kResultOverheadBytes = 100;

inline Status Declined(std::string message) {
  return {StatusCode::kAborted, std::move(message)};
}
inline Status NoSuchOperation() {
  return Status::InvalidArgument("quorate: there is no such operation");
}

// As failures name it: `service "a" on node "b"`.
std::string Describe(const Entry& entry);
std::string Describe(const Node& node);
std::string Describe(const Service& service);
std::string Describe(const Check& check);

class ResultCollector {
 public:
  void Add(PackedRecord record);
  template <class Record>
  void AddRecord(const Record& record) {
    Add(Pack(record));
  }
  void AddRecord(const Entry& entry);  // without its value
  Status Read(const Store& store, const Operation& operation);
  void FinishOperation(const Status& status);  // of one operation
  bool full() const;                           // the list has failed by that, and goes no further
  Outcome Take() &&;

 private:
  Status ReadEntry(const Store& store, Verb verb, const Entry& request);
  template <class Record>
  Status Get(const Record& request, const Record* found);

  Outcome outcome_;
  std::uint32_t operation_index_ = 0;
  std::uint64_t bytes_ = 0, failure_bytes_ = 0;
};

}  // namespace quorate::coord::consul
