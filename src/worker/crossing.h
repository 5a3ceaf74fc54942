// Crossing: the two mailboxes between one reactor and one group's home.
//
// Owned by EdgeBackend. Thread rule: ToHome from the edge's thread, the rest from the group's executor.
#pragma once

#include <cstdint>
#include <utility>

#include "worker/home.h"
#include "worker/mailbox.h"
#include "worker/window.h"

namespace quorate::edge {

class Crossing {
 public:
  // `window`: null for a reactor that never stops reading.
  Crossing(Home& home, env::Executor& edge, Window* window)
      : to_home_(edge, home.executor(), [this] { AskForReceipt(); }),
        to_edge_(home.executor(), edge, [&home] { home.Publish(); }),
        window_(window) {}

  void ToHome(Mailbox::Task task, std::span<const std::byte> data = {}) {
    to_home_.Add(std::move(task), data);
    if (window_ != nullptr) gathered_bytes_ += window_->Send();
  }
  void ToEdge(Mailbox::Task task) { to_edge_.Add(std::move(task)); }
  Mailbox& to_edge() { return to_edge_; }
  Window* window() const { return window_; }

 private:
  void AskForReceipt() {
    if (window_ == nullptr) return;
    to_home_.Add([window = window_, bytes = std::exchange(gathered_bytes_, 0)] { window->Taken(bytes); });
  }

  Mailbox to_home_;
  Mailbox to_edge_;
  Window* const window_;
  std::uint64_t gathered_bytes_ = 0;
};

}  // namespace quorate::edge
