// RequestPacer manages the receive windows of the streams of one HTTP/2 connection. Runs on the connection's thread.
//
// A client interleaves the large requests that it sends at once, so none is complete until nearly all have arrived.
// Closing the connection's window would not help, because then none could complete. Instead, a throttled connection
// shrinks the window of every stream, and opens it only for the oldest few that have a partial request. Requests of up
// to 1 KiB still fit their window, and pass without delay.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <cstdint>
#include <map>

namespace quorate::net {

class RequestPacer {
 public:
  static constexpr std::int32_t kWindowBytes = 1024 * 1024;

  bool throttled() const { return throttled_; }
  // After throttling begins, call Update for every open stream.
  void SetThrottled(nghttp2_session* session, bool throttled);
  // While it is paused, a throttled connection receives no large request at all. Returns true if a pause has ended.
  bool SetPaused(nghttp2_session* session, bool paused);
  // Call when a stream's input was processed. `request_bytes` is the full size of its partial request, or 0.
  void Update(nghttp2_session* session, std::int32_t stream, std::size_t request_bytes);
  void Forget(nghttp2_session* session, std::int32_t stream);

 private:
  std::int32_t initial_window() const;
  void OpenOldest(nghttp2_session* session) const;
  void Refill(nghttp2_session* session, std::int32_t stream, std::int32_t window_bytes) const;

  bool throttled_ = false;
  bool paused_ = false;
  std::map<std::int32_t, std::size_t> partial_;  // The request sizes by stream. Empty unless throttled.
};

}  // namespace quorate::net
