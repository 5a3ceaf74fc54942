// Connection: one client of ZooKeeper's port, from its first byte to its last. Bytes go in and come out; moving them is
// its owner's job, who is woken when there is something to do.
//
// Made by Service. Thread rule: the port's thread. `wake` may come from anywhere, and only notes that the owner is to
// call Proceed and to look at output(), wants_input() and closed().
//
// Invariants:
//  1. Answers leave in the order of their requests.
//  2. Writes are proposed as they come, numbered, and answered when this member executes them. A read behind one is
//     answered before the next write is executed: it sees all writes of the session before it, and none after it.
//     A long read may wait for its turn (read_scheduler.h), so no write is proposed behind one.
//  3. When the outcome of a write is not known, the connection closes. Nothing is ever tried again.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "coord/znode/feed.h"
#include "frontend/zookeeper/identity.h"
#include "frontend/zookeeper/traffic_stats.h"
#include "frontend/zookeeper/watches.h"

namespace quorate::frontend::zookeeper {

class Service;
struct ReadContext;

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(Service& service, ConnectionId id, std::string peer, std::string address, std::function<void()> wake);

  // ---- for its owner; also when the service is gone
  void Receive(std::string_view bytes);
  void ProcessPendingInput() { Receive({}); }  // with what had to wait
  bool wants_input() const { return !stalled_; }
  std::string_view output() const { return std::string_view(output_).substr(sent_bytes_); }
  void OnSent(std::size_t bytes);
  // The session lives on. What was answered is still to be sent; `why` is for the log.
  void Close(std::string_view reason = {});
  bool closed() const { return state_ >= State::kClosed; }
  void Drop();  // the end: nothing is sent any more, and nothing counted
  bool dropped() const { return state_ == State::kDropped; }
  Identity& identity() { return identity_; }

  // ---- for the service
  void OnEvent(const coord::ZnodeEvent& event);
  void OnApplied(std::uint64_t sequence, const coord::CommandOutcome& outcome);
  void Wake() { wake_(); }
  void ResumeReading();  // It is the turn of its long read.
  void KeepAlive();      // Counts the client as heard. Its pings are behind what it waits for.
  std::uint64_t output_progress_tick() const { return output_progress_tick_; }  // when output last began or advanced
  bool IsTimedOut(std::uint64_t now_ns) const;  // of those that no session's end will close
  std::uint64_t buffered_bytes() const { return buffered_bytes_; }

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
    kWaiting,  // for something that nothing may overtake: its session, a sync, a reconfig, its end
    kClosed,
    kDropped,
  };
  struct Request {
    std::int32_t xid = 0;
    Op op = Op::kPing;
    std::uint64_t received_ns = 0;
  };
  struct QueuedRequest {
    Request request;
    std::uint64_t sequence = 0;  // of a write
    std::uint64_t bytes = 0;     // that count as under way
    std::vector<Op> multi_ops = {};
    std::string body = {};  // of a read
  };
  struct ConnectRequest {
    Revision last_zxid_seen = 0;
    std::string password;
    std::optional<bool> read_only;  // clients from before 3.4 neither send it nor take it
  };

  // connection.cc: frames, and the pipeline. False: the frame has to wait.
  std::size_t ProcessFrames(std::string_view bytes);
  bool HandleFourLetterWord(std::string_view input);
  bool HandleFrame(std::string_view frame);
  bool HandleRead(const Request& request, std::string_view body);
  bool HandleWrite(const Request& request, std::string_view body);
  bool HasQueueCapacity();
  void Enqueue(QueuedRequest queued);
  QueuedRequest Dequeue();
  void Propose(QueuedRequest queued, coord::CommandBody body);
  void ServeQueuedReads();
  void ReturnReadsToInput(QueuedRequest first);
  bool ServeReadOrWait(const Request& request, std::string_view body);
  bool WaitForTurn();  // always false
  // False: the answer is long, and nothing was done.
  bool ServeRead(const Request& request, std::string_view body, bool may_be_long);
  ReadContext read_context();
  // body(out) writes it, and gives the code.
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
  void UpdateBufferAccounting();

  // connection_session.cc: the handshake, and what is about the connection itself.
  void HandleConnect(std::string_view frame);
  void EstablishSession(const ConnectRequest& handshake, bool caught_up);
  void OnAttached(const ConnectRequest& handshake, const Result<coord::CommandOutcome>& outcome);
  void SendConnectResponse(const ConnectRequest& handshake);
  void SendSessionExpired(const ConnectRequest& handshake);
  void ScheduleRenewal();
  void HandleExclusiveRequest(const Request& request, std::string_view body);
  void Authenticate(const Request& request, JuteReader in);
  void HandleSasl(const Request& request, JuteReader in);
  void Sync(const Request& request, JuteReader in);
  void Reconfigure(const Request& request, JuteReader in);
  void ReplyAndClose(const Request& request, Code code);
  // `then` for later, unless the connection is closed by then. Meanwhile no request is taken.
  template <class Callback>
  auto SuspendUntil(Callback callback);

  Service& service_;
  const ConnectionId id_;
  const std::string peer_, address_;
  const std::function<void()> wake_;
  State state_ = State::kNew;
  bool stalled_ = false;    // a whole frame waits in input_
  bool read_only_ = false;  // the log knows nothing of it
  bool attached_ = false;
  bool awaits_turn_ = false;         // in the ReadScheduler
  bool large_write_queued_ = false;  // since queue_ was last empty
  bool long_read_queued_ = false;    // the same
  SessionId session_;
  std::uint64_t timeout_ms_ = 0;
  std::uint64_t sequence_ = 0;          // of the last write that was proposed
  std::uint64_t last_activity_ns_ = 0;  // last; of a closed one: since when
  std::uint64_t next_renewal_ns_ = 0;   // what is heard before this is covered by a renewal that is yet to leave
  Identity identity_;
  std::unique_ptr<SaslExchange> sasl_;
  std::list<QueuedRequest> queue_;  // the first is a write
  std::size_t queued_reads_ = 0;
  std::string input_, output_;
  std::size_t sent_bytes_ = 0;          // of output_
  std::size_t unread_event_bytes_ = 0;  // at most
  std::uint64_t buffered_bytes_ = 0;
  std::uint64_t output_bytes_ = 0;          // its part of buffered_bytes_
  std::uint64_t output_progress_tick_ = 0;  // Ticks need no clock, and do not pass while the server stalls.
  ConnectionStats traffic_;
};

}  // namespace quorate::frontend::zookeeper
