// SocketBatch: sends or receives on many sockets with one system call, by way of io_uring.
//
// A kernel without io_uring, or a container that forbids it, gets a system call for each socket, and so does a batch
// too small to gain from it (docs/dev/design/004-cost-of-a-request.md has the figures). Used by Reactor and Readiness.
// Thread rule: one thread at a time. Invariants:
//  1. Never waits for a socket, and keeps nothing after Run.
//  2. The ring is made by the first batch that needs it: when it ends, the kernel interrupts system calls (EINTR) of
//  the thread that made it, which would surprise a client that only came for one call.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <memory>
#include <span>

namespace quorate::net {

struct Transfer {
  int fd = -1;
  char* data = nullptr;
  std::size_t size = 0;
  ssize_t done = 0;  // bytes, or a negative errno
};

class SocketBatch {
 public:
  static constexpr std::size_t kMost = 16;  // more would gain little, and the first would wait for the last
  enum class Way { kSend, kReceive };

  explicit SocketBatch(bool ring_allowed);
  SocketBatch(const SocketBatch&) = delete;
  SocketBatch& operator=(const SocketBatch&) = delete;
  ~SocketBatch();

  bool Gains(std::size_t transfers);                 // whether Run would need fewer system calls than that
  void Run(Way way, std::span<Transfer> transfers);  // REQUIRES at most kMost

 private:
  struct Ring;
  void ForbidRing();

  bool ring_allowed_;
  std::unique_ptr<Ring> ring_;
};

}  // namespace quorate::net
