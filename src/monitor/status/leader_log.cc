#include "monitor/status/leader_log.h"

#include <algorithm>
#include <string_view>

#include "base/time_units.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kFirstReportDelayNs = 5 * kSecond;
constexpr std::uint64_t kReportIntervalMaxNs = 600 * kSecond;  // Between two messages about one problem.

// With the separators ", " and " and ", returns "a, b and c".
std::string JoinList(const std::vector<std::string>& parts, std::string_view separator,
                     std::string_view last_separator) {
  std::string out;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (i > 0) out += i + 1 == parts.size() ? last_separator : separator;
    out += parts[i];
  }
  return out;
}

}  // namespace

LeaderLog::ProblemTimer::Event LeaderLog::ProblemTimer::Update(std::uint64_t now_ns, bool active) {
  if (active && !since_ns_.has_value()) {
    since_ns_ = now_ns;
    next_report_ns_ = now_ns + kFirstReportDelayNs;
    reported_ = false;
  }
  if (!since_ns_.has_value()) return Event::kNone;
  duration_ns_ = now_ns - *since_ns_;
  if (!active) {
    since_ns_.reset();
    return reported_ ? Event::kResolved : Event::kNone;
  }
  if (now_ns < next_report_ns_) return Event::kNone;
  next_report_ns_ = now_ns + std::min(duration_ns_, kReportIntervalMaxNs);
  reported_ = true;
  return Event::kOngoing;
}

std::string LeaderLog::ProblemTimer::duration() const {
  return std::to_string(duration_ns_ / kSecond) + " s";
}

std::vector<LeaderLog::Line> LeaderLog::Update(std::uint64_t now_ns, const View& view) {
  std::vector<Line> lines;
  if (std::exchange(learner_, view.learner) != view.learner) {
    lines.push_back({false, view.learner ? "this member is a learner: it receives the log but has no vote yet"
                                         : "this member is now a voter"});
  }
  UpdateLeader(now_ns, view, &lines);
  const auto report = [&](ProblemTimer& problem, bool active, const std::string& description, const std::string& reason,
                          const std::string& resolved) {
    const ProblemTimer::Event event = problem.Update(now_ns, active);
    if (event == ProblemTimer::Event::kOngoing)
      lines.push_back({true, description + " for " + problem.duration() + ": " + reason});
    if (event == ProblemTimer::Event::kResolved) lines.push_back({false, resolved + ", after " + problem.duration()});
  };
  report(awaiting_snapshot_, view.awaiting_snapshot, "reads have been blocked on this member",
         "waiting for a snapshot from the leader", "this member serves reads again");
  report(behind_, view.apply_backlog > 0 && !view.awaiting_snapshot, "this member has been behind",
         std::to_string(view.apply_backlog) + " committed entries are waiting to be applied",
         "this member has caught up");
  return lines;
}

void LeaderLog::UpdateLeader(std::uint64_t now_ns, const View& view, std::vector<Line>* lines) {
  const ProblemTimer::Event event = leaderless_.Update(now_ns, !view.leader);
  if (event == ProblemTimer::Event::kOngoing) {
    lines->push_back({true, "no leader for " + leaderless_.duration() + ": " + DescribeSilentVoters()});
  }
  const bool resolved = event == ProblemTimer::Event::kResolved;
  if (!view.leader || (!resolved && view.leader == leader_ && view.ballot == ballot_)) return;
  leader_ = view.leader;
  ballot_ = view.ballot;
  lines->push_back({false, (leader_ == self_ ? "this member" : hooks_.name_of(leader_)) + " leads (term " +
                               std::to_string(ballot_.number) + ")" +
                               (resolved ? ", after " + leaderless_.duration() + " without a leader" : "")});
}

// Returns the likely reason for the missing leader, such as "n2 and n3 do not answer (n2: connection refused)".
std::string LeaderLog::DescribeSilentVoters() const {
  std::vector<std::string> names;
  std::vector<std::string> reasons;
  for (const auto& [name, reason] : hooks_.silent_voters()) {
    names.push_back(name);
    if (!reason.empty()) reasons.push_back(std::string(name).append(": ").append(reason));
  }
  if (names.empty()) return "all voters answer, but no leader has been elected yet";
  return JoinList(names, ", ", " and ") + (names.size() == 1 ? " does" : " do") + " not answer" +
         (reasons.empty() ? "" : " (" + JoinList(reasons, "; ", "; ") + ")");
}

std::string LeaderLog::Summary(const View& view) const {
  if (!view.leader) return "waits for a leader: " + DescribeSilentVoters();
  if (view.awaiting_snapshot) return "waits for a snapshot of the state from the leader";
  const std::string role = view.learner ? "serves as a learner; " : "serves; ";
  return role + (view.leader == self_ ? "this member" : hooks_.name_of(view.leader)) + " leads";
}

}  // namespace quorate::server
