#include "net/reactor.h"

#include <time.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <deque>
#include <utility>
#include <vector>

#include "net/readiness.h"
#include "net/send_batch.h"

namespace quorate::net {
namespace {

std::uint64_t Read(clockid_t clock) {
  timespec now{};
  clock_gettime(clock, &now);
  return static_cast<std::uint64_t>(now.tv_sec) * 1'000'000'000u + static_cast<std::uint64_t>(now.tv_nsec);
}

}  // namespace

// Shared with the handlers it posts, so that a reactor may go while some are still queued.
struct Reactor::State : std::enable_shared_from_this<Reactor::State> {
  State(boost::asio::io_context& io, bool shared_calls)
      : context(io),
        tick(io),
        readiness(std::make_shared<Readiness>(io, shared_calls)),
        sends(shared_calls),
        read_buffer(kReadBufferBytes) {}

  void RunFlushes() {
    flush_posted = false;
    flushing.swap(to_flush);
    for (auto& who : flushing) {
      who->flush_queued_ = false;
      who->FlushNow();
    }
    sends.Finish();
    flushing.clear();
  }

  // Returns null if its connection is gone. Under lasting overload the oldest steps never run, so it also drops those
  // whose connections have timed out.
  std::shared_ptr<Flushable> TakeNewestHandshake() {
    std::shared_ptr<Flushable> newest = handshakes.back().lock();
    handshakes.pop_back();
    while (!handshakes.empty() && handshakes.front().expired()) handshakes.pop_front();
    if (!handshakes.empty()) bulk.emplace_back();
    return newest;
  }

  void PostBulk() {
    boost::asio::post(context, [self = shared_from_this()] {
      std::shared_ptr<Flushable> who = std::move(self->bulk.front());
      self->bulk.pop_front();
      if (who == nullptr) who = self->TakeNewestHandshake();
      if (who != nullptr) {
        who->bulk_queued_ = false;
        who->FlushNow();
      }
      self->sends.Finish();
      self->bulk_posted = !self->bulk.empty();
      if (self->bulk_posted) self->PostBulk();
    });
  }

  void StartTicking() {
    if (ticking || wheel.empty()) return;
    ticking = true;
    tick.expires_after(std::chrono::nanoseconds(TimerWheel::kTickNs));
    tick.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
      self->ticking = false;
      if (error) return;
      self->wheel.Advance(NowNs());
      self->StartTicking();
    });
  }

  boost::asio::io_context& context;
  boost::asio::steady_timer tick;
  bool ticking = false;
  TimerWheel wheel;
  const std::shared_ptr<Readiness> readiness;
  bool flush_posted = false;
  std::vector<std::shared_ptr<Flushable>> to_flush;
  std::vector<std::shared_ptr<Flushable>> flushing;
  std::deque<std::shared_ptr<Flushable>> bulk;  // One entry is null while there are handshakes, and is their turn.
  std::deque<std::weak_ptr<Flushable>> handshakes;
  bool bulk_posted = false;
  SendBatch sends;
  std::vector<char> read_buffer;
  std::string write_buffer;
};

Reactor::Reactor(boost::asio::io_context& context, SystemCalls calls)
    : state_(std::make_shared<State>(context, calls == SystemCalls::kShared)) {}
Reactor::~Reactor() {
  state_->tick.cancel();
  state_->readiness->Close();
}

boost::asio::io_context& Reactor::context() {
  return state_->context;
}

const std::shared_ptr<Readiness>& Reactor::readiness() {
  return state_->readiness;
}

void Reactor::QueueFlush(std::shared_ptr<Flushable> who) {
  if (who->flush_queued_) return;
  who->flush_queued_ = true;
  state_->to_flush.push_back(std::move(who));
  if (state_->flush_posted) return;
  state_->flush_posted = true;
  boost::asio::post(state_->context, [state = state_] { state->RunFlushes(); });
}

void Reactor::QueueBulk(std::shared_ptr<Flushable> who) {
  if (who->bulk_queued_) return;
  who->bulk_queued_ = true;
  state_->bulk.push_back(std::move(who));
  if (!std::exchange(state_->bulk_posted, true)) state_->PostBulk();
}

void Reactor::QueueHandshake(std::shared_ptr<Flushable> who) {
  if (std::exchange(who->bulk_queued_, true)) return;
  if (state_->handshakes.empty()) state_->bulk.emplace_back();
  state_->handshakes.emplace_back(std::move(who));
  if (!std::exchange(state_->bulk_posted, true)) state_->PostBulk();
}

void Reactor::Send(std::shared_ptr<Flushable> who, Stream& stream, std::string_view bytes) {
  state_->sends.Add(std::move(who), stream, bytes);
}

void Reactor::Arm(Timer& timer, std::uint64_t due_ns) {
  state_->wheel.Arm(timer, due_ns, NowNs());
  state_->StartTicking();
}

void Reactor::HoldReading(bool held) {
  state_->readiness->HoldReaders(held);
}

std::span<char> Reactor::read_buffer() {
  return state_->read_buffer;
}
std::string& Reactor::write_buffer() {
  return state_->write_buffer;
}

std::uint64_t Reactor::NowNs() {
  return Read(CLOCK_MONOTONIC);
}
std::uint64_t Reactor::CoarseNowNs() {
  return Read(CLOCK_MONOTONIC_COARSE);
}

}  // namespace quorate::net
