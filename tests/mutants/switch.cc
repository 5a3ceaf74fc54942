#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdlib>

#include "base/mutant_switch.h"

namespace quorate::mutants {

alignas(1 << 16) unsigned char reached[kFaultsMax];

namespace {

// A shared mapping also records the mutants that a killed or forked process reached.
int Begin() {
  if (const char* path = std::getenv("QUORATE_MUTANTS_REACHED")) {
    const int file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (file < 0 || ftruncate(file, kFaultsMax) != 0 ||
        mmap(reached, kFaultsMax, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, file, 0) == MAP_FAILED) {
      std::abort();
    }
    close(file);
  }
  const char* number = std::getenv("QUORATE_MUTANT");
  return number == nullptr ? 0 : std::atoi(number);
}

}  // namespace

const int active = Begin();

}  // namespace quorate::mutants
