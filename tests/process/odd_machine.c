// Loaded before libc into a server under test (LD_PRELOAD): its wall clock is a minute ahead, a sync takes 100 ms
// longer, and none returns while the file is there that ODD_MACHINE_HANGS names. For doctor_test.py.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
  const int failed = syscall(SYS_clock_gettime, clock, time);
  if (!failed && clock == CLOCK_REALTIME) time->tv_sec += 60;
  return failed;
}

int fdatasync(int fd) {
  do usleep(100000);
  while (access(getenv("ODD_MACHINE_HANGS"), F_OK) == 0);
  return syscall(SYS_fdatasync, fd);
}
