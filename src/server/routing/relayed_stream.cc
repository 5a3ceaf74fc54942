#include "server/routing/relayed_stream.h"

#include <algorithm>

namespace quorate::server {

void RelayedStream::OnMessage(MessageType type, std::string_view data) {
  if (type == MessageType::kEnd || type == MessageType::kClose || input_.size() + data.size() > kWindowBytes)
    input_ended_ = true;
  if (type == MessageType::kData && !input_ended_) input_.append(data);
  if (type == MessageType::kAck) in_flight_bytes_ -= std::min(in_flight_bytes_, kAckBytes);
  if (type == MessageType::kClose) send_ = nullptr;
  NotifyWaiters();
}

net::IoResult RelayedStream::Read(std::span<char> into) {
  if (input_.empty()) return {input_ended_ ? net::IoResult::State::kClosed : net::IoResult::State::kWouldBlock};
  const std::size_t bytes = input_.copy(into.data(), into.size());
  input_.erase(0, bytes);
  if (input_.empty()) input_.shrink_to_fit();
  for (unacked_read_bytes_ += bytes; unacked_read_bytes_ >= kAckBytes && !broken(); unacked_read_bytes_ -= kAckBytes)
    send_(MessageType::kAck, {});
  return {.bytes = bytes};
}

net::IoResult RelayedStream::Write(std::string_view from) {
  if (broken()) return {net::IoResult::State::kClosed};
  const std::string_view part = from.substr(0, kWindowBytes - in_flight_bytes_);
  if (!part.empty()) send_(MessageType::kData, part);
  in_flight_bytes_ += part.size();
  return {part.size() < from.size() ? net::IoResult::State::kWouldBlock : net::IoResult::State::kOk, part.size()};
}

void RelayedStream::WaitReadable(std::shared_ptr<net::StreamEvents> events) {
  reader_ = std::move(events);
  NotifyWaiters();
}

void RelayedStream::WaitWritable(std::shared_ptr<net::StreamEvents> events) {
  writer_ = std::move(events);
  NotifyWaiters();
}

bool RelayedStream::EndWrites() {
  if (!broken()) send_(MessageType::kEnd, {});
  return true;
}

void RelayedStream::Close() {
  lifetime_.End();
  if (!broken()) send_(MessageType::kClose, {});
  OnMessage(MessageType::kClose, {});  // A waiter may own this stream, so waiters are released by a posted task.
}

void RelayedStream::NotifyWaiters() {
  if (!input_.empty() || input_ended_) PostEvent(std::move(reader_), &net::StreamEvents::OnReadable);
  if (in_flight_bytes_ < kWindowBytes || broken()) PostEvent(std::move(writer_), &net::StreamEvents::OnWritable);
}

void RelayedStream::PostEvent(std::shared_ptr<net::StreamEvents> waiter, void (net::StreamEvents::*event)()) {
  if (waiter == nullptr) return;
  executor_.Post(lifetime_.Guard([waiter = std::move(waiter), event] { (*waiter.*event)(); }));
}

}  // namespace quorate::server
