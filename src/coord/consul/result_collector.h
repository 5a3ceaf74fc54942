// ResultCollector gathers the results and failures of one list of operations. It also executes the read-only
// operations, both inside a Transaction and for reads that bypass the log. It runs on the space's strand.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "coord/consul/operations.h"

namespace quorate::coord::consul {

inline constexpr std::uint64_t kResultBytesMax = 64 << 20;
inline constexpr std::uint64_t kResultOverheadBytes = 100;

// Returns an error that is reported with Failure::declined set.
inline Status Declined(std::string message) {
  return {StatusCode::kAborted, std::move(message)};
}
inline Status NoSuchOperation() {
  return Status::InvalidArgument("quorate: there is no such operation");
}

// These describe a record for a failure message, for example `service "a" on node "b"`.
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
  void AddRecord(const Entry& entry);  // Omits the entry's value.
  Status Read(const Store& store, const Operation& operation);
  void FinishOperation(const Status& status);  // Call once after each operation.
  bool full() const;  // If true, the size limit was exceeded: the list has failed and must stop.
  // Returns the outcome. If any operation failed, the outcome has no results.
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
