// TcpStream: Stream over a connected TCP socket, or one of a socket file, which is used in the same way. Included by
// the listener and the channel only (Asio is dear to compile).
#pragma once

#include <boost/asio/generic/stream_protocol.hpp>
#include <memory>
#include <string>
#include <string_view>

#include "net/reactor.h"
#include "net/readiness.h"
#include "net/stream.h"

namespace quorate::net {

class TcpStream final : public Stream, private Readiness::Socket {
 public:
  // Takes a connected socket; switches Nagle off and keepalive on (a peer that vanished is noticed after about two
  // minutes).
  TcpStream(Reactor& reactor, boost::asio::generic::stream_protocol::socket socket);
  ~TcpStream() override { Close(); }

  IoResult Read(std::span<char> into) override;
  IoResult Write(std::string_view from) override;
  void WaitReadable(std::shared_ptr<StreamEvents> events) override;
  void WaitWritable(std::shared_ptr<StreamEvents> events) override;
  void Close() override;
  bool Detach() override;
  void Attach(Reactor& reactor) override;
  bool EndWrites() override;
  bool HasUndeliveredBytes() const override;
  std::string peer() const override;
  int socket() const override { return fd_; }

 private:
  void BecomeReady(bool readable, bool writable, bool hung_up) override;
  int ReadsAhead() const override { return ready_.to_read && reader_ != nullptr && ahead_.empty() ? fd_ : -1; }
  void TakeAhead(std::string_view bytes, bool all) override;
  void ForgetAhead() override;
  void TellReader() override;
  void TellWriter() override;
  IoResult Failure(bool* ready);
  std::size_t PopAhead(std::span<char> into);
  IoResult Receive(std::span<char> into);
  bool has_to_read() const { return ready_.to_read || !ahead_.empty(); }

  // Told by an edge of epoll, so true until a read or a write finds the contrary.
  struct {
    bool to_read = false;
    bool to_write = true;
    bool hung_up = false;  // there is an end to be read, whatever a short read says
  } ready_;
  std::shared_ptr<Readiness> readiness_;  // null while it is detached
  int fd_;
  Readiness::Token token_;
  std::shared_ptr<StreamEvents> reader_;  // waits
  std::shared_ptr<StreamEvents> writer_;
  std::string_view ahead_;             // was read, and is the next to be taken
  std::unique_ptr<std::string> kept_;  // holds it when nobody took it at once
  mutable std::string peer_;           // Cached, because the journal may need it for every request.
};

}  // namespace quorate::net
