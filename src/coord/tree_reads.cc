#include "coord/tree_reads.h"

#include <utility>

#include "coord/state.h"

namespace quorate::coord {

TreeReads::~TreeReads() {
  FailAll(Status::Unavailable("the server is stopping"));
}

void TreeReads::Rebase(State& state) {
  FailAll(Status::Unavailable("the state was replaced by a snapshot meanwhile"));
  state_ = &state;
}

void TreeReads::Run(std::function<void()> body, Done done) {
  reads_.push_back({std::move(body), std::move(done)});
  if (!is_scheduled_) RunSlice();
}

bool TreeReads::HoldsApply(const std::function<void()>& ready) {
  if (!first_task_) return false;

  resume_apply_ = ready;
  return true;
}

void TreeReads::RunSlice() {
  is_scheduled_ = false;
  if (reads_.empty()) return;
  if (state_->buffer->in_long_entry()) {
    is_scheduled_ = true;
    state_->buffer->AfterLongEntry(lifetime_.Guard([this] { RunSlice(); }));
    return;
  }

  if (!first_task_) first_task_.emplace(slice_work_, std::move(reads_.front().body));
  if (!first_task_->RunSlice()) {
    RunSliceSoon();
    return;
  }

  first_task_.reset();
  const Done done = std::move(reads_.front().done);
  reads_.pop_front();

  // Apply is woken first, so that its turn comes before that of the next read.
  const bool has_held_apply = resume_apply_ != nullptr;
  if (has_held_apply) std::exchange(resume_apply_, nullptr)();
  if (has_held_apply || !reads_.empty()) RunSliceSoon();
  done(Status::Ok());
}

void TreeReads::RunSliceSoon() {
  is_scheduled_ = true;
  state_->buffer->engine().executor().Post(lifetime_.Guard([this] { RunSlice(); }));
}

// ApplyQueue stops waiting when a snapshot is installed, so this does not wake it.
void TreeReads::FailAll(const Status& status) {
  first_task_.reset();
  resume_apply_ = nullptr;
  for (Read& read : std::exchange(reads_, {})) {
    state_->buffer->engine().executor().Post([done = std::move(read.done), status] { done(status); });
  }
}

}  // namespace quorate::coord
