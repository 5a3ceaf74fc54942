// H1ServerSession: one HTTP/1.1 connection (the JSON gateway, /health, /metrics). Private to net/.
//
// H1Parser reads it, bounded by ServerLimits; one request at a time, answered in order, keep-alive. Thread rule: the
// reactor's thread. Invariants:
//  1. Bytes beyond the request being answered stay in input_, at most a header's worth and a read: while an answer is
//  owed, the socket is read only to notice that the client has gone.
//  2. All output waits in the exchange; nothing is taken from it while the socket is full.
//  3. A connection that became a websocket has one exchange until it closes, which reads input_.
//  4. Each request gets one answer. One that is refused is the connection's last; what its client still sends is read
//  and dropped until it has the answer, which a reset would take from it.
//  5. A request with a streamed body is the connection's last. Only then do parser_ and exchange_ exist together.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "net/http/http_server.h"
#include "net/reactor.h"
#include "net/server/h1_exchange.h"
#include "net/server/h1_parser.h"
#include "net/server/listener.h"
#include "net/server/websocket_exchange.h"
#include "net/stream.h"
#include "net/timer_wheel.h"

namespace quorate::net {

class H1ServerSession final : public StreamEvents,
                              public Flushable,
                              public ServerConnection,
                              public std::enable_shared_from_this<H1ServerSession>,
                              private Timer {
 public:
  H1ServerSession(ServerContext& context, std::unique_ptr<Stream> stream);
  ~H1ServerSession() override;

  void Start(std::string_view first_bytes);
  void OnReadable() override;
  void OnWritable() override;
  void FlushNow() override;
  void OnSent(const IoResult& put, std::string_view bytes) override;
  void Drain() override;
  void EndWaits() override;
  void Abort() override;
  void AbortIfStuck(std::uint64_t since_ns) override;

  // For the exchange.
  bool keep_alive() const { return flags_.keep_alive; }
  bool ends_waits() const { return flags_.ends_waits; }
  void CloseAfterAnswer() { flags_.keep_alive = false; }
  void Touch() {
    if (!flush_queued()) context_.reactor.QueueFlush(shared_from_this());
  }
  void AddOutput(std::size_t bytes);
  void TakeOutput(std::size_t bytes);
  bool HasRoom(AnswerSize size) const;
  void Starve() { context_.starve(shared_from_this()); }
  void ReadBody(BodyCallback then);
  void CountFault() { ++context_.metrics.protocol_errors; }
  std::string peer() const { return stream_->peer(); }
  const ConnectionOrigin* entrance() const override { return stream_->entrance.get(); }
  void Respond(HttpResponse response);  // of HttpService::Handle

 private:
  void OnTimer() override;
  void Parse();
  bool HoldBody(std::size_t bytes);  // false: there is no room for it
  void Dispatch(H1Parser& parser);
  void DeliverBody();
  // False: it is a request like any other.
  bool OpenWebSocket(HttpRequest& request);
  void ReadWebSocket();
  void Continue();
  void Refuse(const H1Parser::Refusal& refusal, bool head_only);
  void WriteOn();
  // False when the socket is full or the connection closed.
  bool WriteSome();
  void CountUnsent(std::size_t bytes);
  void Answered();
  void Expect(std::uint64_t within_ns) { context_.reactor.Arm(*this, Reactor::CoarseNowNs() + within_ns); }
  // Like Expect, for a time in which the client is owed nothing. A drain shortens that time.
  void ExpectIdle(std::uint64_t within_ns) { Expect(flags_.draining ? kDrainGraceNs : within_ns); }
  void Leave();
  void Close();
  void ArmRead();

  ServerContext& context_;
  std::unique_ptr<Stream> stream_;
  std::unique_ptr<H1Parser> parser_;        // of the request being received; none while idle
  std::unique_ptr<H1Exchange> exchange_;    // while an answer is owed
  WebSocketExchange* websocket_ = nullptr;  // the same, if it is one
  BodyCallback on_body_;
  std::string input_;
  std::string output_;  // taken from the exchange, not by the socket
  std::size_t output_sent_ = 0;
  std::size_t unsent_ = 0;         // of output_ while the socket is full, as counted in TransportBytes::unsent
  std::size_t body_bytes_ = 0;     // of parser_, as counted in ServerMetrics::unfinished_bytes
  std::uint64_t taken_at_ns_ = 0;  // when some output left last, or there was none
  struct {
    bool keep_alive : 1 = true;
    bool continued : 1 = false;  // the client was told to send the body
    bool read_armed : 1 = false;
    bool write_armed : 1 = false;
    bool heard_all : 1 = false;  // the client says nothing more, and takes what it is still owed
    bool unread : 1 = false;     // what still comes is dropped
    bool lingering : 1 = false;  // the last answer has left
    bool next : 1 = false;       // the answer has left: the next request may be looked at
    bool closed : 1 = false;
    bool draining : 1 = false;
    bool ends_waits : 1 = false;
  } flags_;
};

}  // namespace quorate::net
