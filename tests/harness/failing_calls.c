// Loaded before libc into a server under test (LD_PRELOAD): calls of files fail as the mapped file that FAILING_CALLS names
// says. Its text is "CALLS ERRNO TIMES PART": calls of those names, of paths that hold PART, as often as TIMES (-1: always).
// If ERRNO is 0, the calls block instead: for TIMES milliseconds, or with -1 until the text is cleared.
// A negative ERRNO kills the process instead, before call number TIMES.
// How many did stands as a 64-bit number at offset 2048. failing_calls.py writes it.
#define _GNU_SOURCE
#undef _FORTIFY_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static char *control;

__attribute__((constructor)) static void map_control(void) {
  const char *path = getenv("FAILING_CALLS");
  const int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
  if (fd < 0) return;
  void *mapped = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  close(fd);
  if (mapped != MAP_FAILED) control = mapped;
}

static int fails(const char *call, const char *path) {
  char name[96], part[256];
  int error;
  long times;
  if (!control || !control[0] || !path) return 0;
  if (sscanf(control, "%95s %d %ld %255s", name, &error, &times, part) != 4) return 0;
  if (!strstr(name, call) || !strstr(path, part)) return 0;
  atomic_long *hits = (atomic_long *)(control + 2048);
  if (error == 0) {
    atomic_fetch_add(hits, 1);
    for (long waited = 0; *(volatile char *)control && (times < 0 || waited < times); waited += 10) usleep(10000);
    return 0;
  }
  if (error < 0) {
    if (atomic_fetch_add(hits, 1) + 1 == times) raise(SIGKILL);
    return 0;
  }
  if (times >= 0 && atomic_load(hits) >= times) return 0;
  atomic_fetch_add(hits, 1);
  errno = error;
  return 1;
}

static int fd_fails(const char *call, int fd) {
  char link[64], path[1024];
  if (!control || !control[0]) return 0;
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  const ssize_t length = readlink(link, path, sizeof path - 1);
  if (length <= 0) return 0;
  path[length] = 0;
  return fails(call, path);
}

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

#define OPEN(name)                                                             \
  int name(const char *path, int flags, ...) {                                 \
    va_list rest;                                                              \
    va_start(rest, flags);                                                     \
    const mode_t mode = flags & (O_CREAT | O_TMPFILE) ? va_arg(rest, mode_t) : 0; \
    va_end(rest);                                                              \
    if (fails(flags & O_CREAT ? "create" : "open", path)) return -1;           \
    return REAL(name)(path, flags, mode);                                      \
  }
OPEN(open)
OPEN(open64)

// With _FORTIFY_SOURCE, the compiler replaces some calls by these, which would reach libc directly.
int __open_2(const char *path, int flags) { return open(path, flags); }
int __open64_2(const char *path, int flags) { return open64(path, flags); }
ssize_t __read_chk(int fd, void *to, size_t n, size_t size) {
  if (n > size) abort();
  return read(fd, to, n);
}
ssize_t __pread_chk(int fd, void *to, size_t n, off_t at, size_t size) {
  if (n > size) abort();
  return pread(fd, to, n, at);
}

#define ON_FD(type, name, call, parameters, arguments)   \
  type name parameters {                                 \
    if (fd_fails(call, fd)) return -1;                   \
    return REAL(name) arguments;                         \
  }
ON_FD(ssize_t, read, "read", (int fd, void *to, size_t n), (fd, to, n))
ON_FD(ssize_t, pread, "read", (int fd, void *to, size_t n, off_t at), (fd, to, n, at))
ON_FD(ssize_t, pread64, "read", (int fd, void *to, size_t n, off64_t at), (fd, to, n, at))
ON_FD(ssize_t, write, "write", (int fd, const void *from, size_t n), (fd, from, n))
ON_FD(ssize_t, pwrite, "write", (int fd, const void *from, size_t n, off_t at), (fd, from, n, at))
ON_FD(ssize_t, pwrite64, "write", (int fd, const void *from, size_t n, off64_t at), (fd, from, n, at))
ON_FD(int, fsync, "sync", (int fd), (fd))
ON_FD(int, fdatasync, "sync", (int fd), (fd))
ON_FD(int, ftruncate, "truncate", (int fd, off_t size), (fd, size))
ON_FD(int, ftruncate64, "truncate", (int fd, off64_t size), (fd, size))
ON_FD(int, fallocate, "allocate", (int fd, int mode, off_t at, off_t n), (fd, mode, at, n))
ON_FD(int, fallocate64, "allocate", (int fd, int mode, off64_t at, off64_t n), (fd, mode, at, n))
ON_FD(int, flock, "lock", (int fd, int how), (fd, how))
ON_FD(int, fstat, "stat", (int fd, struct stat *to), (fd, to))

#define ON_PATH(type, name, call, failed, path, parameters, arguments) \
  type name parameters {                                              \
    if (fails(call, path)) return failed;                             \
    return REAL(name) arguments;                                      \
  }
ON_PATH(int, rename, "rename", -1, to, (const char *from, const char *to), (from, to))
ON_PATH(int, link, "link", -1, to, (const char *from, const char *to), (from, to))
ON_PATH(int, unlink, "delete", -1, path, (const char *path), (path))
ON_PATH(int, mkdir, "create", -1, path, (const char *path, mode_t mode), (path, mode))
ON_PATH(int, stat, "stat", -1, path, (const char *path, struct stat *to), (path, to))
ON_PATH(int, access, "stat", -1, path, (const char *path, int how), (path, how))
ON_PATH(DIR *, opendir, "list", NULL, path, (const char *path), (path))

int fcntl(int fd, int command, ...) {
  va_list rest;
  va_start(rest, command);
  void *argument = va_arg(rest, void *);
  va_end(rest);
  if (command == F_SETLK && fd_fails("lock", fd)) return -1;
  return REAL(fcntl)(fd, command, argument);
}
