// PeerConnection: one socket between two nodes, cut into frames, with TLS or without. Knows nothing of members or
// links, and of handshakes only TLS's own.
//
// Owned by TcpTransport. Thread rule: the executor's thread, except for SendOutOfBand; the events come from the loop,
// never from inside a call.
//
// Invariants:
//  1. Frames leave in the order of Send; all frames queued in one turn of the loop leave in one writev (as long as the
//     socket takes them).
//  2. After Close, and after OnClosed, there is no further event.
//  3. Memory: what is queued (the owner looks at queued_bytes), one frame that is arriving, one read buffer.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "env/peer_handshake.h"
#include "env/posix/asio_executor.h"
#include "env/posix/peer_frame.h"
#include "env/posix/tcp_dial.h"
#include "env/posix/tls_context.h"
#include "env/scoped_timer.h"

namespace quorate::env {

class PeerConnection;

enum class PeerClose {
  kLost,
  kGarbage,   // what came was no frame
  kTls,       // the TLS handshake failed
  kNeedsTls,  // frames came where TLS was expected
  kNoTls,     // TLS came where frames were expected
};

class PeerConnectionEvents {
 public:
  virtual ~PeerConnectionEvents() = default;
  virtual void OnFrame(PeerConnection& connection, PeerFrame frame) = 0;
  virtual void OnClosed(PeerConnection& connection, const std::string& why, PeerClose how) = 0;
};

// Shared by all connections of a transport.
struct PeerTraffic {
  std::uint64_t frames_sent = 0;
  std::uint64_t frames_received = 0;
  std::uint64_t bytes_sent = 0;
  std::uint64_t bytes_received = 0;
  std::uint64_t writes = 0;  // writev calls that completed
};

class PeerConnection : public std::enable_shared_from_this<PeerConnection> {
 public:
  // `events` and `traffic` live until Close.
  PeerConnection(boost::asio::ip::tcp::socket socket, PeerConnectionEvents* events, PeerTraffic* traffic);
  ~PeerConnection();

  // Before StartReading.
  void AcceptTls(TlsContext& context);
  void DialTls(TlsContext& context, const std::string& host);
  const X509* certificate() const;  // the other end's, verified; or null

  void StartReading();  // in the form of a handshake until SwitchTo
  void SwitchTo(std::uint8_t version, std::size_t payload_max);
  void Send(PeerFrameKind kind, Bytes payload, std::string_view prefix = {});  // See EncodePeerFrameHeader.
  // Writes a small message now, ahead of the queued ones, without help from the executor. The message is dropped if
  // the socket is full or the handshake's frames are still queued. Any thread.
  void SendOutOfBand(std::string_view message);
  void Close();
  // Sends what is queued, then ends the sending half; frames that still arrive are dropped by the owner. The other
  // end's close ends it.
  void FinishSending();

  std::size_t queued_bytes() const { return queued_bytes_; }
  std::string_view remote() const { return remote_; }  // "address:port"
  std::uint64_t round_trip_ns();                       // as the kernel measures it; 0 if it cannot tell

 private:
  struct Queued {
    PeerFrameHeader header;
    std::string prefix;
    Bytes payload;
  };

  struct Tls;

  void DetectTls();
  void Shake();
  void ReadTls();
  bool SpeaksTls() const;
  template <class Then>
  void Wait(TlsSession::State wanted, Then then);
  void SendRaw(PeerRejection reason);
  void Read();
  void OnRead(std::size_t size);
  void QueueFlush();
  void Write();
  void TakeBatch();
  void WriteBatch();
  TlsSession::State Drain();
  TlsSession::Outcome WriteSome();
  void Fail(const std::string& why, PeerClose how);

  boost::asio::ip::tcp::socket socket_;
  PeerConnectionEvents* events_;  // nullptr once closed
  PeerTraffic* traffic_;
  std::string remote_;
  PeerFrameParser parser_;
  std::uint8_t version_ = 0;  // of messages; 0 until SwitchTo
  std::vector<char> read_buffer_;
  std::deque<Queued> queue_;
  std::size_t queued_bytes_ = 0;  // of queue_ and of the batch that is being written
  std::size_t batch_bytes_ = 0;   // of that batch
  std::string staging_;           // of that batch: headers and small payloads
  std::vector<Bytes> large_;      // of that batch: payloads that are not worth a copy
  std::unique_ptr<Tls> tls_;      // null without TLS
  bool tls_is_optional_ = false;
  bool writing_ = false;
  bool flush_posted_ = false;
  bool finish_ = false;

  std::mutex mutex_;  // Guards the following, the TLS session, and writing to and closing the socket.
  std::deque<std::string_view> unsent_;  // The rest of the frames that are being written, in order.
  std::string out_of_band_;              // The last out-of-band frame.
  std::string write_error_;
  bool may_send_out_of_band_ = false;
};

// PeerCall sends one request to a peer port in place of a handshake, and waits for the answer without blocking. Use it
// on the executor's thread. Destroying it cancels the call.
class PeerCall final : public PeerConnectionEvents {
 public:
  struct Outcome {
    bool answered = false;
    std::string answer;
    std::string failure;  // Set if a process listens at the address, but TLS or the framing failed.
  };
  using Done = std::function<void(const Outcome&)>;

  // `done` is called once, at the latest after `timeout_ns`, and must not destroy the call. `tls` may be null.
  PeerCall(AsioExecutor& executor, HostPort address, TlsContext* tls, std::string request, std::uint64_t timeout_ns,
           Done done);
  ~PeerCall() override;

 private:
  void Send(boost::asio::ip::tcp::socket socket);
  void OnFrame(PeerConnection& connection, PeerFrame frame) override;
  void OnClosed(PeerConnection& connection, const std::string& why, PeerClose how) override;
  void Finish(const Outcome& outcome);
  void Close();

  const HostPort address_;
  TlsContext* const tls_;
  std::string request_;
  Done done_;
  ScopedTimer deadline_;
  PeerTraffic traffic_;
  std::shared_ptr<TcpDial> dial_;
  std::shared_ptr<PeerConnection> connection_;
};

}  // namespace quorate::env
