#include "net/readiness.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <functional>
#include <memory>

namespace quorate::net {
namespace {

struct FakeSocket final : Readiness::Socket {
  void BecomeReady(bool readable, bool, bool hung_up) override {
    to_read = to_read || readable;
    ended = ended || hung_up;
  }
  void TellReader() override {
    if (to_read && on_read) on_read();
  }
  void TellWriter() override {}

  bool to_read = false;
  bool ended = false;
  std::function<void()> on_read;
};

class ReadinessTest : public testing::Test {
 protected:
  ReadinessTest() {
    for (auto& pair : pairs_) EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
  }
  ~ReadinessTest() override {
    readiness_->Close();
    for (auto& pair : pairs_) {
      for (const int fd : pair) ::close(fd);
    }
  }
  void Say(int which) { EXPECT_EQ(::send(pairs_[which][1], "x", 1, 0), 1); }

  boost::asio::io_context context_;
  std::shared_ptr<Readiness> readiness_ = std::make_shared<Readiness>(context_, true);
  int pairs_[2][2];
};

TEST_F(ReadinessTest, OneThatIsRemovedInsideAnothersEventHearsNothing) {
  FakeSocket sockets[2];
  Readiness::Token tokens[2];
  int told = 0;
  for (int i = 0; i < 2; ++i) {
    tokens[i] = readiness_->Add(pairs_[i][0], &sockets[i]);
    sockets[i].on_read = [&, i] {
      ++told;
      readiness_->Remove(tokens[1 - i], pairs_[1 - i][0]);
      readiness_->Remove(tokens[i], pairs_[i][0]);
    };
  }
  Say(0);
  Say(1);
  context_.run();  // returns once nobody is watched any more
  EXPECT_EQ(told, 1);
}

TEST_F(ReadinessTest, AReaderThatIsHeldIsToldAfterwards) {
  FakeSocket socket;
  int told = 0;
  socket.on_read = [&told] { ++told; };
  readiness_->Add(pairs_[0][0], &socket);
  readiness_->HoldReaders(true);
  Say(0);
  while (!socket.to_read) context_.run_one();
  EXPECT_EQ(told, 0);
  readiness_->HoldReaders(false);
  context_.poll();
  EXPECT_EQ(told, 1);
}

TEST_F(ReadinessTest, AFormerSocketsTokenIsNotItsSuccessors) {
  FakeSocket former;
  const Readiness::Token old = readiness_->Add(pairs_[0][0], &former);
  readiness_->Remove(old, pairs_[0][0]);
  FakeSocket socket;
  const Readiness::Token token = readiness_->Add(pairs_[0][0], &socket);
  readiness_->Remove(old, pairs_[0][0]);  // does nothing
  socket.on_read = [&] { readiness_->Remove(token, pairs_[0][0]); };
  Say(0);
  context_.run();
  EXPECT_TRUE(socket.to_read);
  EXPECT_FALSE(former.to_read);
}

// A socket that always has more would otherwise be told once more with each edge, and take everybody's turns.
TEST_F(ReadinessTest, WhoAsksToBeToldAgainSeveralTimesIsToldOnce) {
  FakeSocket socket;
  const Readiness::Token token = readiness_->Add(pairs_[0][0], &socket);
  int told = 0;
  socket.to_read = true;
  socket.on_read = [&] {
    if (++told == 3) return readiness_->Remove(token, pairs_[0][0]);
    readiness_->Again(token);
    readiness_->Again(token);
  };
  readiness_->Again(token);
  readiness_->Again(token);
  context_.poll_one();
  EXPECT_EQ(told, 1);
  context_.run();
  EXPECT_EQ(told, 3);
}

TEST_F(ReadinessTest, WhatCannotBeWatchedIsShutDownAndTheServerLivesOn) {
  FakeSocket first;
  FakeSocket second;
  const Readiness::Token watched = readiness_->Add(pairs_[0][0], &first);
  const Readiness::Token refused = readiness_->Add(pairs_[0][0], &second);  // EEXIST
  EXPECT_TRUE(second.ended && second.to_read);
  EXPECT_FALSE(first.ended);
  char byte = 0;
  EXPECT_EQ(::recv(pairs_[0][1], &byte, 1, 0), 0);  // the other side has its end
  bool told = false;
  second.on_read = [&] {
    told = true;
    readiness_->Remove(refused, pairs_[0][0]);
    readiness_->Remove(watched, pairs_[0][0]);
  };
  readiness_->Again(refused);
  context_.run();
  EXPECT_TRUE(told);
}

}  // namespace
}  // namespace quorate::net
