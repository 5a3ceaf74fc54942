#include "base/crc32c.h"

#include <array>
#include <cstring>

#if defined(__x86_64__)
#include <nmmintrin.h>
#elif defined(__aarch64__)
#include <arm_acle.h>
#include <sys/auxv.h>
#endif

namespace quorate {
namespace {

constexpr std::uint32_t kPolynomial = 0x82f63b78;  // Castagnoli, reflected

constexpr std::array<std::uint32_t, 256> MakeTable() {
  std::array<std::uint32_t, 256> table{};
  for (std::uint32_t i = 0; i < table.size(); ++i) {
    std::uint32_t crc = i;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? kPolynomial : 0);
    table[i] = crc;
  }
  return table;
}

std::uint32_t ExtendByTable(std::uint32_t state, std::string_view data) {
  static constexpr std::array<std::uint32_t, 256> kTable = MakeTable();
  for (const char c : data) state = (state >> 8) ^ kTable[(state ^ static_cast<std::uint8_t>(c)) & 0xff];
  return state;
}

#if defined(__x86_64__)
#define QUORATE_CRC_TARGET __attribute__((target("sse4.2")))
QUORATE_CRC_TARGET std::uint32_t ExtendByWord(std::uint32_t state, std::uint64_t word) {
  return static_cast<std::uint32_t>(_mm_crc32_u64(state, word));
}
QUORATE_CRC_TARGET std::uint32_t ExtendByHalfWord(std::uint32_t state, std::uint32_t half) {
  return _mm_crc32_u32(state, half);
}
QUORATE_CRC_TARGET std::uint32_t ExtendByByte(std::uint32_t state, std::uint8_t byte) {
  return _mm_crc32_u8(state, byte);
}
#elif defined(__aarch64__)
#define QUORATE_CRC_TARGET __attribute__((target("+crc")))
QUORATE_CRC_TARGET std::uint32_t ExtendByWord(std::uint32_t state, std::uint64_t word) {
  return __crc32cd(state, word);
}
QUORATE_CRC_TARGET std::uint32_t ExtendByHalfWord(std::uint32_t state, std::uint32_t half) {
  return __crc32cw(state, half);
}
QUORATE_CRC_TARGET std::uint32_t ExtendByByte(std::uint32_t state, std::uint8_t byte) {
  return __crc32cb(state, byte);
}
#endif

#ifdef QUORATE_CRC_TARGET
constexpr std::size_t kLaneBytes = 256;

// Extending a state by zeros is linear, so it is a sum over the state's four bytes.
constexpr std::array<std::array<std::uint32_t, 256>, 4> MakeLaneTables() {
  constexpr std::array<std::uint32_t, 256> kTable = MakeTable();
  std::array<std::array<std::uint32_t, 256>, 4> tables{};
  for (std::size_t bit = 0; bit < 32; ++bit) {
    std::uint32_t state = std::uint32_t{1} << bit;
    for (std::size_t i = 0; i < kLaneBytes; ++i) state = (state >> 8) ^ kTable[state & 0xff];
    for (std::size_t byte = 0; byte < 256; ++byte) {
      if ((byte >> (bit % 8) & 1) != 0) tables[bit / 8][byte] ^= state;
    }
  }
  return tables;
}

std::uint32_t ExtendByLaneOfZeros(std::uint32_t state) {
  static constexpr auto kTables = MakeLaneTables();
  return kTables[0][state & 0xff] ^ kTables[1][state >> 8 & 0xff] ^ kTables[2][state >> 16 & 0xff] ^
         kTables[3][state >> 24];
}

template <class Word>
Word Load(const char* bytes) {
  Word word = 0;
  std::memcpy(&word, bytes, sizeof word);
  return word;
}

// The instruction takes three cycles, but a new one can start in each. So long inputs are read in three lanes at once.
QUORATE_CRC_TARGET std::uint32_t ExtendByInstruction(std::uint32_t state, std::string_view data) {
  for (; data.size() >= 3 * kLaneBytes; data.remove_prefix(3 * kLaneBytes)) {
    std::uint32_t second = 0;
    std::uint32_t third = 0;
    for (const char* at = data.data(); at != data.data() + kLaneBytes; at += sizeof(std::uint64_t)) {
      state = ExtendByWord(state, Load<std::uint64_t>(at));
      second = ExtendByWord(second, Load<std::uint64_t>(at + kLaneBytes));
      third = ExtendByWord(third, Load<std::uint64_t>(at + 2 * kLaneBytes));
    }
    state = ExtendByLaneOfZeros(ExtendByLaneOfZeros(state) ^ second) ^ third;
  }

  for (; data.size() >= sizeof(std::uint64_t); data.remove_prefix(sizeof(std::uint64_t)))
    state = ExtendByWord(state, Load<std::uint64_t>(data.data()));
  if (data.size() >= sizeof(std::uint32_t)) {
    state = ExtendByHalfWord(state, Load<std::uint32_t>(data.data()));
    data.remove_prefix(sizeof(std::uint32_t));
  }
  for (const char c : data) state = ExtendByByte(state, static_cast<std::uint8_t>(c));
  return state;
}
#endif

}  // namespace

std::uint32_t Crc32c(std::string_view data) {
  return ExtendCrc32c(0, data);
}

std::uint32_t ExtendCrc32c(std::uint32_t crc, std::string_view data) {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("sse4.2") != 0) return ~ExtendByInstruction(~crc, data);
#elif defined(__aarch64__)
  static const bool has_instruction = (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;  // Optional in ARMv8.0.
  if (has_instruction) return ~ExtendByInstruction(~crc, data);
#endif
  return ~ExtendByTable(~crc, data);
}

}  // namespace quorate
