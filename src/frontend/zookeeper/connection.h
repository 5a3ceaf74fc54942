// Connection implements the ZooKeeper protocol for one client connection. It does no I/O: its owner passes received
// bytes to Receive, and sends the bytes in output().
//
// Connection runs on the main thread. It may call `wake` from inside any method, so `wake` must only schedule work. The
// owner must then call ProcessPendingInput, and check output(), wants_input() and closed().
//
// Invariants:
// 1. Responses are sent in request order. Only a ping may overtake, and only under a rate limit.
// 2. Writes are numbered and proposed as they arrive, and are answered when this member applies them. A read that is
//    queued behind a write is answered before the next write is applied, so it sees all earlier writes of the session
//    and no later one. A long read may have to wait (read_scheduler.h), so no write is proposed behind one.
// 3. If the outcome of a write is unknown, the connection closes. A write is never retried.
// 4. The connection closes before its session can expire (session_deadline.h).
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/limits/refusals.h"
#include "coord/znode/feed.h"
#include "env/executor.h"
#include "frontend/zookeeper/identity.h"
#include "frontend/zookeeper/notification_queue.h"
#include "frontend/zookeeper/session_deadline.h"
#include "frontend/zookeeper/traffic_stats.h"
#include "frontend/zookeeper/watches.h"
#include "requests/request.h"

namespace quorate::frontend::zookeeper {

class Service;
struct ReadContext;

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(Service& service, ConnectionId id, std::string peer, std::string address, std::function<void()> wake);

  // ---- For the owner. These remain safe to call after the Service has been destroyed.
  void Receive(std::string_view bytes);
  void ProcessPendingInput() { Receive({}); }  // Retries the input that had to wait.
  bool wants_input() const { return (!stalled_ || ReadsBehindBacklog()) && (!draining_ || closed()); }
  // Returns the next bytes to send. More may follow once they are sent.
  std::string_view output() const {
    return notifications_.empty() ? std::string_view(output_).substr(sent_bytes_) : notifications_.front();
  }
  // Reports that the first `bytes` of output() have been sent.
  void OnSent(std::size_t bytes);
  // Stops processing requests, but does not end the session. The owner should still send the remaining output. A
  // non-empty `reason` is logged.
  void Close(std::string_view reason = {});
  void CloseAfterFailedWrite(const Status& status);
  void CloseForLimit(Limit limit, std::string_view reason) {
    CountRefusal(limit, peer_);
    Close(reason);
  }
  // Stops asking for input. CloseIfDrained then closes the connection once all received requests are answered.
  void Drain() {
    draining_ = true;
    wake_();
  }
  void CloseIfDrained() {
    if (draining_ && queue_.empty() && !stalled_ && state_ != State::kWaiting) Close();
  }
  bool closed() const { return state_ >= State::kClosed; }
  void Drop();  // Like Close, but also discards the output and removes the connection from the Service.
  bool dropped() const { return state_ == State::kDropped; }
  Identity& identity() { return identity_; }
  requests::Client& client() { return client_; }

  // ---- For the Service
  // If `shared` is given, a connection that is behind uses the notification there, and stores it first if it is empty.
  void OnEvent(const coord::ZnodeEvent& event, OutputSlice* shared = nullptr);
  void OnApplied(std::uint64_t sequence, const coord::CommandOutcome& outcome);
  void OnRenewed(std::uint64_t proposed_ns) { deadline_.OnRenewed(proposed_ns); }
  void Wake() { wake_(); }
  void UpdateOpenCounts();  // For `quorate top`.
  void ResumeReading();     // Called when the ReadScheduler gives this connection its turn.
  void KeepAlive();         // Counts the client as active while its pings are stuck behind a waiting request.
  // Returns the Service tick at which the output last became non-empty or was partly sent.
  std::uint64_t output_progress_tick() const { return output_progress_tick_; }
  // Returns true if a connection with no attached session has been idle for too long. Other connections are closed at
  // their SessionDeadline.
  bool IsTimedOut(std::uint64_t now_ns) const;
  std::uint64_t buffered_bytes() const { return buffered_bytes_ + notifications_.shared_bytes_max(); }

