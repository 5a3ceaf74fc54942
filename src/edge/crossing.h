// Crossing: the two mailboxes between one edge and home, and the bound on what the edge sends.
//
// Owned by EdgeBackend. Thread rule: ToHome from the edge's thread, the rest from home's.
// Invariant: while more than kUnderWayBytesMax have not been taken by home, the edge reads no socket. What home has
// taken counts no more, however long its answer takes.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "edge/home.h"
#include "edge/mailbox.h"

namespace quorate::edge {

// An edge's sockets. Requests of every kind are weighed by the bytes that they came in.
struct Intake {
  std::function<std::uint64_t()> bytes_read = [] { return std::uint64_t{0}; };  // since the start
  std::function<void(bool)> hold = [](bool) {};
};

class Crossing {
 public:
  static constexpr std::uint64_t kUnderWayBytesMax = 8 << 20;
  static constexpr std::uint64_t kTaskBytes = 1024;  // what a request holds besides its own

  Crossing(Home& home, env::Executor& edge, Intake intake)
      : to_home_(edge, home.executor(), [] {}),
        to_edge_(home.executor(), edge, [&home] { home.Publish(); }),
        intake_(std::move(intake)) {}

  void ToHome(Mailbox::Task task, std::span<const std::byte> data = {}) {
    to_home_.Add(std::move(task), data);
    const std::uint64_t sent = ++tasks_ * kTaskBytes + intake_.bytes_read();
    if (sent - sent_ < kReceiptBytes) return;
    sent_ = sent;
    to_home_.Add([this, sent] { ToEdge([this, sent] { Weigh(sent); }); });
    Weigh(taken_);
  }
  void ToEdge(Mailbox::Task task) { to_edge_.Add(std::move(task)); }
  Mailbox& to_edge() { return to_edge_; }

 private:
  static constexpr std::uint64_t kReceiptBytes = kUnderWayBytesMax / 8;  // home confirms once for so many

  void Weigh(std::uint64_t taken) {
    taken_ = taken;
    intake_.hold(sent_ - taken_ > kUnderWayBytesMax);
  }

  Mailbox to_home_;
  Mailbox to_edge_;
  const Intake intake_;
  std::uint64_t tasks_ = 0;
  std::uint64_t sent_ = 0;  // as of the last receipt that was asked for
  std::uint64_t taken_ = 0;
};

}  // namespace quorate::edge
