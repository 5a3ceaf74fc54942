// The run-time switch for mutation testing. It selects which of the mutants that tools/mutants injects is active, and
// records which mutants were reached.
//
// tools/mutants copies this file and switch.cc into src/base of its private source tree, as mutant_switch. They are
// never part of the product. Any thread: racing writes to `reached` store the same value.
#pragma once

namespace quorate::mutants {

inline constexpr int kFaultsMax = 1 << 16;
// Indexed by mutant number. If QUORATE_MUTANTS_REACHED is set, the array is mapped to that file.
extern unsigned char reached[kFaultsMax];
extern const int active;  // Read from QUORATE_MUTANT at startup. Zero means none.

inline bool On(int number) {
  reached[number] = 1;
  return number == active;
}

}  // namespace quorate::mutants