  ConnectionId id() const { return id_; }
  const std::string& peer() const { return peer_; }
  const std::string& address() const { return address_; }
  SessionId session() const { return session_; }
  std::uint64_t timeout_ms() const { return timeout_ms_; }
  std::size_t outstanding() const { return queue_.size(); }
  ConnectionStats& traffic() { return traffic_; }

 private:
  enum class State : std::uint8_t {
    kNew,
    kOpen,
    kWaiting,  // A handshake, barrier, reconfig or closeSession is in flight, and later requests must wait.
    kClosed,
    kDropped,
  };
  using Description = std::shared_ptr<requests::Request>;
  struct Request {
    std::int32_t xid = 0;
    Op op = Op::kPing;
    std::uint64_t received_ns = 0;
    Description description = nullptr;
  };
  struct QueuedRequest {
    Request request;
    std::uint64_t sequence = 0;  // Numbers a write. Zero for a read.
    std::uint64_t bytes = 0;     // Counted toward Options::inflight_write_bytes_max.
    std::vector<Op> multi_ops = {};
    std::string body = {};  // Set only for a read.
  };
  struct ConnectRequest {
    Revision last_zxid_seen = 0;
    std::string password;
    std::optional<bool> read_only;  // Clients older than 3.4 neither send nor expect this field.
  };

  // Framing and the request pipeline, in connection.cc. A result of false means that the frame must wait.
  std::size_t ProcessFrames(std::string_view bytes);
  bool HandleFourLetterWord(std::string_view input);
  bool HandleFrame(std::string_view frame);
  bool IsOutputFull() const;
  std::size_t unsent_bytes() const { return notifications_.unsent_bytes() + output_.size() - sent_bytes_; }
  bool HandleRequest(const Request& request, JuteReader in);
  bool HandleRead(const Request& request, std::string_view body);
  bool HandleWrite(const Request& request, std::string_view body);
  bool HasQueueCapacity();
  void Enqueue(QueuedRequest queued);
  QueuedRequest Dequeue();
  void Propose(QueuedRequest queued, coord::CommandBody body);
  coord::Origin origin() const {
    return {identity_.name().substr(0, requests::kKeyBytesMax), client_.address, reason_};
  }
  void ServeQueuedReads();
  void ReturnReadsToInput(QueuedRequest first);
  bool ServeReadOrWait(const Request& request, std::string_view body);
  bool WaitForTurn();  // Always returns false.
  // Returns false, with no effect, if the response is long and `may_be_long` is false.
  bool ServeRead(const Request& request, std::string_view body, bool may_be_long);
  ReadContext read_context();
  // Sends a reply. `body(out)` writes its body and returns its code.
  template <class Body>
  void Reply(const Request& request, Body body) {
    JuteWriter out(&output_);
    const std::size_t frame = BeginReply(request);
    EndReply(request, frame, body(&out));
  }
  void Reply(const Request& request, Code code) { EndReply(request, BeginReply(request), code); }
  std::size_t BeginReply(const Request& request);
  void EndReply(const Request& request, std::size_t frame, Code code);
  void EndFrame(std::size_t frame);
  void OnFrameAdded();
  void UpdateBufferAccounting();

  // Admission and accounting, in connection_admission.cc.
  Description Describe(Op op, std::string_view body);
  bool AdmitNextFrame(Op op, std::string_view body);
  bool ReadsBehindBacklog() const;
  void OnBytesBehindBacklog(std::size_t bytes);
  bool AwaitsSignOfLife(std::uint64_t now_ns) const;
  bool CloseIfSilentBehindBacklog(std::uint64_t now_ns);
  void AnswerPingsBehindBacklog();
  void Account(requests::Request& description, Code code, std::size_t response_bytes);

