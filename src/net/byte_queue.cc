#include "net/byte_queue.h"

#include <sys/mman.h>
#include <unistd.h>

#include <memory>

namespace quorate::net {

void ByteQueue::ReleasePages(std::span<char> popped) {
  const auto page_bytes = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  void* first_page = popped.data();
  std::size_t bytes = popped.size();
  if (std::align(page_bytes, page_bytes, first_page, bytes) == nullptr) return;

  ::madvise(first_page, bytes / page_bytes * page_bytes, MADV_DONTNEED);  // If it fails, they are only freed later.
}

}  // namespace quorate::net
