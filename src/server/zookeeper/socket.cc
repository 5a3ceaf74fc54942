#include "server/zookeeper/socket.h"

#include <utility>

namespace quorate::server::zookeeper {
namespace {

constexpr std::size_t kSentAtOnce = 256 << 10;

}  // namespace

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
  const net::IoResult got = stream_->Read(buffer);
  if (got.state == net::IoResult::State::kClosed) {
    input_ended_ = true;
    connection->Close(stream_->failure());
    return Wake();
  }
  connection->Receive({buffer.data(), got.bytes});
  ReadIfWanted();
}

void Socket::OnWritable() {
  awaits_room_ = false;
  Wake();
}

void Socket::FlushNow() {
  const auto connection = connection_;
  if (connection == nullptr) return;
  connection->Proceed();
  ReadIfWanted();
  if (connection->dropped() || awaits_room_) return;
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
  awaits_room_ = put.bytes < bytes.size();
  if (awaits_room_) return stream_->WaitWritable(shared_from_this());
  if (!connection_->output().empty() || connection_->closed()) Wake();
}

}  // namespace quorate::server::zookeeper
