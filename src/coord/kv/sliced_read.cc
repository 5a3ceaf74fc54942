#include "coord/kv/sliced_read.h"

#include <utility>

#include "coord/errors.h"
#include "coord/state.h"

namespace quorate::coord {

SlicedRead::SlicedRead(State& state, Options options) : state_(state), options_(std::move(options)) {
  reads_->long_read = this;
  MayContinue(0);
}

SlicedRead::~SlicedRead() {
  status_ = Status::Unavailable("the read was cancelled");
  task_.reset();
  reads_->long_read = nullptr;
}

void SlicedRead::Start(Body body, std::function<void(Status)> done) {
  done_ = std::move(done);
  task_.emplace(options_.slice_work, [this, body = std::move(body)] { body(reads_.get()); });
  RunSliceSoon();
}

void SlicedRead::RunSliceSoon() {
  state_.buffer->engine().executor().Post(lifetime_.Guard([this] { RunSlice(); }));
}

void SlicedRead::RunSlice() {
  if (state_.buffer->in_long_entry()) {
    state_.buffer->AfterLongEntry(lifetime_.Guard([this] { RunSlice(); }));
  } else if (task_.value().RunSlice()) {
    std::exchange(done_, nullptr)(Status(status_));
  } else if (!is_loading_) {
    RunSliceSoon();
  }
}

bool SlicedRead::MayContinue(std::uint64_t working_bytes) {
  if (!status_.ok()) return false;

  if (!state_.timeline->keyspace(store::Model::kEtcd).PinRevision(options_.pin_owner, options_.oldest_revision)) {
    status_ = Status::Unavailable("quorate: the revision of this long read was compacted meanwhile: try again");
  } else if (working_bytes > options_.memory->bytes() && !options_.memory->TryResize(working_bytes)) {
    lacked_memory_ = true;
    status_ = errors::AnswerLacksMemory(working_bytes);
  }
  return status_.ok();
}

bool SlicedRead::LoadMissing() {
  if (!MayContinue(0)) return false;

  const auto loaded_records = [this] { return reads_->loaded.size() + reads_->metadata.size(); };
  const std::size_t loaded_before = loaded_records();
  is_loading_ = true;
  state_.timeline->Load(reads_, lifetime_.Guard([this](const Status& status) {
    is_loading_ = false;
    status_ = status;
    RunSlice();
  }));
  SlicedTask::Suspend();

  if (MayContinue(0) && loaded_records() == loaded_before) {
    status_ = Status::DataLoss("the index names records that the disk does not hold");
  }
  return status_.ok();
}

}  // namespace quorate::coord
