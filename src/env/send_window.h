// SendWindow decides how many bytes of a transfer, such as a snapshot, may be unacknowledged. Not thread-safe.
//
// A window below the link's bandwidth times its round trip leaves the link idle. Every byte above that waits in a
// queue, and delays the heartbeats and log entries that share the link.
//
// Each acknowledgement gives a rate: the bytes that were in flight when its frame left, divided by the frame's round
// trip. The window is what that rate delivers in 1.25 times the shortest round trip, plus two frames. It grows until a
// queue forms, and the queue then stays at about a quarter of a round trip. On a short link, scheduling delays dwarf
// the round trip. So the window keeps its initial size, unless the link needs more than 50 ms for that.
#pragma once

#include <cstdint>
#include <deque>

namespace quorate::env {

class SendWindow {
 public:
  SendWindow(std::uint64_t initial_bytes, std::uint64_t frame_bytes)
      : initial_bytes_(initial_bytes), frame_bytes_(frame_bytes), bytes_(initial_bytes) {}

  // The receiver may still buffer the window of an interrupted transfer, so little is added until it answers.
  void OnResumed() { bytes_ = 2 * frame_bytes_; }
  void OnSent(std::uint64_t end_offset, std::uint64_t bytes_in_flight, std::uint64_t now_ns) {
    frames_.push_back({end_offset, bytes_in_flight, now_ns});
  }
  void OnAcknowledged(std::uint64_t offset, std::uint64_t now_ns);
  std::uint64_t bytes() const { return bytes_; }

 private:
  struct Frame {
    std::uint64_t end_offset, bytes_in_flight, sent_ns;
  };

  std::uint64_t initial_bytes_, frame_bytes_, bytes_;
  std::uint64_t shortest_ns_ = 300'000'000;  // A longer round trip is taken for the queue of other traffic.
  std::deque<Frame> frames_;
};

}  // namespace quorate::env
