// ThreadBridge is the pair of mailboxes between one worker thread and one group. "Main" stands for the group's
// executor, which is the main thread unless the group is an offloaded space.
//
// Call PostToMain on the worker thread, and PostToWorker on the group's executor.
#pragma once

#include <cstdint>
#include <utility>

#include "worker/mailbox.h"
#include "worker/main_thread_hub.h"
#include "worker/send_window.h"

namespace quorate::worker {

class ThreadBridge {
 public:
  // If `window` is null, the worker never pauses reading.
  ThreadBridge(MainThreadHub& main_thread, env::Executor& worker, SendWindow* window)
      : to_main_(worker, main_thread.executor(), [this] { RequestAck(); }),
        to_worker_(main_thread.executor(), worker, [&main_thread] { main_thread.Publish(); }),
        window_(window) {}

  void PostToMain(Mailbox::Task task, std::span<const std::byte> data = {}) {
    to_main_.Add(std::move(task), data);
    if (window_ != nullptr) batch_bytes_ += window_->OnSend();
  }
  void PostToWorker(Mailbox::Task task) { to_worker_.Add(std::move(task)); }
  Mailbox& to_worker() { return to_worker_; }
  SendWindow* window() const { return window_; }

 private:
  void RequestAck() {
    if (window_ == nullptr) return;
    to_main_.Add([window = window_, bytes = std::exchange(batch_bytes_, 0)] { window->OnAck(bytes); });
  }

  Mailbox to_main_;
  Mailbox to_worker_;
  SendWindow* const window_;
  std::uint64_t batch_bytes_ = 0;
};

}  // namespace quorate::worker
