#include "server/routing/splice.h"

#include <utility>

#include "net/tls_stream.h"
#include "server/zookeeper/subject.h"

namespace quorate::server::spaces {
namespace {

constexpr std::uint64_t kSpliceTimeoutNs = 10'000'000'000;  // for a beginning, and with who does not take its end

}  // namespace

void Splice::Greet(Callback greeted) {
  greeted_ = std::move(greeted);
  reactor_.Arm(*this, net::Reactor::NowNs() + kSpliceTimeoutNs);
  OnReadable();
}

void Splice::OnReadable() {
  const auto self = shared_from_this();
  if (client_->handshaking()) return client_->WaitReadable({self, static_cast<net::StreamEvents*>(this)});
  client_->failure().empty() ? greeted_(self) : Close();
}

std::string Splice::subject() const {
  const auto* tls = dynamic_cast<const net::TlsStream*>(client_.get());
  return tls == nullptr || tls->certificate() == nullptr ? "" : zookeeper::JavaSubject(tls->certificate());
}

void Splice::OnTimer() {
  if (pipe_ == nullptr || std::exchange(was_broken_, pipe_->broken())) return Close();
  reactor_.Arm(*this, net::Reactor::NowNs() + kSpliceTimeoutNs);
}

std::unique_ptr<net::Stream> Splice::Release() {
  const auto self = shared_from_this();
  Disarm();
  pipe_.reset();
  over_(self);
  return std::move(client_);
}

void Splice::Close() {
  Release()->Close();
}

void Splice::Join(std::unique_ptr<Pipe> pipe) {
  pipe_ = std::move(pipe);
  ways_[0].from = ways_[1].to = client_.get();
  ways_[1].from = ways_[0].to = pipe_.get();
  for (Direction& direction : ways_) {
    direction.of = this;
    direction.from->WaitReadable({shared_from_this(), &direction});
  }
}

void Splice::Direction::OnReadable() {
  if (!of->open()) return;
  const std::span<char> buffer = of->reactor_.read_buffer();
  const net::IoResult got = from->Read(buffer);
  if (got.state == net::IoResult::State::kClosed) return End();
  unwritten.assign(buffer.data(), got.bytes);
  OnWritable();
}

void Splice::Direction::OnWritable() {
  if (!of->open()) return;
  const net::IoResult put = unwritten.empty() ? net::IoResult() : to->Write(unwritten);
  if (put.state == net::IoResult::State::kClosed) return to == of->client_.get() ? of->Close() : End();
  unwritten.erase(0, put.bytes);
  if (!unwritten.empty()) return to->WaitWritable({of->shared_from_this(), this});
  unwritten.shrink_to_fit();
  from->WaitReadable({of->shared_from_this(), this});
}

void Splice::Direction::End() {
  ended = true;
  if (!to->EndWrites() || (of->ways_[0].ended && of->ways_[1].ended)) of->Close();
}

}  // namespace quorate::server::spaces
