// Implements arc4random and arc4random_buf with getrandom(2), for the statically linked libcrypt and libstdc++.
//
// glibc provides these functions only from version 2.36. Defining them here lets the executable run on glibc 2.34 and
// later, which tools/check_symbols verifies. This file is linked only into the executable. Any thread may call the
// functions.
#include <sys/random.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstdlib>

extern "C" void arc4random_buf(void* out, std::size_t bytes) noexcept {
  auto* cursor = static_cast<unsigned char*>(out);
  while (bytes > 0) {
    const ssize_t bytes_read = getrandom(cursor, bytes, 0);
    if (bytes_read > 0) {
      cursor += bytes_read;
      bytes -= static_cast<std::size_t>(bytes_read);
    } else if (errno != EINTR) {
      std::abort();  // Kernels before 3.17 lack getrandom, and this function cannot report an error.
    }
  }
}

extern "C" std::uint32_t arc4random() noexcept {
  std::uint32_t value = 0;
  arc4random_buf(&value, sizeof value);
  return value;
}
