#include <gtest/gtest.h>

#include <random>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/crc32c.h"
#include "base/result.h"

namespace quorate {
namespace {

TEST(Crc32c, MatchesTheCheckValueOfTheStandard) {
  EXPECT_EQ(Crc32c("123456789"), 0xe3069283u);
  EXPECT_EQ(Crc32c(""), 0u);
  EXPECT_EQ(ExtendCrc32c(Crc32c("1234"), "56789"), Crc32c("123456789"));
}

TEST(Crc32c, LongInputGivesTheSameAsItsBytesOneByOne) {
  std::string text;
  std::uint32_t expected = 0;
  for (std::size_t size = 1; size <= 2'500; ++size) {
    text += static_cast<char>(size * size % 251);
    expected = ExtendCrc32c(expected, std::string_view(text).substr(size - 1));
    ASSERT_EQ(Crc32c(text), expected) << size;
    ASSERT_EQ(ExtendCrc32c(Crc32c(text.substr(0, 1)), std::string_view(text).substr(1)), expected) << size;
  }
}

TEST(BytesTest, ACopyAndASliceShareTheMemoryAndKeepItAlive) {
  for (const std::size_t size : {std::size_t{10}, 10 * Bytes::kInlineMax}) {
    Bytes slice;
    const char* at = nullptr;
    {
      const Bytes whole(std::string(size, 'a') + "tail");
      const Bytes copy = whole;
      EXPECT_EQ(copy.data(), whole.data());
      slice = copy.SliceOf(copy.view().substr(size));
      at = whole.data();
    }
    EXPECT_EQ(slice.data(), at + size);
    EXPECT_EQ(slice.view(), "tail");
    slice = slice.Slice(1, 100);
    EXPECT_EQ(slice.view(), "ail");
  }
}

TEST(BytesTest, ALongStringsMemoryIsTakenOverAndAShortOneIsCopied) {
  std::string longer(Bytes::kInlineMax + 1, 'a');
  const char* at = longer.data();
  EXPECT_EQ(Bytes(std::move(longer)).data(), at);
  std::string shorter(Bytes::kInlineMax, 'a');
  at = shorter.data();
  EXPECT_NE(Bytes(std::move(shorter)).data(), at);
}

TEST(BytesTest, WhatWasMovedAwayIsEmptyAndAssigningToItselfChangesNothing) {
  Bytes first(std::string("first"));
  Bytes second = std::move(first);
  EXPECT_TRUE(first.empty());
  const Bytes& same = second;
  second = same;
  EXPECT_EQ(second.view(), "first");
  second = Bytes();
  EXPECT_EQ(second.data(), nullptr);
  EXPECT_TRUE(Bytes::Copy("").empty());
}

TEST(BytesTest, PackedOnesGiveTheSameBytesAndShareTheirMemoryWhenTheyBeginWithIt) {
  for (const std::size_t size : {std::size_t{10}, 10 * Bytes::kInlineMax}) {
    const Bytes whole(std::string(size, 'a') + "tail");
    for (const Bytes& bytes : {whole, whole.Slice(0, 5), whole.Slice(size), Bytes()}) {
      PackedBytes packed{bytes};
      EXPECT_EQ(packed.size(), bytes.size());
      EXPECT_EQ(packed.Unpacked(), bytes);
      EXPECT_EQ(packed.Unpacked().data() == bytes.data(), bytes.empty() || bytes.data() == whole.data());
      PackedBytes moved = std::move(packed);
      moved = PackedBytes(moved.Unpacked());
      EXPECT_EQ(moved.Unpacked(), bytes);
    }
  }
}

TEST(Codec, RoundTripsEveryPrimitive) {
  Writer w;
  w.Put8(7);
  w.Put32(0xdeadbeef);
  w.Put64(~0ull);
  w.PutOrdered64(258);
  w.PutVarint(~0ull);
  w.PutSigned(-5);
  w.PutBool(true);
  w.PutBytes("key");
  w.PutId(LogIndex(300));
  Reader r(w.str());
  EXPECT_EQ(r.Get8(), 7);
  EXPECT_EQ(r.Get32(), 0xdeadbeef);
  EXPECT_EQ(r.Get64(), ~0ull);
  EXPECT_EQ(r.GetOrdered64(), 258u);
  EXPECT_EQ(r.GetVarint(), ~0ull);
  EXPECT_EQ(r.GetSigned(), -5);
  EXPECT_TRUE(r.GetBool());
  EXPECT_EQ(r.GetBytes(), "key");
  EXPECT_EQ(r.GetId<LogIndex>(), LogIndex(300));
  EXPECT_TRUE(r.Done());
}

TEST(Codec, OutputOfAnyLengthSurvivesMovesCopiesAndReads) {
  std::mt19937_64 random(1);
  for (int round = 0; round < 500; ++round) {
    Writer w(random() % 700);
    std::string expected;
    for (std::uint64_t steps = random() % 40; steps > 0; --steps) {
      const std::string text(random() % (steps % 8 == 0 ? 5'000 : 40), static_cast<char>(random()));
      w.PutRaw(text);
      w.PutVarint(300);
      w.PutOrdered64(1);
      expected += text + std::string("\xac\x02\0\0\0\0\0\0\0\1", 10);

      if (random() % 4 == 0) w = Writer(std::move(w));
      if (random() % 4 == 0) w = Writer(w);
      ASSERT_EQ(random() % 4 == 0 ? std::string_view(w.str()) : w.view(), expected);
    }
    EXPECT_EQ(Writer(w).TakeBytes().view(), expected);
    EXPECT_EQ(std::move(w).Take(), expected);
  }
}

TEST(Codec, EveryTruncationOfAnInputIsAFailureAndNeverAnOverread) {
  Writer w;
  w.Put64(1);
  w.PutBytes("some bytes");
  w.PutVarint(1u << 20);
  for (std::size_t cut = 0; cut < w.size(); ++cut) {
    Reader r(std::string_view(w.str()).substr(0, cut));
    r.Get64();
    r.GetBytes();
    r.GetVarint();
    EXPECT_FALSE(r.Done()) << cut;
  }
}

TEST(Codec, AHugeCountIsRefusedBeforeAnythingIsAllocated) {
  Writer w;
  w.PutVarint(1ull << 60);
  Reader r(w.str());
  EXPECT_EQ(r.GetCount(), 0u);
  EXPECT_FALSE(r.ok());
}

TEST(Codec, AVarintOfMoreThan64BitsIsRefused) {
  const std::string wide(10, '\xff');
  Reader r(wide);
  r.GetVarint();
  EXPECT_FALSE(r.ok());
}

TEST(Bytes, ASliceSharesAndOutlivesItsParent) {
  Bytes part;
  {
    Bytes whole(std::string("hello world, a string too long for the small-string buffer"));
    part = whole.Slice(6, 5);
  }
  EXPECT_EQ(part.view(), "world");
}

TEST(Result, HoldsAValueOrAReason) {
  Result<int> good(3);
  Result<int> bad(Status::NotFound("no such thing"));
  EXPECT_EQ(*good, 3);
  EXPECT_EQ(bad.status().message(), "no such thing");
  EXPECT_DEATH(static_cast<void>(bad.value()), "no such thing");
}

}  // namespace
}  // namespace quorate
