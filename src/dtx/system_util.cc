#include "dtx/system_util.h"

#include <chrono>
#include <random>

namespace quorate::dtx {

std::uint64_t WallMs() {
  using std::chrono::milliseconds;
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<milliseconds>(std::chrono::system_clock::now().time_since_epoch()).count());
}

std::uint64_t MonotonicMs() {
  return static_cast<std::uint64_t>(std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds(1));
}

std::uint64_t Random() {
  std::random_device device;  // Not shared, because std::random_device is not thread-safe.
  return std::uint64_t{device()} << 32 | device();
}

}  // namespace quorate::dtx
