// RelayedStream is a net::Stream whose other end is on another node. ConnectionRelay carries its messages.
//
// The stream has flow control: at most kWindowBytes are written but not yet read at the other end. Runs on the main
// thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/lifetime_guard.h"
#include "env/executor.h"
#include "net/stream.h"

namespace quorate::server {

class RelayedStream final : public net::Stream {
 public:
  enum class MessageType : std::uint8_t { kData = 1, kAck = 2, kEnd = 3, kClose = 4 };  // Wire format.
  using SendFn = std::function<void(MessageType, std::string_view data)>;

  RelayedStream(env::Executor& executor, std::string peer, SendFn send)
      : executor_(executor), peer_(std::move(peer)), send_(std::move(send)) {}
  ~RelayedStream() override { Close(); }

  // Handles a message from the other end. After kClose, the stream sends no further message.
  void OnMessage(MessageType type, std::string_view data);
  void set_certificate_name(std::string name) { certificate_name_ = std::move(name); }
  bool broken() const { return !send_; }

  net::IoResult Read(std::span<char> into) override;
  net::IoResult Write(std::string_view from) override;
  void WaitReadable(std::shared_ptr<net::StreamEvents> events) override;
  void WaitWritable(std::shared_ptr<net::StreamEvents> events) override;
  void Close() override;
  bool EndWrites() override;
  std::string peer() const override { return peer_; }
  bool is_relayed() const override { return true; }
  std::string certificate_name() const override { return certificate_name_; }

 private:
  static constexpr std::size_t kAckBytes = 32 << 10;  // Each kAck acknowledges this many bytes.
  static constexpr std::size_t kWindowBytes = 4 * kAckBytes;

  void NotifyWaiters();
  void PostEvent(std::shared_ptr<net::StreamEvents> waiter, void (net::StreamEvents::*event)());

  env::Executor& executor_;
  const std::string peer_;
  std::string certificate_name_;
  SendFn send_;
  std::string input_;
  bool input_ended_ = false;
  std::size_t in_flight_bytes_ = 0, unacked_read_bytes_ = 0;
  std::shared_ptr<net::StreamEvents> reader_, writer_;
  LifetimeGuard lifetime_;  // Ended by Close.
};

}  // namespace quorate::server
