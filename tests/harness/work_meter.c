// Measures the turns of a server under test, which loads this library with LD_PRELOAD. The counters live in the mapped
// file that WORK_METER names, where work_meter.py reads and resets them. If WORK_METER_HEAP is set, jemalloc also reports
// each heap operation, which slows the server down.
// A turn is what the main thread does between two calls of epoll_wait, and so it serves no other client meanwhile.
#define _GNU_SOURCE
#include <fcntl.h>
#include <malloc.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

int mallctl(const char *name, void *old, size_t *old_size, void *fresh, size_t fresh_size) __attribute__((weak));

// The argument of jemalloc's "experimental.hooks.install".
struct HeapHooks {
  void (*on_allocate)(void *extra, int kind, void *block, uintptr_t result, uintptr_t *arguments);
  void (*on_free)(void *extra, int kind, void *block, uintptr_t *arguments);
  void *on_expand;
  void *extra;
};

struct Counters {
  _Atomic uint64_t allocations;
  _Atomic uint64_t allocated_bytes;
  _Atomic uint64_t turn_heap_operations_max;
  _Atomic uint64_t turn_cpu_ns_max;
};

static struct Counters *counters;
static _Thread_local bool is_main_thread __attribute__((tls_model("initial-exec")));
static uint64_t turn_heap_operations;
static uint64_t turn_started_cpu_ns;

static void count_allocation(void *, int, void *block, uintptr_t, uintptr_t *) {
  if (!is_main_thread) return;

  ++counters->allocations;
  counters->allocated_bytes += malloc_usable_size(block);
  ++turn_heap_operations;
}

static void count_free(void *, int, void *, uintptr_t *) {
  if (is_main_thread) ++turn_heap_operations;
}

__attribute__((constructor)) static void start_counting(void) {
  const char *path = getenv("WORK_METER");
  const int file = path == NULL ? -1 : open(path, O_RDWR);
  counters = mmap(NULL, sizeof *counters, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (counters == MAP_FAILED) abort();
  close(file);
  is_main_thread = true;
  if (getenv("WORK_METER_HEAP") == NULL || mallctl == NULL) return;

  struct HeapHooks hooks = {.on_allocate = count_allocation, .on_free = count_free};
  void *handle = NULL;
  size_t handle_size = sizeof handle;
  if (mallctl("experimental.hooks.install", (void *)&handle, &handle_size, &hooks, sizeof hooks) != 0) abort();
}

static uint64_t thread_cpu_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return ((uint64_t)now.tv_sec * 1000000000) + (uint64_t)now.tv_nsec;
}

static void keep_maximum(_Atomic uint64_t *maximum, uint64_t value) {
  if (value > *maximum) *maximum = value;
}

int epoll_wait(int poller, struct epoll_event *events, int events_max, int timeout_ms) {
  if (!is_main_thread) return epoll_pwait(poller, events, events_max, timeout_ms, NULL);

  keep_maximum(&counters->turn_heap_operations_max, turn_heap_operations);
  keep_maximum(&counters->turn_cpu_ns_max, thread_cpu_ns() - turn_started_cpu_ns);

  const int count = epoll_pwait(poller, events, events_max, timeout_ms, NULL);
  turn_heap_operations = 0;
  turn_started_cpu_ns = thread_cpu_ns();
  return count;
}
