// For the frontend's tests: an HTTP request without a connection. Thread rule: the test's thread.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "net/http/http_server.h"

namespace quorate::frontend::etcd {

class FakeExchange final : public net::HttpExchange {
 public:
  void Respond(net::HttpResponse whole) override {
    EXPECT_FALSE(response.has_value());
    response = std::move(whole);
    ended = true;
  }
  void Begin(const net::HttpResponse& head) override {
    EXPECT_FALSE(response.has_value());
    response = head;
  }
  void Write(std::string piece) override {
    EXPECT_TRUE(response.has_value() && !ended);
    queued += count_queued ? piece.size() : 0;
    response->body += piece;
  }
  void End() override { EXPECT_FALSE(std::exchange(ended, true)); }
  std::size_t queued_bytes() const override { return queued; }
  bool HasRoom(net::AnswerSize) const override { return room; }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override {
    room ? start() : void(waiting = std::move(start));
  }
  void Reserve(std::size_t) override {}
  std::string peer() const override { return "test"; }

  std::optional<net::HttpResponse> response;
  bool ended = false;
  bool room = true;
  bool count_queued = false;  // else as if the client took all at once
  std::size_t queued = 0;
  std::function<void()> waiting;
};

}  // namespace quorate::frontend::etcd
