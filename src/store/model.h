// Model identifies the data model that a record belongs to. Each model has its own keyspace, but all models of a group
// share one record stream and one revision sequence.
//
// The numbers are stored on disk and must never be reused.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace quorate::store {

enum class Model : std::uint8_t { kEtcd = 0, kLock = 1, kZnode = 2, kConsul = 3 };
inline constexpr std::size_t kModels = 4;

// An array with one element per model.
template <class T>
struct ByModel : std::array<T, kModels> {
  T& operator[](Model model) { return this->at(static_cast<std::size_t>(model)); }
  const T& operator[](Model model) const { return this->at(static_cast<std::size_t>(model)); }
};

}  // namespace quorate::store
