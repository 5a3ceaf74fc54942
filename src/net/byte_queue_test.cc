#include "net/byte_queue.h"

#include <gtest/gtest.h>
#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>

#include <string>

namespace quorate::net {
namespace {

TEST(ByteQueueTest, LargeStringIsNotCopiedAndLosesOnlyItsPoppedPages) {
  constexpr std::size_t kMebibyte = 1 << 20;
  std::string large(16 * kMebibyte, 'a');
  large.back() = 'z';
  const std::string expected = large;
  const auto is_resident = [first = large.data()](std::size_t offset) {
    char* const byte = first + offset;
    unsigned char state = 0;
    EXPECT_EQ(::mincore(byte - (reinterpret_cast<std::uintptr_t>(byte) % ::getpagesize()), 1, &state), 0);
    return (state & 1) != 0;
  };
  ByteQueue queue;
  queue.Push(std::move(large));

  std::string out;
  while (out.size() < 9 * kMebibyte) queue.PopInto(out, 100'003);
  EXPECT_FALSE(is_resident(7 * kMebibyte));
  EXPECT_TRUE(is_resident(12 * kMebibyte));

  queue.PopInto(out, queue.size());
  EXPECT_TRUE(out == expected);
}

TEST(ByteQueueTest, MemoryOfWhatHasGoneIsGivenBackWhileTheRestWaits) {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
  GTEST_SKIP() << "a sanitizer's allocator does not count for mallinfo2";
#endif
  constexpr std::size_t kChunk = 8 * 1024 * 1024;
  const auto allocated = [] {
    const struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
  };
  ByteQueue queue;
  queue.Push(std::string(kChunk, 'a'));
  queue.Push(std::string(kChunk, 'b'));
  const std::size_t before = allocated();
  std::string out;
  for (std::size_t left = kChunk; left > 0; left -= kChunk / 8) {
    out.clear();
    queue.PopInto(out, kChunk / 8);
  }
  EXPECT_LT(allocated() + kChunk / 2, before);
  EXPECT_EQ(queue.size(), kChunk);
}

}  // namespace
}  // namespace quorate::net
