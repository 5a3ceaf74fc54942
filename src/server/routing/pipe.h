// Pipe: a stream whose other end is on another node.
//
// Made by Relay, which carries what it says. Thread rule: the home thread.
// Invariant: at most kWindowBytes are written and not yet read at the other end.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "env/executor.h"
#include "net/stream.h"

namespace quorate::server::spaces {

class Pipe final : public net::Stream {
 public:
  enum class Word : std::uint8_t { kData = 1, kTaken = 2, kEnd = 3, kClose = 4 };  // on the wire
  using Say = std::function<void(Word, std::string_view data)>;

  Pipe(env::Executor& executor, std::string peer, Say say)
      : executor_(executor), peer_(std::move(peer)), say_(std::move(say)) {}
  ~Pipe() override { Close(); }

  void Hear(Word word, std::string_view data);  // after kClose it says nothing more
  bool broken() const { return !say_; }

  net::IoResult Read(std::span<char> into) override;
  net::IoResult Write(std::string_view from) override;
  void WaitReadable(std::shared_ptr<net::StreamEvents> events) override;
  void WaitWritable(std::shared_ptr<net::StreamEvents> events) override;
  void Close() override;
  bool EndWrites() override;
  std::string peer() const override { return peer_; }

 private:
  static constexpr std::size_t kTakenBytes = 32 << 10;  // that one kTaken stands for
  static constexpr std::size_t kWindowBytes = 4 * kTakenBytes;

  void Wake();
  void Tell(std::shared_ptr<net::StreamEvents> who, void (net::StreamEvents::*what)());

  env::Executor& executor_;
  const std::string peer_;
  Say say_;
  std::string input_;
  bool input_ended_ = false;
  std::size_t in_flight_bytes_ = 0, taken_ = 0;
  std::shared_ptr<net::StreamEvents> reader_, writer_;
  std::shared_ptr<const bool> open_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server::spaces
