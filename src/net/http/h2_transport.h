// H2Transport: moves bytes between a Stream and an nghttp2 session, the same for server sessions and client channels.
//
// Reads go through the reactor's shared buffer; everything nghttp2 has to send in one loop turn leaves in one write.
// What the socket does not take is kept here and bounds the rest: nothing more is taken from nghttp2 until it is gone.
// Thread rule: the reactor's thread. Invariants:
//  1. nghttp2 is entered from OnReadable and the reactor's flush only; callbacks submit frames, they never send or
//  read.
//  2. OnClosed is called once, from the loop, never from inside an nghttp2 callback.
//  3. Nothing is read while MayRead() is false; each flush looks again.
//  4. A connection that sleeps has no nghttp2 session, which takes some 10 KB. What it has received so far, a few dozen
//  bytes of greeting, makes the same session again before anything else happens.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "net/reactor.h"
#include "net/stream.h"

namespace quorate::net {

struct TransportBytes {
  std::uint64_t received = 0;
  std::uint64_t sent = 0;
  std::uint64_t unsent = 0;  // gauge: taken from calls, not yet by sockets
};

// A connection on its way to another reactor. What nobody has taken out of it is closed.
struct MovingConnection {
  MovingConnection(std::unique_ptr<Stream> stream_in, nghttp2_session* session_in)
      : stream(std::move(stream_in)), session(session_in) {}
  MovingConnection(const MovingConnection&) = delete;
  MovingConnection& operator=(const MovingConnection&) = delete;
  ~MovingConnection();

  std::unique_ptr<Stream> stream;  // detached
  nghttp2_session* session;
};

class H2Transport : public StreamEvents, public Flushable, public std::enable_shared_from_this<H2Transport> {
 public:
  ~H2Transport() override;

  void OnReadable() final;
  void OnWritable() final;
  void FlushNow() final;
  void OnSent(const IoResult& put, std::string_view bytes) final;

 protected:
  H2Transport(Reactor& reactor, std::unique_ptr<Stream> stream) : reactor_(reactor), stream_(std::move(stream)) {}

  // Takes the session that MakeSession gives, whose send-data callback appends to reactor().write_buffer(), and starts
  // reading; `first` holds bytes already read. REQUIRES that a shared_ptr owns this.
  void Run(std::string_view first, TransportBytes* bytes);
  // From AfterFlush: this one is closed, without OnClosed, and another goes on with RunOn. Null: not now.
  std::unique_ptr<MovingConnection> Leave();
  void RunOn(nghttp2_session* session, TransportBytes* bytes);
  void Touch() {  // something was submitted: flush at the end of the turn
    if (!flush_queued()) reactor_.QueueFlush(shared_from_this());
  }
  void Close(const std::string& why);  // not from inside an nghttp2 callback
  Stream& stream() { return *stream_; }

  virtual bool MayRead() const { return true; }
  // Returns true if a later flush is certain, and AfterFlush has nothing to do before that.
  virtual bool OnlyAwaitsResponses() const { return false; }
  virtual void OnClosed(const std::string& why) = 0;
  virtual void AfterFlush() {}                       // from the loop: room may have come free
  virtual bool WantsClose() const { return false; }  // close once all output is out
  // Called after each flush once the socket has taken the last frame. From then on, nghttp2 discards all input.
  virtual void OnFinished() { Close("closed after its last frame"); }
  virtual nghttp2_session* MakeSession() = 0;
  virtual bool MaySleep() const { return false; }  // REQUIRES that it has sent nothing but what answers the greeting
  void Wake();

  Reactor& reactor() const { return reactor_; }
  // The send-data callback must stop nghttp2 then: one call of nghttp2 would fill it with a whole window.
  bool write_buffer_full() const { return reactor_.write_buffer().size() >= kWriteBytesAtOnce; }
  nghttp2_session* session() const { return session_; }
  bool closed() const { return closed_; }
  std::size_t unsent_bytes() const { return pending_.size() - pending_sent_; }
  std::string peer() const { return stream_->peer(); }
  const ConnectionOrigin* stream_entrance() const { return stream_->entrance.get(); }
  bool encrypted() const { return stream_->encrypted(); }
  std::string certificate_name() const { return stream_->certificate_name(); }

 private:
  // The time of one write, and what a connection can hold besides its calls.
  static constexpr std::size_t kWriteBytesAtOnce = 128 * 1024;

  std::string WhyClosed() const;
  // False when the connection is closed or the socket is full.
  bool WritePending();
  void KeepPending(std::string bytes);
  bool FillWriteBuffer();
  void Flushed();
  void KeepGreeting(std::string_view bytes);
  bool Feed(std::string_view bytes);
  void ArmRead();
  void Sleep();

  Reactor& reactor_;
  std::unique_ptr<Stream> stream_;
  nghttp2_session* session_ = nullptr;
  TransportBytes* bytes_ = nullptr;
  std::string pending_;  // taken from nghttp2, not by the socket; empty on an idle connection
  std::size_t pending_sent_ = 0;
  std::string greeting_;  // all that was received, as long as it may have to be received again
  bool greeted_ = false;  // and more: it never sleeps again
  bool read_armed_ = false;
  bool write_armed_ = false;
  bool closed_ = false;
};

}  // namespace quorate::net
