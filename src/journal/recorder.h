// Recorder turns what one replica applies into lines, and queues them for the Journal.
//
// The observer's methods run on the space's strand, and Take on the journal's thread. The mutex is never held during
// I/O. If the queues of the node are full, lines are dropped.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "coord/changes/change_list.h"
#include "env/clock.h"
#include "journal/line.h"

namespace quorate::journal {

struct QueuedLine {
  Line::Type type;
  LogIndex previous, index;
  std::int64_t last_ms;
  std::string text;
};

// Shared by all recorders of a node.
struct QueueBudget {
  std::atomic<std::int64_t> free_bytes = 0;
  std::atomic<std::uint64_t> dropped_lines = 0;
};

class Recorder final : public coord::ChangeObserver {
 public:
  struct Batch {
    std::vector<QueuedLine> lines;
    Line position;  // Covers the entries that were applied after the last line.
  };

  Recorder(GroupId group, const std::string& space, coord::ChangeScope scope, const env::Clock& clock,
           std::shared_ptr<QueueBudget> budget)
      : scope_(std::move(scope)),
        clock_(clock),
        budget_(std::move(budget)),
        position_{.space = space, .group = group} {}

  coord::ChangeScope scope() const override { return scope_; }
  void OnStateLoaded(LogIndex applied, Revision revision) override;
  void OnApplied(LogIndex index, std::int64_t wall_ns, Revision revision, const coord::ChangeList& changes) override;

  // Empties the queue. It first adds the position as a line, if that is due or if `is_final` is set.
  Batch Take(std::uint64_t now_ns, bool is_final);

 private:
  void QueuePosition();
  void Queue(const Line& line, std::span<const coord::AppliedChange> changes);

  const coord::ChangeScope scope_;
  const env::Clock& clock_;
  const std::shared_ptr<QueueBudget> budget_;
  std::mutex mutex_;
  Line position_;
  Line change_{.type = Line::Type::kChange, .space = position_.space, .group = position_.group};
  std::vector<QueuedLine> queue_;
  std::int64_t marked_second_ = -1;
  Revision queued_revision_ = 0;          // That of the last line.
  std::uint64_t unwritten_since_ns_ = 0;  // When Take first saw the position ahead of the last line.
};

}  // namespace quorate::journal
