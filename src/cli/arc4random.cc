// arc4random and arc4random_buf over getrandom(2), for the libraries that are linked in (libcrypt, libstdc++).
//
// glibc has them since 2.36 only; with these the one file runs on systems from glibc 2.34 on. tools/check_symbols holds
// that. Linked into the executable alone. Thread rule: any thread.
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
      std::abort();  // a kernel before 3.17: there is no randomness to be had, and no way to say so
    }
  }
}

extern "C" std::uint32_t arc4random() noexcept {
  std::uint32_t value = 0;
  arc4random_buf(&value, sizeof value);
  return value;
}
