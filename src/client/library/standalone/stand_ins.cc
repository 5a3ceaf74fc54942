// Replaces two server facilities in the standalone client library, which runs inside other programs. Logging does
// nothing, and SocketBatch uses plain system calls instead of io_uring.
#include <sys/socket.h>

#include <cerrno>
#include <string_view>

#include "base/log.h"
#include "net/socket_batch.h"

namespace quorate {

void LogLine(LogLevel, std::string_view) {}

}  // namespace quorate

namespace quorate::net {

struct SocketBatch::Ring {};

SocketBatch::SocketBatch(bool) : ring_allowed_(false) {}
SocketBatch::~SocketBatch() = default;

bool SocketBatch::Gains(std::size_t) {
  return false;
}

void SocketBatch::Run(Way direction, std::span<Transfer> transfers) {
  for (Transfer& transfer : transfers) {
    do {
      transfer.done = direction == Way::kSend
                          ? ::send(transfer.fd, transfer.data, transfer.size, MSG_NOSIGNAL | MSG_DONTWAIT)
                          : ::recv(transfer.fd, transfer.data, transfer.size, MSG_DONTWAIT);
    } while (transfer.done < 0 && errno == EINTR);
    if (transfer.done < 0) transfer.done = -errno;
  }
}

}  // namespace quorate::net
