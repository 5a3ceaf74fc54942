// StreamOffloader lets worker threads do the system calls and the encryption of the main thread's streams.
//
// Problem: ZooKeeper's and Consul's frontends read a replica's state directly, so they must run on the main thread.
// With one request in flight on each connection, their sockets would take half of that thread's time.
//
// Rule: a wrapped stream starts on the main thread, where a request needs no extra wake-up. If it is read in an event
// loop iteration in which several others were read, it moves to the worker that has the fewest, and stays there. Its
// owner keeps using it as before, on the main thread.
//
// Why the owner's limits still hold:
//  1. The worker reads only while the owner waits for input, and at most one buffer for each wait.
//  2. Write reports bytes only after the kernel has taken them. The first call passes a copy to the worker, and would
//     block. Once the stream is writable, the next call returns the result.
//  3. If the socket is full, the worker discards the rest of its copy. So a frozen client holds no memory there, and
//     Close never has to wait for it.
//
// Runs on the main thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "net/reactor.h"
#include "net/stream.h"

namespace quorate::net {

struct OffloadState;

class StreamOffloader {
 public:
  enum class Policy : std::uint8_t { kWhenBusy, kAlways };

  // Each of the two functions runs its tasks on the other thread, in order.
  struct Worker {
    Reactor& reactor;
    std::function<void(std::function<void()> task)> post_to_worker;
    // `bytes_read` is the input that the task carries, for backpressure.
    std::function<void(std::function<void()> task, std::size_t bytes_read)> post_to_main;
  };

  // It is `main_reactor`'s offloader for as long as it exists.
  StreamOffloader(Reactor& main_reactor, std::vector<Worker> workers, Policy policy);
  // Closes the sockets that have moved. The workers' threads must have ended, and their reactors must still exist. No
  // task that they have posted may run afterwards. Wrapped streams may be destroyed later.
  ~StreamOffloader();
  StreamOffloader(const StreamOffloader&) = delete;
  StreamOffloader& operator=(const StreamOffloader&) = delete;

  // `stream` must have finished its handshake, and nobody may be waiting for it.
  std::unique_ptr<Stream> Wrap(std::unique_ptr<Stream> stream);
  std::size_t offloaded_streams() const;

 private:
  const std::shared_ptr<OffloadState> state_;
};

}  // namespace quorate::net
