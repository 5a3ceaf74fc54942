#include "net/tls_stream.h"

#include <sys/socket.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <utility>

#include "net/reactor.h"

namespace quorate::net {
namespace {

using env::TlsSession;
using env::TlsWire;

// Said without TLS to who speaks HTTP without it, in the words of Go's server.
constexpr std::string_view kSpeakTls =
    "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n"
    "Client sent an HTTP request to an HTTPS server.\n";

constexpr std::size_t kRecordBytes = 16 << 10;

class Wire final : public TlsWire {
 public:
  explicit Wire(Stream& stream) : stream_(stream) {}
  Outcome Read(std::span<char> into) override { return Translate(stream_.Read(into)); }
  Outcome Write(std::string_view from) override {
    if (more_follows_ && stream_.socket() >= 0) {
      const ssize_t sent = ::send(stream_.socket(), from.data(), from.size(), MSG_NOSIGNAL | MSG_MORE);
      if (sent > 0) return {State::kOk, static_cast<std::size_t>(sent)};
    }
    return Translate(stream_.Write(from));  // After a failed send, the stream must see the error too.
  }
  void set_more_follows(bool more) { more_follows_ = more; }

 private:
  static Outcome Translate(const IoResult& result) {
    switch (result.state) {
      case IoResult::State::kOk:
        return {State::kOk, result.bytes};
      case IoResult::State::kWouldBlock:
        return {State::kWouldBlock, result.bytes};
      case IoResult::State::kClosed:
        break;
    }
    return {State::kClosed, result.bytes};
  }

  Stream& stream_;
  bool more_follows_ = false;
};

}  // namespace

class TlsStream::Impl final : public StreamEvents, public Flushable, public std::enable_shared_from_this<Impl> {
 public:
  Impl(Reactor& reactor, std::unique_ptr<Stream> below)
      : reactor_(&reactor), context_(&reactor.context()), below_(std::move(below)), wire_(*below_) {}

  void Begin(std::unique_ptr<TlsSession> session, bool names) {
    session_ = std::move(session);
    names_ = names;
  }
  std::string certificate_name() const {
    return names_ || session_->verified_by_scoped_ca() ? session_->certificate_name() : std::string();
  }
  TlsWire& wire() { return wire_; }
  TlsSession& session() const { return *session_; }
  Stream& below() const { return *below_; }
  bool handshaking() const { return !session_->established() && !over(); }

  IoResult Read(std::span<char> into) {
    if (over()) return {IoResult::State::kClosed, 0};
    if (!session_->established()) return {IoResult::State::kWouldBlock, 0};
    const TlsSession::Outcome got = session_->Read(into);
    // If the end came with data, the next read reports it. The stream below may have no further event for it.
    const bool ended = got.state == TlsSession::State::kEnded || got.state == TlsSession::State::kFailed;
    may_hold_more_ = got.state == TlsSession::State::kOk || (ended && got.bytes > 0);
    read_wants_write_ = got.state == TlsSession::State::kWantWrite;
    if (got.bytes > 0) return {IoResult::State::kOk, got.bytes};
    return Translate(got);
  }

  IoResult Write(std::string_view from) {
    if (over()) return {IoResult::State::kClosed, 0};
    if (!session_->established()) return {IoResult::State::kWouldBlock, 0};
    const TlsSession::Outcome put = WriteRecords(from);
    if (put.state == TlsSession::State::kWantRead)
      return {IoResult::State::kClosed, put.bytes};  // there is no such case
    return Translate(put);
  }

  void WaitReadable(std::shared_ptr<StreamEvents> events) {
    if (closed_) return;
    if (!session_->established()) {
      reader_ = std::move(events);
      return StartHandshake();
    }
    if (may_hold_more_) {
      boost::asio::post(*context_, [self = shared_from_this(), events = std::move(events)] {
        if (!self->closed_) events->OnReadable();
      });
    } else if (read_wants_write_) {
      // The stream below holds one writer only, so the reader and the writer share this object's wait.
      reader_ = std::move(events);
      below_->WaitWritable(shared_from_this());
    } else {
      below_->WaitReadable(std::move(events));
    }
  }

  void WaitWritable(std::shared_ptr<StreamEvents> events) {
    if (closed_) return;
    writer_ = std::move(events);
    if (session_->established()) return below_->WaitWritable(shared_from_this());
    StartHandshake();
  }

  void Close() {
    if (closed_) return;
    session_->SendEnd();
    closed_ = true;
    below_->Close();
    reader_ = nullptr;
    writer_ = nullptr;
  }

  // While it may hold more, the loop is about to tell its reader.
  bool Detach() {
    if (!session_->established() || over() || may_hold_more_ || !below_->Detach()) return false;
    reader_ = nullptr;
    writer_ = nullptr;
    return true;
  }

  void Attach(Reactor& reactor) {
    reactor_ = &reactor;
    context_ = &reactor.context();
    below_->Attach(reactor);
  }

  bool EndWrites() {
    if (over() || !session_->established()) return false;
    session_->SendEnd();
    return below_->EndWrites();
  }

  void OnReadable() override { Shake(); }
  void OnWritable() override { session_->established() ? NotifyWaiters() : Shake(); }

 private:
  bool over() const { return closed_ || !session_->failure().empty(); }

