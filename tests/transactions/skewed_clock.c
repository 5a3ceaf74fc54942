// Loaded before libc into a server under test (LD_PRELOAD): adds CLOCK_SKEW_SECONDS to its wall clock.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
  const int failed = syscall(SYS_clock_gettime, clock, time);
  const char *const skew = getenv("CLOCK_SKEW_SECONDS");
  if (!failed && clock == CLOCK_REALTIME && skew != NULL) time->tv_sec += atol(skew);
  return failed;
}
