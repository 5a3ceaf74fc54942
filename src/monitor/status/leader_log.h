// LeaderLog produces the log messages about leader changes, and about conditions that keep this member from serving: a
// missing leader, a pending snapshot, or a backlog of unapplied entries.
//
// A problem is logged once it has lasted five seconds, and again at growing intervals of up to ten minutes. When a
// logged problem ends, a final message gives its duration.
//
// The caller supplies the time and writes the messages. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "consensus/core.h"

namespace quorate::server {

class LeaderLog {
 public:
  struct Hooks {
    std::function<std::string(ReplicaId)> name_of;
    struct SilentVoter {
      std::string name;
      std::string reason;  // Empty if unknown.
    };
    std::function<std::vector<SilentVoter>()> silent_voters;  // Voters that are disconnected or send nothing.
  };
  struct View {
    ReplicaId leader;                 // Zero unless a leader is known and established.
    consensus::Ballot ballot;         // The leader's ballot.
    bool learner = false;             // This member has no vote.
    bool awaiting_snapshot = false;   // Reads wait until the snapshot is installed.
    std::uint64_t apply_backlog = 0;  // Committed entries not yet applied. Zero if there are only a few.
  };
  struct Line {
    bool is_warning = false;
    std::string text;
  };

  LeaderLog(ReplicaId self, Hooks hooks) : self_(self), hooks_(std::move(hooks)) {}

  // Returns the messages that are due, usually none.
  std::vector<Line> Update(std::uint64_t now_ns, const View& view);
  // Returns a short status line that says what the member is doing or waiting for.
  std::string Summary(const View& view) const;

 private:
  // Tracks how long one problem has lasted, and decides when to log it.
  class ProblemTimer {
   public:
    enum class Event { kNone, kOngoing, kResolved };
    Event Update(std::uint64_t now_ns, bool active);
    std::string duration() const;  // As of the last Update(), such as "12 s".

   private:
    std::optional<std::uint64_t> since_ns_;
    std::uint64_t duration_ns_ = 0;
    std::uint64_t next_report_ns_ = 0;
    bool reported_ = false;
  };

  void UpdateLeader(std::uint64_t now_ns, const View& view, std::vector<Line>* lines);
  std::string DescribeSilentVoters() const;

  const ReplicaId self_;
  const Hooks hooks_;
  ProblemTimer leaderless_;
  ProblemTimer awaiting_snapshot_;
  ProblemTimer behind_;
  ReplicaId leader_;  // The leader that was last logged.
  consensus::Ballot ballot_;
  bool learner_ = false;
};

}  // namespace quorate::server
