#include "net/server/request_pacer.h"

namespace quorate::net {
namespace {

constexpr std::int32_t kThrottledWindowBytes = 1024;
// A throttled connection receives this much at once, and at least one request.
constexpr std::size_t kOpenRequestBytesMax = 2 << 20;
constexpr int kOpenRequestsMax = 64;

}  // namespace

std::int32_t RequestPacer::initial_window() const {
  return throttled_ ? kThrottledWindowBytes : kWindowBytes;
}

void RequestPacer::SetThrottled(nghttp2_session* session, bool throttled) {
  throttled_ = throttled;
  partial_.clear();
  // The setting also changes the windows of the open streams (RFC 9113 section 6.9.2).
  const nghttp2_settings_entry setting{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                       static_cast<std::uint32_t>(initial_window())};
  nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, &setting, 1);
}

bool RequestPacer::SetPaused(nghttp2_session* session, bool paused) {
  const bool resumes = paused_ && !paused;
  paused_ = paused;
  if (resumes) OpenOldest(session);
  return resumes;
}

void RequestPacer::Update(nghttp2_session* session, std::int32_t stream, std::size_t request_bytes) {
  if (throttled_ && request_bytes > kThrottledWindowBytes) {
    partial_[stream] = request_bytes;
    OpenOldest(session);
  } else {
    Refill(session, stream, initial_window());
    Forget(session, stream);
  }
}

void RequestPacer::Forget(nghttp2_session* session, std::int32_t stream) {
  if (throttled_ && partial_.erase(stream) > 0) OpenOldest(session);
}

void RequestPacer::OpenOldest(nghttp2_session* session) const {
  if (paused_) return;
  std::size_t open_bytes = 0;
  int open_requests = 0;
  for (const auto& [stream, request_bytes] : partial_) {
    open_bytes += request_bytes;
    if (open_requests == kOpenRequestsMax || (open_requests > 0 && open_bytes > kOpenRequestBytesMax)) return;
    ++open_requests;
    Refill(session, stream, kWindowBytes);
  }
}

// nghttp2 applies a setting only once the client has acknowledged it, so its figures are corrected for that.
void RequestPacer::Refill(nghttp2_session* session, std::int32_t stream, std::int32_t window_bytes) const {
  const auto acknowledged =
      static_cast<std::int32_t>(nghttp2_session_get_local_settings(session, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE));
  const std::int32_t size = nghttp2_session_get_stream_effective_local_window_size(session, stream);
  const std::int32_t used = nghttp2_session_get_stream_effective_recv_data_length(session, stream);
  // Before its first acknowledgement, a client may not know our settings, and has only the default window.
  const bool needs_default_refill = acknowledged == NGHTTP2_INITIAL_WINDOW_SIZE && used > size / 2;
  const std::int32_t available = size - used + (needs_default_refill ? 0 : initial_window() - acknowledged);
  if (available <= window_bytes / 2)
    nghttp2_submit_window_update(session, NGHTTP2_FLAG_NONE, stream, window_bytes - available);
}

}  // namespace quorate::net
