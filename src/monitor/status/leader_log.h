// LeaderLog: what a member's log says of who leads, and of what keeps it from serving: no leader, a state that is still
// on its way, decided entries that wait. Trouble that lasts is told after five seconds, now and then while it goes on,
// and with how long it took when it is over.
//
// Fed by LeaderReport ten times a second. Thread rule: plain code with one owner; the time is given.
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
      std::string reason;  // empty: not known
    };
    std::function<std::vector<SilentVoter>()> silent_voters;  // the voters that there is no link to
  };
  struct View {
    ReplicaId leader;                 // 0: none is known, or none that serves yet
    consensus::Ballot ballot;         // that it leads with
    bool learner = false;             // this member has no vote
    bool awaiting_snapshot = false;   // it waits for a snapshot: no reads
    std::uint64_t apply_backlog = 0;  // decided entries that it has yet to execute
  };
  struct Line {
    bool is_warning = false;
    std::string text;
  };

  LeaderLog(ReplicaId self, Hooks hooks) : self_(self), hooks_(std::move(hooks)) {}

  // The lines that are due, seldom any.
  std::vector<Line> Update(std::uint64_t now_ns, const View& view);
  // In a few words, what it does at the moment, or waits for.
  std::string Summary(const View& view) const;

 private:
  // Something that should not last.
  class ProblemTimer {
   public:
    enum class Event { kNone, kOngoing, kResolved };
    Event Update(std::uint64_t now_ns, bool active);
    std::string duration() const;  // "12 s", of the last See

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
  ReplicaId leader_;  // the last that was told of
  consensus::Ballot ballot_;
  bool learner_ = false;
};

}  // namespace quorate::server
