#include "server/zookeeper/socket.h"

#include <utility>

#include "server/zookeeper/subject.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::size_t kSentAtOnce = 256 << 10;
constexpr char kTlsHandshake = 0x16;  // no length of a frame begins so, and no four-letter word

// A stream whose first byte was read to find that it is TLS's. That is read again before anybody waits.
class RewoundStream final : public net::Stream {
 public:
  explicit RewoundStream(std::unique_ptr<net::Stream> rest) : rest_(std::move(rest)) {}

  net::IoResult Read(std::span<char> into) override {
    if (std::exchange(begun_, true)) return rest_->Read(into);
    into[0] = kTlsHandshake;
    return {.bytes = 1};
  }
  net::IoResult Write(std::string_view from) override { return rest_->Write(from); }
  void WaitReadable(std::shared_ptr<net::StreamEvents> events) override { rest_->WaitReadable(std::move(events)); }
  void WaitWritable(std::shared_ptr<net::StreamEvents> events) override { rest_->WaitWritable(std::move(events)); }
  void Close() override { rest_->Close(); }
  bool EndWrites() override { return rest_->EndWrites(); }
  std::string peer() const override { return rest_->peer(); }

 private:
  const std::unique_ptr<net::Stream> rest_;
  bool begun_ = false;
};

}  // namespace

void Socket::RequireTls(env::TlsContext& context) {
  auto tls = net::TlsStream::Accept(reactor_, std::move(stream_), context);
  unnamed_ = tls.get();
  stream_ = std::move(tls);
}

void Socket::IdentifyByCertificate() {
  const X509* const certificate = std::exchange(unnamed_, nullptr)->certificate();
  if (certificate != nullptr) SetSubject(JavaSubject(certificate));
}

void Socket::SetSubject(const std::string& subject) {
  if (connection_ == nullptr || connection_->closed()) return;
  if (!connection_->identity().Add({"x509", subject})) connection_->Close("its subject is too long");
}

void Socket::Serve(frontend::zookeeper::Service& service) {
  connection_ = service.Accept(stream_->peer(), [self = shared_from_this()] { self->Wake(); });
  ReadIfWanted();
}

void Socket::Wake() {
  if (connection_ == nullptr) return;
  if (!connection_->dropped()) return reactor_.QueueFlush(shared_from_this());
  stream_->Close();
  connection_ = nullptr;
}

void Socket::ReadIfWanted() {
  if (connection_ == nullptr || input_ended_ || !connection_->wants_input()) return;
  if (!std::exchange(awaits_input_, true)) stream_->WaitReadable(shared_from_this());
}

void Socket::OnReadable() {
  awaits_input_ = false;
  const auto connection = connection_;
  if (connection == nullptr) return;
  const std::span<char> buffer = reactor_.read_buffer();
  const net::IoResult got = stream_->Read(offered_ == nullptr ? buffer : buffer.first(1));
  if (got.state == net::IoResult::State::kClosed) {
    input_ended_ = true;
    connection->Close(stream_->failure());
    return Wake();
  }
  if (const auto tls = got.bytes > 0 ? std::exchange(offered_, nullptr) : nullptr; tls && buffer[0] == kTlsHandshake) {
    stream_ = std::make_unique<RewoundStream>(std::move(stream_));
    RequireTls(*tls);
    return ReadIfWanted();
  }
  if (unnamed_ != nullptr && got.bytes > 0) IdentifyByCertificate();
  connection->Receive({buffer.data(), got.bytes});
  ReadIfWanted();
}

void Socket::OnWritable() {
  awaits_writable_ = false;
  Wake();
}

void Socket::FlushNow() {
  const auto connection = connection_;
  if (connection == nullptr) return;
  connection->Proceed();
  ReadIfWanted();
  if (connection->dropped() || awaits_writable_) return;
  if (!connection->output().empty()) {
    return reactor_.Send(shared_from_this(), *stream_, connection->output().substr(0, kSentAtOnce));
  }
  if (!connection->closed()) return;
  if (input_ended_ || (!std::exchange(output_ended_, true) && !stream_->EndWrites())) connection->Drop();
}

void Socket::OnSent(const net::IoResult& put, std::string_view bytes) {
  if (connection_ == nullptr) return;
  if (put.state == net::IoResult::State::kClosed) return connection_->Drop();
  connection_->Sent(put.bytes);
  awaits_writable_ = put.bytes < bytes.size();
  if (awaits_writable_) return stream_->WaitWritable(shared_from_this());
  if (!connection_->output().empty() || connection_->closed()) Wake();
}

}  // namespace quorate::server::zookeeper
