#include "server/routing/pipe.h"

#include <algorithm>

namespace quorate::server::spaces {

void Pipe::OnMessage(Word word, std::string_view data) {
  if (word == Word::kEnd || word == Word::kClose || input_.size() + data.size() > kWindowBytes) input_ended_ = true;
  if (word == Word::kData && !input_ended_) input_.append(data);
  if (word == Word::kAck) in_flight_bytes_ -= std::min(in_flight_bytes_, kAckBytes);
  if (word == Word::kClose) send_ = nullptr;
  Wake();
}

net::IoResult Pipe::Read(std::span<char> into) {
  if (input_.empty()) return {input_ended_ ? net::IoResult::State::kClosed : net::IoResult::State::kWouldBlock};
  const std::size_t bytes = input_.copy(into.data(), into.size());
  input_.erase(0, bytes);
  if (input_.empty()) input_.shrink_to_fit();
  for (unacked_read_bytes_ += bytes; unacked_read_bytes_ >= kAckBytes && !broken(); unacked_read_bytes_ -= kAckBytes) send_(Word::kAck, {});
  return {.bytes = bytes};
}

net::IoResult Pipe::Write(std::string_view from) {
  if (broken()) return {net::IoResult::State::kClosed};
  const std::string_view part = from.substr(0, kWindowBytes - in_flight_bytes_);
  if (!part.empty()) send_(Word::kData, part);
  in_flight_bytes_ += part.size();
  return {part.size() < from.size() ? net::IoResult::State::kWouldBlock : net::IoResult::State::kOk, part.size()};
}

void Pipe::WaitReadable(std::shared_ptr<net::StreamEvents> events) {
  reader_ = std::move(events);
  Wake();
}

void Pipe::WaitWritable(std::shared_ptr<net::StreamEvents> events) {
  writer_ = std::move(events);
  Wake();
}

bool Pipe::EndWrites() {
  if (!broken()) send_(Word::kEnd, {});
  return true;
}

void Pipe::Close() {
  open_.reset();
  if (!broken()) send_(Word::kClose, {});
  OnMessage(Word::kClose, {});  // who waits may own this, and is let go from the loop
}

void Pipe::Wake() {
  if (!input_.empty() || input_ended_) PostEvent(std::move(reader_), &net::StreamEvents::OnReadable);
  if (in_flight_bytes_ < kWindowBytes || broken()) PostEvent(std::move(writer_), &net::StreamEvents::OnWritable);
}

void Pipe::PostEvent(std::shared_ptr<net::StreamEvents> who, void (net::StreamEvents::*what)()) {
  if (who == nullptr) return;
  executor_.Post([who = std::move(who), what, open = std::weak_ptr(open_)] {
    if (!open.expired()) (*who.*what)();
  });
}

}  // namespace quorate::server::spaces