  // OpenSSL writes each record separately. The kernel joins all records up to the last one, which saves packets and
  // wakes the client only once.
  TlsSession::Outcome WriteRecords(std::string_view from) {
    if (from.size() <= kRecordBytes) return session_->Write(from);
    const std::size_t last_record = (from.size() - 1) / kRecordBytes * kRecordBytes;
    wire_.set_more_follows(true);
    const TlsSession::Outcome first = session_->Write(from.substr(0, last_record));
    wire_.set_more_follows(false);
    if (first.state != TlsSession::State::kOk) return first;
    const TlsSession::Outcome last = session_->Write(from.substr(last_record));
    return {last.state, first.bytes + last.bytes};
  }

  static IoResult Translate(const TlsSession::Outcome& outcome) {
    switch (outcome.state) {
      case TlsSession::State::kOk:
        return {IoResult::State::kOk, outcome.bytes};
      case TlsSession::State::kWantRead:
      case TlsSession::State::kWantWrite:
        return {IoResult::State::kWouldBlock, outcome.bytes};
      case TlsSession::State::kEnded:
      case TlsSession::State::kFailed:
        break;
    }
    return {IoResult::State::kClosed, outcome.bytes};
  }

  void StartHandshake() {
    if (over()) return Tell();
    if (!std::exchange(shaking_, true)) Shake();
  }

  // A step of a handshake can take milliseconds, so each turn of the loop runs only one.
  void Shake() {
    if (!over()) reactor_->QueueHandshake(shared_from_this());
  }

  void FlushNow() override {
    if (over()) return;
    switch (session_->Handshake().state) {
      case TlsSession::State::kWantRead:
        return below_->WaitReadable(shared_from_this());
      case TlsSession::State::kWantWrite:
        return below_->WaitWritable(shared_from_this());
      case TlsSession::State::kOk:
        // The last flight may have come with the first request.
        may_hold_more_ = true;
        break;
      default:
        if (session_->plain() && session_->failure().find("HTTP") != std::string::npos) below_->Write(kSpeakTls);
        break;
    }
    Tell();
  }

  void Tell() {
    boost::asio::post(*context_, [self = shared_from_this()] { self->NotifyWaiters(); });
  }

  void NotifyWaiters() {
    const auto reader = std::exchange(reader_, nullptr);
    const auto writer = std::exchange(writer_, nullptr);
    if (reader != nullptr && !closed_) reader->OnReadable();
    if (writer != nullptr && !closed_) writer->OnWritable();
  }

  Reactor* reactor_;
  boost::asio::io_context* context_;
  std::unique_ptr<Stream> below_;
  Wire wire_;
  std::unique_ptr<TlsSession> session_;
  std::shared_ptr<StreamEvents> reader_;  // These wait for the handshake to end, or for below_ to be writable.
  std::shared_ptr<StreamEvents> writer_;
  bool names_ = false;
  bool shaking_ = false;
  bool may_hold_more_ = false;     // the session may have bytes, or an end, that the wire no longer has
  bool read_wants_write_ = false;  //
  bool closed_ = false;
};

TlsStream::TlsStream(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

TlsStream::~TlsStream() {
  impl_->Close();
}

std::unique_ptr<TlsStream> TlsStream::Accept(Reactor& reactor, std::unique_ptr<Stream> below,
                                             env::TlsContext& context) {
  auto impl = std::make_shared<Impl>(reactor, std::move(below));
  // A CA file alone lets in whom it knows, and names nobody (as in etcd).
  impl->Begin(context.Accept(impl->wire()), context.options().client_cert_auth);
  return std::unique_ptr<TlsStream>(new TlsStream(std::move(impl)));
}

std::unique_ptr<TlsStream> TlsStream::Dial(Reactor& reactor, std::unique_ptr<Stream> below, env::TlsContext& context,
                                           const std::string& host) {
  auto impl = std::make_shared<Impl>(reactor, std::move(below));
  impl->Begin(context.Dial(impl->wire(), host), true);
  return std::unique_ptr<TlsStream>(new TlsStream(std::move(impl)));
}

IoResult TlsStream::Read(std::span<char> into) {
  return impl_->Read(into);
}
IoResult TlsStream::Write(std::string_view from) {
  return impl_->Write(from);
}
void TlsStream::WaitReadable(std::shared_ptr<StreamEvents> events) {
  impl_->WaitReadable(std::move(events));
}
void TlsStream::WaitWritable(std::shared_ptr<StreamEvents> events) {
  impl_->WaitWritable(std::move(events));
}
void TlsStream::Close() {
  impl_->Close();
}
bool TlsStream::Detach() {
  return impl_->Detach();
}
void TlsStream::Attach(Reactor& reactor) {
  impl_->Attach(reactor);
}
bool TlsStream::EndWrites() {
  return impl_->EndWrites();
}
bool TlsStream::HasUndeliveredBytes() const {
  return impl_->below().HasUndeliveredBytes();
}
std::string TlsStream::peer() const {
  return impl_->below().peer();
}
bool TlsStream::handshaking() const {
  return impl_->handshaking();
}
std::string TlsStream::protocol() const {
  return impl_->session().protocol();
}
std::string TlsStream::server_name() const {
  return impl_->session().server_name();
}

std::string TlsStream::certificate_name() const {
  return impl_->certificate_name();
}
const X509* TlsStream::certificate() const {
  return impl_->session().certificate();
}
std::string TlsStream::failure() const {
  return impl_->session().failure();
}

}  // namespace quorate::net
