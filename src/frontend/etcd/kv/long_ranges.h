// LongRanges: answers to KV.Range that take longer than one turn of the reactor's loop should: read and encoded part by
// part, so that everybody else waits for a part at most.
//
// A response of up to kBufferedBytesMax is built in memory. Of a larger one, the first pass computes only the size,
// which gRPC sends first. Beyond kBufferedBytesMax, it takes the sizes from the index and reads no values. The second
// pass reads each part when the client is ready for it. Both passes read one pinned revision. If the second pass fails,
// the call is reset, so a client never receives a short message.
//
// Owned by KvService. Thread rule: the reactor's thread.
// Invariants: at most kAtOnce first passes run in all reactors together, but each may always run one; the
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
  static constexpr std::size_t kBufferedBytesMax = 4 << 20;
  // A range that cannot be split is long if it exceeds this.
  static constexpr coord::PageLimits kShortWhole = {.keys = 4'000, .bytes = UINT64_MAX};

  LongRanges(const Wiring& wiring, StepQueue& steps) : wiring_(wiring), steps_(steps) {}

  // REQUIRES RangeReader::Takes(request); its read barrier is passed.
  void Answer(const Reply& reply, const coord::RangeRequest& request);
  // For a sorted range, which cannot be split. The replica reads it whole, in slices.
  void AnswerWhole(const Reply& reply, const coord::RangeRequest& request, bool serializable);

 private:
  struct Task;
  using TaskPtr = std::shared_ptr<Task>;

  void Begin(const TaskPtr& task);
  void ReadWhole(const TaskPtr& task);
  void ReadPart(const TaskPtr& task);
  void OnPart(const TaskPtr& task, const Result<RangeReader::Part>& part);
  Status AddPart(const std::vector<store::KeyValue>& kvs, Task* task) const;
  void Respond(const TaskPtr& task);
  void StreamWhenWritable(const TaskPtr& task);
  void StreamPart(const TaskPtr& task, const Result<RangeReader::Part>& part);
  void End();  // of one that was begun

  const Wiring& wiring_;
  StepQueue& steps_;
  std::deque<TaskPtr> waiting_;
  std::size_t begun_ = 0;
};

}  // namespace quorate::frontend::etcd
