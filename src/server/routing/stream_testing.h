// ScriptedStream is an in-memory net::Stream for tests. The test controls the stream through a State, which must
// outlive the stream. Not thread-safe.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "net/stream.h"

namespace quorate::server {

class ScriptedStream final : public net::Stream {
 public:
  struct State {
    // Notifies each waiter whose condition holds.
    void Notify() {
      if (reader != nullptr && (!input.empty() || input_ended)) std::exchange(reader, nullptr)->OnReadable();
      if (writer != nullptr && output.size() < output_capacity) std::exchange(writer, nullptr)->OnWritable();
    }

    std::string input, output, failure;
    std::size_t output_capacity = 1 << 20;
    bool input_ended = false, closed = false;
    bool can_end_writes = false, has_undelivered_bytes = false;
    std::shared_ptr<net::StreamEvents> reader, writer;
  };

  explicit ScriptedStream(State& state) : state_(state) {}

  net::IoResult Read(std::span<char> into) override {
    if (state_.input.empty()) {
      return {state_.input_ended ? net::IoResult::State::kClosed : net::IoResult::State::kWouldBlock};
    }
    const std::size_t bytes = state_.input.copy(into.data(), into.size());
    state_.input.erase(0, bytes);
    return {.bytes = bytes};
  }
  net::IoResult Write(std::string_view from) override {
    const std::string_view part = from.substr(0, state_.output_capacity - state_.output.size());
    state_.output.append(part);
    return {part.size() < from.size() ? net::IoResult::State::kWouldBlock : net::IoResult::State::kOk, part.size()};
  }
  void WaitReadable(std::shared_ptr<net::StreamEvents> events) override { state_.reader = std::move(events); }
  void WaitWritable(std::shared_ptr<net::StreamEvents> events) override { state_.writer = std::move(events); }
  void Close() override {
    state_.closed = true;
    state_.reader = state_.writer = nullptr;
  }
  bool EndWrites() override { return state_.can_end_writes; }
  bool HasUndeliveredBytes() const override { return state_.has_undelivered_bytes; }
  std::string peer() const override { return "127.0.0.1:4711"; }
  std::string failure() const override { return state_.failure; }

 private:
  State& state_;
};

}  // namespace quorate::server
