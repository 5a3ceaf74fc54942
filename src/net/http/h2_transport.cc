#include "net/http/h2_transport.h"

#include <utility>

#include "base/check.h"

namespace quorate::net {
namespace {

constexpr int kReadsPerTurn = 4;  // then the other connections' turn
constexpr std::size_t kKeptWriteBuffer = 1024 * 1024;
constexpr std::size_t kGreetingBytesMax = 256;

}  // namespace

H2Transport::~H2Transport() {
  if (session_ != nullptr) nghttp2_session_del(session_);
}

void H2Transport::Run(std::string_view first, TransportBytes* bytes) {
  session_ = MakeSession();
  bytes_ = bytes;
  if (!first.empty() && !Feed(first)) return;
  Touch();
  ArmRead();
}

MovingConnection::~MovingConnection() {
  if (session != nullptr) nghttp2_session_del(session);
}

std::unique_ptr<MovingConnection> H2Transport::Leave() {
  if (unsent_bytes() > 0 || nghttp2_session_want_write(session_) != 0 || !stream_->Detach()) return nullptr;
  closed_ = true;
  return std::make_unique<MovingConnection>(std::move(stream_), std::exchange(session_, nullptr));
}

void H2Transport::RunOn(nghttp2_session* session, TransportBytes* bytes) {
  session_ = session;
  bytes_ = bytes;
  greeted_ = true;
  Touch();
  ArmRead();
}

void H2Transport::Sleep() {
  nghttp2_session_del(std::exchange(session_, nullptr));
}

void H2Transport::Wake() {
  if (session_ != nullptr) return;
  session_ = MakeSession();
  const auto* greeting = reinterpret_cast<const std::uint8_t*>(greeting_.data());
  // These are a stranger's bytes: would they be refused now, it is the connection that ends, not the server.
  if (nghttp2_session_mem_recv(session_, greeting, greeting_.size()) != static_cast<ssize_t>(greeting_.size())) {
    nghttp2_session_terminate_session(session_, NGHTTP2_INTERNAL_ERROR);
  }
  const std::uint8_t* data = nullptr;
  while (nghttp2_session_mem_send(session_, &data) > 0) continue;  // the other end has it
}

void H2Transport::KeepGreeting(std::string_view bytes) {
  if (greeted_) return;
  greeting_.append(bytes.substr(0, kGreetingBytesMax + 1));
  greeted_ = greeting_.size() > kGreetingBytesMax;
  if (greeted_) std::string().swap(greeting_);
}

bool H2Transport::Feed(std::string_view bytes) {
  if (!greeted_ && greeting_.empty() && bytes.starts_with("HTTP/1.")) {  // to who dialled
    const bool wants_tls = bytes.find("HTTPS server") != std::string_view::npos;
    Close(wants_tls ? "it speaks TLS: write https:// and name the file of its CA (--cacert)" : "it speaks no HTTP/2");
    return false;
  }
  Wake();
  KeepGreeting(bytes);
  bytes_->received += bytes.size();
  const ssize_t used =
      nghttp2_session_mem_recv(session_, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
  if (used >= 0) return true;
  Close(nghttp2_strerror(static_cast<int>(used)));
  return false;
}

std::string H2Transport::WhyClosed() const {
  const std::string failure = stream_->failure();
  return failure.empty() ? "connection closed by the peer" : failure;
}

void H2Transport::OnReadable() {
  const auto self = shared_from_this();
  read_armed_ = false;
  for (int i = 0; i < kReadsPerTurn && !closed_ && MayRead(); ++i) {
    const std::span<char> buffer = reactor_.read_buffer();
    const IoResult got = stream_->Read(buffer);
    if (got.state == IoResult::State::kWouldBlock) break;
    if (got.state == IoResult::State::kClosed) return Close(WhyClosed());
    if (!Feed({buffer.data(), got.bytes})) return;
    if (got.bytes < buffer.size()) break;
  }
  if (closed_ || !OnlyAwaitsResponses() || nghttp2_session_want_write(session_) != 0) Touch();
  ArmRead();
}

void H2Transport::ArmRead() {
  if (closed_ || read_armed_ || !MayRead()) return;
  read_armed_ = true;
  stream_->WaitReadable(shared_from_this());
}

void H2Transport::OnWritable() {
  write_armed_ = false;
  if (pending_.size() < kWriteBytesAtOnce) {
    reactor_.QueueFlush(shared_from_this());  // On an offloaded stream, every write ends here.
  } else {
    reactor_.QueueBulk(shared_from_this());
  }
}

bool H2Transport::WritePending() {
  if (pending_.empty()) return true;
  if (write_armed_) return false;
  const IoResult put = stream_->Write(std::string_view(pending_).substr(pending_sent_));
  bytes_->sent += put.bytes;
  pending_sent_ += put.bytes;
  if (put.state == IoResult::State::kClosed) {
    Close(WhyClosed());
    return false;
  }
  if (pending_sent_ < pending_.size()) {
    write_armed_ = true;
    stream_->WaitWritable(shared_from_this());
    return false;
  }
  KeepPending({});
  return true;
}

void H2Transport::KeepPending(std::string bytes) {
  bytes_->unsent += bytes.size() - pending_.size();
  pending_.swap(bytes);  // what it held is given back, which an assignment would not do
  pending_sent_ = 0;
}

bool H2Transport::FillWriteBuffer() {
  std::string& out = reactor_.write_buffer();
  out.clear();
  if (out.capacity() > kKeptWriteBuffer) out.shrink_to_fit();
  while (!write_buffer_full()) {
    const std::uint8_t* data = nullptr;
    const ssize_t n = nghttp2_session_mem_send(session_, &data);
    if (n < 0) {
      Close(nghttp2_strerror(static_cast<int>(n)));
      return false;
    }
    if (n == 0) break;
    out.append(reinterpret_cast<const char*>(data), static_cast<std::size_t>(n));
  }
  return true;
}

void H2Transport::FlushNow() {
  if (closed_ || session_ == nullptr || bulk_queued()) return;
  const auto self = shared_from_this();
  const bool filled = WritePending() && nghttp2_session_want_write(session_) != 0 && FillWriteBuffer() &&
                      !reactor_.write_buffer().empty();
  if (filled) return reactor_.Send(self, *stream_, reactor_.write_buffer());
  Flushed();
}

void H2Transport::OnSent(const IoResult& put, std::string_view bytes) {
  if (closed_) return;
  bytes_->sent += put.bytes;
  if (put.state == IoResult::State::kClosed) return Close(WhyClosed());
  if (put.bytes < bytes.size()) KeepPending(std::string(bytes.substr(put.bytes)));
  const bool more = bytes.size() >= kWriteBytesAtOnce;
  if (WritePending() && more) reactor_.QueueBulk(shared_from_this());
  Flushed();
}

void H2Transport::Flushed() {
  if (closed_) return;
  AfterFlush();
  if (closed_) return;
  const bool finished = nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0;
  if (unsent_bytes() == 0 && !bulk_queued() && (finished || WantsClose())) OnFinished();
  if (closed_) return;
  ArmRead();
  if (!greeted_ && unsent_bytes() == 0 && nghttp2_session_want_write(session_) == 0 && MaySleep()) Sleep();
}

void H2Transport::Close(const std::string& why) {
  if (closed_) return;
  const auto self = shared_from_this();
  closed_ = true;
  stream_->Close();
  KeepPending({});
  OnClosed(why);
}

}  // namespace quorate::net
