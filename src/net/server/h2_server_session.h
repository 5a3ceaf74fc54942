// H2ServerSession: one HTTP/2 connection of a gRPC client. Private to net/; the listener makes it.
//
// Turns nghttp2's callbacks into GrpcService/CallHandler calls. Thread rule: the reactor's thread. References: RFC
// 9113, gRPC over HTTP2; where grpc-go's server gives a wording or a limit, it is that one, because etcd's clients know
// it. Invariants:
//  1. A call's handler hears OnMessage*, OnHalfClose?, OnDone, and nothing after.
//  2. output_bytes_ is the sum of the calls' queues and of what they have reserved; over the cap, requests wait in the
//  receive window (which is then not given back), and answers to those that were taken in before are not made, so a
//  peer that does not read cannot make the server hold more. AdmitUnreserved limits methods that ignore the cap.
//  3. While the socket itself is full and output is over the cap, nothing is read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/http/h2_transport.h"
#include "net/server/listener.h"
#include "net/server/request_pacer.h"
#include "net/timer_wheel.h"

namespace quorate::net {

class ServerCallImpl;
struct RequestHead;

class H2ServerSession final : public H2Transport, public ServerConnection, private Timer {
 public:
  H2ServerSession(ServerContext& context, std::unique_ptr<Stream> stream);
  ~H2ServerSession() override;

  void Start(std::string_view first_bytes);
  void Continue(nghttp2_session* moved, Whereabouts whereabouts);  // in the place of Start
  void Drain() override;
  void EndWaits() override;
  void Abort() override;
  void AbortIfStuck(std::uint64_t since_ns) override;
  const ConnectionOrigin* entrance() const override { return stream_entrance(); }

 private:
  friend class ServerCallImpl;
  struct Callbacks;

  bool MayRead() const override;
  bool OnlyAwaitsResponses() const override;
  void OnClosed(const std::string& why) override;
  void AfterFlush() override;
  bool WantsClose() const override { return refusing_; }
  void OnFinished() override;
  nghttp2_session* MakeSession() override;
  bool MaySleep() const override;

  ServerCallImpl* CallOf(std::int32_t id);  // Returns null if the stream has no call.
  MethodMetrics& MetricsOf(std::string_view path);
  void Attach(std::unique_ptr<ServerCallImpl> call);
  void Detach(ServerCallImpl& call);
  bool over_total_cap() const { return context_.OverTotalOutput(); }
  std::size_t output_cap() const {
    return over_total_cap() ? kLargeAnswerBytes : context_.limits.connection_output_bytes;
  }
  bool over_output_cap() const { return output_bytes_ + unsent_bytes() > output_cap(); }
  // Later requests stay behind those that were held back, so that the writes of the connection keep their order.
  bool holds_back_requests() const { return held_calls_ > 0 || over_output_cap(); }
  void AddUnfinished(std::size_t before, std::size_t now);  // of one call
  void ThrottleIfNeeded();
  // Bounds what still arrives after throttling has begun.
  bool over_unfinished_cap() const {
    return unfinished_bytes_ > throttled_at_bytes_ + context_.limits.max_unfinished_message_bytes &&
           context_.OverTotalUnfinished();
  }
  // Call before adding output that was not reserved. Returns false if the output must be dropped. This bounds the
  // memory of methods that build their responses later, without a reservation and without waiting for capacity.
  bool AdmitUnreserved(std::size_t bytes);
  // Call before queueing a response, so that AbortIfStuck does not count the time in which no output was pending.
  void StartStuckTimerIfIdle();
  void AddOutput(std::size_t bytes);
  void TakeOutput(std::size_t bytes);
  void ResumeWaiting();
  void AwaitRoom();  // for calls that wait: sees to it that they are looked at again
  void Starve();
  void OnPing();
  void OnPingAck();
  void OnReset();
  void SubmitLastGoaway(std::uint32_t error_code, std::string_view reason);  // No later request is started.
  void OnTimer() override;                                                   // Takes the next step of a drain.

  ServerContext& context_;
  std::unique_ptr<RequestHead> head_;  // of the header block being received
  std::vector<std::unique_ptr<ServerCallImpl>> calls_;
  // Successive frames mostly belong to one call, and successive calls to one method. These two save the look-ups.
  ServerCallImpl* latest_call_ = nullptr;
  std::pair<const std::string, MethodMetrics>* latest_method_ = nullptr;
  std::vector<std::int32_t> waiting_;        // streams whose requests wait for output to drain
  std::vector<std::int32_t> want_writable_;  // streams over their queue's cap
  std::size_t held_calls_ = 0;               // The calls whose input is held back.
  std::size_t output_bytes_ = 0;
  std::size_t excess_bytes_ = 0;        // Unreserved output that was added over the cap, less what was sent since.
  std::uint64_t taken_at_ns_ = 0;       // when kTakenBytesLeast more of it had left, or there was none
  std::size_t taken_bytes_ = 0;         // since then
  std::size_t unfinished_bytes_ = 0;    // of messages that have begun to arrive
  std::size_t throttled_at_bytes_ = 0;  // unfinished_bytes_ when throttling began.
  RequestPacer pacer_;
  struct {
    std::uint64_t last_ns = 0;
    int strikes = 0;
    bool reset = false;  // headers or data were sent since the last ping
  } pings_;
  std::uint64_t resets_forgotten_at_ns_ = 0;  // When OnReset's count is back at zero.
  std::uint64_t linger_until_ns_ = 0;         // Zero until a drain has written everything.
  Whereabouts whereabouts_;
  bool draining_ = false;
  bool ends_waits_ = false;
  bool last_goaway_submitted_ = false;
  bool refusing_ = false;  // a last GOAWAY is on its way; close after it
};

}  // namespace quorate::net
