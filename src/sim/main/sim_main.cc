// The entry point of quorate-sim, the developers' program that runs the simulator.
#include "sim/sim_command.h"

int main(int argc, char** argv) {
  return quorate::sim::SimMain(argc, argv);
}
