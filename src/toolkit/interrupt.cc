#include "toolkit/interrupt.h"

#include <atomic>
#include <csignal>

namespace quorate::cli {
namespace {

std::atomic<int> caught{0};
std::atomic<int> count{0};
static_assert(std::atomic<int>::is_always_lock_free);  // a signal handler may touch nothing else

void Note(int signal) {
  caught = signal;
  ++count;
}

}  // namespace

void CatchInterrupts() {
  struct sigaction action = {};
  action.sa_handler = Note;
  sigaction(SIGINT, &action, nullptr);
  sigaction(SIGTERM, &action, nullptr);
}

void CatchHangup() {
  struct sigaction action = {};
  sigaction(SIGHUP, nullptr, &action);
  if (action.sa_handler == SIG_IGN) return;

  action = {};
  action.sa_handler = Note;
  sigaction(SIGHUP, &action, nullptr);
}

int Interrupted() {
  return caught;
}

int Interruptions() {
  return count;
}

}  // namespace quorate::cli
