// StateVerifier checks that a sequence of rows is a complete state: the rows add up to the state hash, and every large
// value matches the checksum in its record. It takes the rows of a snapshot, which begin with the row of LocalState.
//
// Not thread-safe. Its memory does not grow with the number of rows.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/result.h"
#include "store/engine.h"
#include "store/write_buffer.h"

namespace quorate::store {

class StateVerifier {
 public:
  // Fails if this build cannot decode the row.
  Status Add(Table table, std::string_view key, std::string_view value);
  // Returns DATA_LOSS unless the rows of all tables but kValue, which comes last, add up to `state_hash`.
  Status CheckHash(std::uint64_t state_hash) const;
  // The same as CheckHash, and also checks kValue.
  Status CheckAll(std::uint64_t state_hash) const;

  const LocalState& local() const { return local_; }

 private:
  LocalState local_;
  std::uint64_t hash_ = 0;
  std::uint64_t records_ = 0;
  std::uint64_t values_expected_ = 0;  // A sum over the sizes and checksums that the records name.
  std::uint64_t values_found_ = 0;     // The same sum over the rows of kValue.
};

}  // namespace quorate::store
