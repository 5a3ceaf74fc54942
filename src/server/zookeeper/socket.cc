#include "server/zookeeper/socket.h"

#include <algorithm>
#include <utility>

#include "coord/auth/certificate_scope.h"
#include "env/posix/certificate_names.h"
#include "net/stream_offloader.h"
#include "server/zookeeper/x509_subject.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::size_t kSendChunkBytes = 256 << 10;
constexpr char kTlsHandshake = 0x16;  // No valid frame or four-letter word starts with this byte.

// Replays the first byte of a stream, which was consumed to detect TLS. WaitReadable() ignores that byte, so the caller
// must read before it waits.
class RewoundStream final : public net::Stream {
 public:
  explicit RewoundStream(std::unique_ptr<net::Stream> inner) : inner_(std::move(inner)) {}

  net::IoResult Read(std::span<char> into) override {
    if (std::exchange(first_byte_read_, true)) return inner_->Read(into);
    into[0] = kTlsHandshake;
    return {.bytes = 1};
  }
  net::IoResult Write(std::string_view from) override { return inner_->Write(from); }
  void WaitReadable(std::shared_ptr<net::StreamEvents> events) override { inner_->WaitReadable(std::move(events)); }
  void WaitWritable(std::shared_ptr<net::StreamEvents> events) override { inner_->WaitWritable(std::move(events)); }
  void Close() override { inner_->Close(); }
  bool Detach() override { return first_byte_read_ && inner_->Detach(); }
  void Attach(net::Reactor& reactor) override { inner_->Attach(reactor); }
  bool EndWrites() override { return inner_->EndWrites(); }
  bool HasUndeliveredBytes() const override { return inner_->HasUndeliveredBytes(); }
  std::string peer() const override { return inner_->peer(); }

 private:
  const std::unique_ptr<net::Stream> inner_;
  bool first_byte_read_ = false;
};

}  // namespace

bool Socket::AllDrained(const frontend::zookeeper::Service& service, const ClosingStreams& closing) {
  return closing.size() == service.connections().size() &&
         std::ranges::none_of(closing, &net::Stream::HasUndeliveredBytes);
}

void Socket::RequireTls(env::TlsContext& context) {
  auto tls = net::TlsStream::Accept(reactor_, std::move(stream_), context);
  unidentified_tls_ = tls.get();
  stream_ = std::move(tls);
}

void Socket::OnFirstBytes() {
  if (unidentified_tls_ != nullptr) IdentifyByCertificate();

  // A closed connection may already be in closing_, under the address of its present stream.
  const bool is_open = connection_ != nullptr && !connection_->closed();
  if (is_open && reactor_.offloader != nullptr) stream_ = reactor_.offloader->Wrap(std::move(stream_));
}

void Socket::IdentifyByCertificate() {
  const X509* const certificate = std::exchange(unidentified_tls_, nullptr)->certificate();
  if (requires_default_ &&
      (certificate == nullptr || !coord::CertificateBelongsTo(env::CommonName(certificate), "default")))
    return connection_->Close("its certificate is not for the space default");
  if (certificate != nullptr) SetSubject(FormatJavaSubject(certificate));
}

void Socket::SetSubject(const std::string& subject) {
  if (connection_ == nullptr || connection_->closed()) return;
  if (!connection_->identity().Add({"x509", subject})) connection_->Close("its subject is too long");
}

void Socket::Serve(frontend::zookeeper::Service& service) {
  connection_ = service.Accept(stream_->peer(), [self = shared_from_this()] { self->Wake(); });
  if (connection_ != nullptr) connection_->client().is_relayed = stream_->is_relayed();
  ReadIfWanted();
}

void Socket::Wake() {
  if (connection_ == nullptr) return;
  if (!connection_->dropped()) return reactor_.QueueFlush(shared_from_this());
  closing_.erase(stream_.get());
  stream_->Close();
  connection_ = nullptr;
}

void Socket::ReadIfWanted() {
  if (connection_ == nullptr || input_ended_ || !connection_->wants_input()) return;
  if (!std::exchange(awaits_readable_, true)) stream_->WaitReadable(shared_from_this());
}

void Socket::OnReadable() {
  awaits_readable_ = false;
  const auto connection = connection_;
  if (connection == nullptr) return;
  const std::span<char> buffer = reactor_.read_buffer();
  const net::IoResult result = stream_->Read(optional_tls_ == nullptr ? buffer : buffer.first(1));
  if (result.state == net::IoResult::State::kClosed) {
    input_ended_ = true;
    connection->Close(stream_->failure());
    return Wake();
  }
  if (const auto tls = result.bytes > 0 ? std::exchange(optional_tls_, nullptr) : nullptr;
      tls && buffer[0] == kTlsHandshake) {
    stream_ = std::make_unique<RewoundStream>(std::move(stream_));
    RequireTls(*tls);
    return ReadIfWanted();
  }
  if (result.bytes > 0 && !std::exchange(input_began_, true)) OnFirstBytes();
  connection->Receive({buffer.data(), result.bytes});
  ReadIfWanted();
}

void Socket::OnWritable() {
  awaits_writable_ = false;
  Wake();
}

void Socket::FlushNow() {
  const auto connection = connection_;
  if (connection == nullptr) return;
  connection->ProcessPendingInput();
  connection->CloseIfDrained();
  ReadIfWanted();
  if (connection->dropped() || awaits_writable_) return;
  if (!connection->output().empty()) {
    return reactor_.Send(shared_from_this(), *stream_, connection->output().substr(0, kSendChunkBytes));
  }
  if (!connection->closed()) return;
  optional_tls_ = nullptr;  // A late handshake must not replace the stream.
  if (input_ended_ || (closing_.insert(stream_.get()).second && !stream_->EndWrites())) connection->Drop();
}

void Socket::OnSent(const net::IoResult& result, std::string_view bytes) {
  if (connection_ == nullptr) return;
  if (result.state == net::IoResult::State::kClosed) return connection_->Drop();
  connection_->OnSent(result.bytes);
  awaits_writable_ = result.bytes < bytes.size();
  if (awaits_writable_) return stream_->WaitWritable(shared_from_this());
  if (!connection_->output().empty() || connection_->closed()) Wake();
}

}  // namespace quorate::server::zookeeper
