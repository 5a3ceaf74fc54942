// Replaces the simulator in the program that `make run` builds (the CMake option QUORATE_WITH_SIM).
#include <cstdio>

#include "sim/sim_command.h"

namespace quorate::sim {

int SimMain(int /*argc*/, char** /*argv*/) {
  std::fputs(
      "quorate sim: `make run` built this program without the simulator, to start sooner. Run `make build` to add "
      "it.\n",
      stderr);
  return 2;
}

}  // namespace quorate::sim