  // The handshake and the requests that are not pipelined, in connection_session.cc.
  void HandleConnect(std::string_view frame);
  void EstablishSession(const ConnectRequest& handshake, bool caught_up);
  void OnAttached(const ConnectRequest& handshake, const Result<coord::CommandOutcome>& outcome);
  void SendConnectResponse(const ConnectRequest& handshake);
  void SendSessionExpired(const ConnectRequest& handshake);
  void ScheduleRenewal();
  bool CloseIfPastDeadline(std::uint64_t now_ns);
  void WatchDeadline();
  void HandleExclusiveRequest(const Request& request, std::string_view body);
  void Authenticate(const Request& request, JuteReader in);
  void HandleSasl(const Request& request, JuteReader in);
  void Sync(const Request& request, JuteReader in);
  // Returns true if a read may be taken now. Otherwise starts a read barrier, once no write is in flight.
  bool IsFreshEnough(Op op);
  void Reconfigure(const Request& request, JuteReader in);
  void ReplyAndClose(const Request& request, Code code);
  // Stops taking requests, and returns a callback that resumes the connection and then runs `callback`. The returned
  // callback does nothing if the connection has closed.
  template <class Callback>
  auto SuspendUntil(Callback callback);

  Service& service_;
  const ConnectionId id_;
  const std::string peer_, address_;
  const std::function<void()> wake_;
  requests::Client client_;
  std::vector<Description> described_input_;  // For the first frames in input_, in reverse order.
  Description exclusive_request_;             // For the handshake, or a request that is not pipelined.
  State state_ = State::kNew;
  bool stalled_ = false;      // A complete frame is waiting in input_.
  bool has_backlog_ = false;  // Frames are still waiting in input_ since one had to wait under a rate limit.
  bool has_exceeded_backlog_bound_ = false;
  bool read_only_ = false;  // Accepted in read-only mode, without writing to the log.
  bool attached_ = false;
  bool draining_ = false;
  bool is_clickhouse_ = false;       // See ReadContext.
  bool awaits_turn_ = false;         // Queued in the ReadScheduler.
  bool barrier_passed_ = false;      // A read barrier has passed since the next frame arrived.
  bool large_write_queued_ = false;  // Reset when queue_ becomes empty.
  bool long_read_queued_ = false;    // Reset when queue_ becomes empty.
  SessionId session_;
  std::uint64_t timeout_ms_ = 0;
  std::uint64_t sequence_ = 0;          // The number of the last proposed write.
  std::uint64_t last_activity_ns_ = 0;  // After Close, the time of closing or of the last send.
  std::uint64_t next_renewal_ns_ = 0;   // A scheduled renewal already covers activity before this time.
  std::uint64_t sign_of_life_ns_ = 0;   // Meaningful while has_backlog_.
  SessionDeadline deadline_;            // Meaningful while attached_.
  env::TimerId deadline_timer_ = 0;
  Identity identity_;
  std::string reason_;
  std::unique_ptr<SaslExchange> sasl_;
  std::list<QueuedRequest> queue_;  // The first entry is always a write.
  std::size_t queued_reads_ = 0;
  std::string input_, output_;
  NotificationQueue notifications_;     // Sent before output_.
  std::size_t scanned_bytes_ = 0;       // The part of input_ that has been searched for pings.
  std::size_t sent_bytes_ = 0;          // The part of output_ that has been sent.
  std::size_t unread_event_bytes_ = 0;  // An upper bound on the event bytes in output().
  std::uint64_t buffered_bytes_ = 0;
  std::uint64_t output_bytes_ = 0;          // The share of output_ in buffered_bytes_.
  std::uint64_t output_progress_tick_ = 0;  // Unlike a clock, ticks do not advance while the server stalls.
  ConnectionStats traffic_;
};

}  // namespace quorate::frontend::zookeeper
