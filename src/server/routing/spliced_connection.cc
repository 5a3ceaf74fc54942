#include "server/routing/spliced_connection.h"

#include <utility>

#include "base/time_units.h"
#include "env/posix/certificate_names.h"
#include "net/tls_stream.h"
#include "server/zookeeper/x509_subject.h"

namespace quorate::server {
namespace {

// Limits the handshake and routing. It also limits how long a client may stay after the remote end has closed.
constexpr std::uint64_t kSpliceTimeoutNs = 10 * kSecond;

const X509* CertificateOf(const net::Stream* stream) {
  const auto* tls = dynamic_cast<const net::TlsStream*>(stream);
  return tls == nullptr ? nullptr : tls->certificate();
}

}  // namespace

void SplicedConnection::AwaitHandshake(Callback on_handshake) {
  on_handshake_ = std::move(on_handshake);
  reactor_.Arm(*this, net::Reactor::NowNs() + kSpliceTimeoutNs);
  OnReadable();
}

void SplicedConnection::OnReadable() {
  const auto self = shared_from_this();
  if (client_->handshaking()) return client_->WaitReadable({self, static_cast<net::StreamEvents*>(this)});
  client_->failure().empty() ? on_handshake_(self) : Close();
}

std::string SplicedConnection::subject() const {
  const X509* const certificate = CertificateOf(client_.get());
  return certificate == nullptr ? "" : zookeeper::FormatJavaSubject(certificate);
}

std::string SplicedConnection::common_name() const {
  // If the space's own CA verified the certificate, only the stream's name has the space appended.
  if (std::string name = client_->certificate_name(); !name.empty()) return name;
  const X509* const certificate = CertificateOf(client_.get());
  return certificate == nullptr ? "" : env::CommonName(certificate);
}

void SplicedConnection::OnTimer() {
  if (remote_ == nullptr || std::exchange(was_broken_, remote_->broken())) return Close();
  reactor_.Arm(*this, net::Reactor::NowNs() + kSpliceTimeoutNs);
}

std::unique_ptr<net::Stream> SplicedConnection::Release() {
  const auto self = shared_from_this();
  Disarm();
  remote_.reset();
  on_done_(self);
  return std::move(client_);
}

void SplicedConnection::Close() {
  Release()->Close();
}

void SplicedConnection::SpliceTo(std::unique_ptr<RelayedStream> remote) {
  remote_ = std::move(remote);
  directions_[0].from = directions_[1].to = client_.get();
  directions_[1].from = directions_[0].to = remote_.get();
  for (Direction& direction : directions_) {
    direction.owner = this;
    direction.from->WaitReadable({shared_from_this(), &direction});
  }
}

void SplicedConnection::Direction::OnReadable() {
  if (!owner->open()) return;
  const std::span<char> buffer = owner->reactor_.read_buffer();
  const net::IoResult read = from->Read(buffer);
  if (read.state == net::IoResult::State::kClosed) return End();
  unwritten.assign(buffer.data(), read.bytes);
  OnWritable();
}

void SplicedConnection::Direction::OnWritable() {
  if (!owner->open()) return;
  const net::IoResult written = unwritten.empty() ? net::IoResult() : to->Write(unwritten);
  if (written.state == net::IoResult::State::kClosed) return to == owner->client_.get() ? owner->Close() : End();
  unwritten.erase(0, written.bytes);
  if (!unwritten.empty()) return to->WaitWritable({owner->shared_from_this(), this});
  unwritten.shrink_to_fit();
  from->WaitReadable({owner->shared_from_this(), this});
}

void SplicedConnection::Direction::End() {
  ended = true;
  if (!to->EndWrites() || (owner->directions_[0].ended && owner->directions_[1].ended)) owner->Close();
}

}  // namespace quorate::server
