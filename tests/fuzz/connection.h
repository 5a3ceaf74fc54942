// A server connection without a socket: a session of net/ fed from a string, on a loop that is run by hand.
//
// The peer is a poor reader: each write takes a few bytes of what is offered, so answers wait and limits are met.
#pragma once

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "fuzz/target.h"
#include "net/reactor.h"
#include "net/server/listener.h"
#include "net/stream.h"

namespace quorate::fuzz {

// What both ends of a MemoryStream know; it outlives the session that owns the stream.
struct Wire {
  std::string_view input;  // not yet read
  std::size_t read_bytes = 1;
  std::size_t write_bytes = 1;
  bool closed = false;
  std::shared_ptr<net::StreamEvents> reader;
  std::shared_ptr<net::StreamEvents> writer;
};

class MemoryStream final : public net::Stream {
 public:
  explicit MemoryStream(Wire& wire) : wire_(wire) {}
  net::IoResult Read(std::span<char> into) override {
    if (wire_.input.empty()) return {net::IoResult::State::kClosed, 0};
    const std::size_t bytes = std::min({wire_.read_bytes, into.size(), wire_.input.size()});
    std::copy_n(wire_.input.data(), bytes, into.data());
    wire_.input.remove_prefix(bytes);
    return {net::IoResult::State::kOk, bytes};
  }
  net::IoResult Write(std::string_view from) override {
    return {net::IoResult::State::kOk, std::min(from.size(), wire_.write_bytes)};
  }
  void WaitReadable(std::shared_ptr<net::StreamEvents> events) override {
    CHECK(wire_.reader == nullptr) << "two waits for reading";
    wire_.reader = std::move(events);
  }
  void WaitWritable(std::shared_ptr<net::StreamEvents> events) override {
    CHECK(wire_.writer == nullptr) << "two waits for writing";
    wire_.writer = std::move(events);
  }
  void Close() override {
    wire_.closed = true;
    wire_.reader = wire_.writer = nullptr;
  }
  std::string peer() const override { return "fuzz"; }

 private:
  Wire& wire_;
};

// The listener's part for one connection.
class Connection {
 public:
  // `turn`: what else the loop runs.
  Connection(
      net::GrpcService* grpc, net::HttpService* http, std::function<void()> turn = [] {})
      : turn_(std::move(turn)),
        context_{reactor(),
                 limits_,
                 metrics_,
                 grpc,
                 http,
                 [this](std::shared_ptr<net::Flushable> hungry) { starved_.insert(std::move(hungry)); },
                 [this] {
                   for (const auto& one : std::exchange(starved_, {})) reactor().QueueFlush(one);
                 },
                 [this](net::ServerConnection*) { ++forgotten_; },
                 [](const std::string&, const std::string&) {},
                 [](net::ServerConnection*, std::shared_ptr<net::ServerConnection>) {}} {
    limits_.max_streams_per_connection = 16;
    limits_.max_message_bytes = 1000;
    limits_.max_header_list_bytes = 1000;
    limits_.max_unfinished_message_bytes = 2000;
    limits_.total_unfinished_message_bytes = 2000;
    limits_.connection_output_bytes = 1000;
    limits_.total_output_bytes = 3000;
    limits_.http1_header_bytes = 1000;
    limits_.http1_body_bytes = 1000;
  }

  // Feeds `input` to a session, takes what it says, and sees that nothing of it is left when it has gone.
  template <class Session>
  void Serve(std::string_view input, std::size_t read_bytes, std::size_t write_bytes) {
    Wire wire{input, read_bytes, write_bytes, false, {}, {}};
    auto session = std::make_shared<Session>(context_, std::make_unique<MemoryStream>(wire));
    session->Start({});
    Poll();
    // As long as somebody waits. A client that takes nothing more is cut off after so many pieces.
    for (int left = 20'000; left > 0 && !wire.closed && (wire.reader != nullptr || wire.writer != nullptr); --left) {
      if (wire.writer != nullptr) std::exchange(wire.writer, nullptr)->OnWritable();
      if (wire.reader != nullptr) std::exchange(wire.reader, nullptr)->OnReadable();
      Poll();
    }
    session->Abort();
    const std::weak_ptr<Session> gone = session;
    session = nullptr;
    starved_.clear();
    Poll();
    CHECK(gone.expired()) << "somebody keeps a closed connection";
    CHECK(forgotten_ == 1) << forgotten_;
    CHECK(metrics_.calls_open == 0) << metrics_.calls_open;
    CHECK(metrics_.output_bytes == 0) << metrics_.output_bytes;
  }

 private:
  static boost::asio::io_context& loop() {
    static boost::asio::io_context context(1);
    return context;
  }
  static net::Reactor& reactor() {
    static net::Reactor only(loop());
    return only;
  }
  void Poll() {
    turn_();
    loop().restart();
    loop().poll();
  }

  const std::function<void()> turn_;
  net::ServerLimits limits_;
  net::ServerMetrics metrics_;
  std::set<std::shared_ptr<net::Flushable>> starved_;
  int forgotten_ = 0;
  net::ServerContext context_;
};

}  // namespace quorate::fuzz
