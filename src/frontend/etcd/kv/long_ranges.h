// LongRanges: answers to KV.Range that take longer than one turn of the reactor's loop should: read and encoded part by
// part, so that everybody else waits for a part at most.
//
// Owned by KvService. Thread rule: the reactor's thread.
// Invariants: at most kAtOnce answers are being made by all reactors together, but each may always make one; the
// others hold nothing until it is their turn. A client that goes away ends its reading with the part in hand.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

#include "frontend/etcd/calls/step_queue.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"
#include "frontend/etcd/kv/range_reader.h"

namespace quorate::frontend::etcd {

class LongRanges {
 public:
  static constexpr std::size_t kAtOnce = 4;  // more than one, since one may have to wait for the disk
  // A range that cannot be split is long if it exceeds this.
  static constexpr coord::PageLimits kShortWhole = {.keys = 4'000, .bytes = UINT64_MAX};

  LongRanges(const Wiring& wiring, StepQueue& steps) : wiring_(wiring), steps_(steps) {}

  // REQUIRES RangeReader::Takes(request); its read barrier is passed.
  void Answer(const Reply& reply, const coord::RangeRequest& request);
  // For a sorted or filtered range, which cannot be split. It is read in one step, in a turn of its own.
  void AnswerWhole(const Reply& reply, const coord::RangeRequest& request, bool serializable);

 private:
  struct Task;
  using TaskPtr = std::shared_ptr<Task>;

  void Begin(const TaskPtr& task);
  void ReadWhole(const TaskPtr& task);
  void ReadPart(const TaskPtr& task);
  void OnPart(const TaskPtr& task, const Result<RangeReader::Part>& part);
  void End();  // of one that was begun

  const Wiring& wiring_;
  StepQueue& steps_;
  std::deque<TaskPtr> waiting_;
  std::size_t begun_ = 0;
};

}  // namespace quorate::frontend::etcd
