#include "monitor/status/leader_log.h"

#include <algorithm>
#include <string_view>

namespace quorate::server {
namespace {

constexpr std::uint64_t kSecondNs = 1'000'000'000;
constexpr std::uint64_t kFirstReportDelayNs = 5 * kSecondNs;
constexpr std::uint64_t kSilenceMaxNs = 600 * kSecondNs;  // between two lines of the same trouble

// "a, b and c", if these are the words between two and between the last two.
std::string Enumerate(const std::vector<std::string>& parts, std::string_view between, std::string_view last) {
  std::string out;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (i > 0) out += i + 1 == parts.size() ? last : between;
    out += parts[i];
  }
  return out;
}

}  // namespace

LeaderLog::ProblemTimer::Word LeaderLog::ProblemTimer::See(std::uint64_t now_ns, bool active) {
  if (active && !since_ns_.has_value()) {
    since_ns_ = now_ns;
    next_ns_ = now_ns + kFirstReportDelayNs;
    reported_ = false;
  }
  if (!since_ns_.has_value()) return Word::kNone;
  lasted_ns_ = now_ns - *since_ns_;
  if (!active) {
    since_ns_.reset();
    return reported_ ? Word::kOver : Word::kNone;
  }
  if (now_ns < next_ns_) return Word::kNone;
  next_ns_ = now_ns + std::min(lasted_ns_, kSilenceMaxNs);
  reported_ = true;
  return Word::kGoesOn;
}

std::string LeaderLog::ProblemTimer::length() const {
  return std::to_string(lasted_ns_ / kSecondNs) + " s";
}

std::vector<LeaderLog::Line> LeaderLog::See(std::uint64_t now_ns, const View& view) {
  std::vector<Line> lines;
  if (std::exchange(learner_, view.learner) != view.learner) {
    lines.push_back({false, view.learner ? "this member is a learner: it gets what is written, and has no vote yet"
                                         : "this member votes now"});
  }
  SeeLeader(now_ns, view, &lines);
  const auto report = [&](ProblemTimer& problem, bool active, const std::string& what, const std::string& why,
                        const std::string& over) {
    const ProblemTimer::Word word = problem.See(now_ns, active);
    if (word == ProblemTimer::Word::kGoesOn) lines.push_back({true, what + " since " + problem.length() + ": " + why});
    if (word == ProblemTimer::Word::kOver) lines.push_back({false, over + ", after " + problem.length()});
  };
  report(without_state_, view.without_state, "reads wait here", "a snapshot of the state has yet to come from the leader",
       "reads are answered here again");
  report(behind_, view.waiting > 0 && !view.without_state, "this member is behind",
       std::to_string(view.waiting) + " decided entries wait to be executed", "this member has caught up");
  return lines;
}

void LeaderLog::SeeLeader(std::uint64_t now_ns, const View& view, std::vector<Line>* lines) {
  const ProblemTimer::Word word = leaderless_.See(now_ns, !view.leader);
  if (word == ProblemTimer::Word::kGoesOn) {
    lines->push_back({true, "no leader since " + leaderless_.length() + ": " + Silence()});
  }
  const bool over = word == ProblemTimer::Word::kOver;
  if (!view.leader || (!over && view.leader == leader_ && view.ballot == ballot_)) return;
  leader_ = view.leader;
  ballot_ = view.ballot;
  lines->push_back({false, (leader_ == self_ ? "this member" : hooks_.name(leader_)) + " leads (term " +
                               std::to_string(ballot_.number) + ")" +
                               (over ? ", after " + leaderless_.length() + " without a leader" : "")});
}

// Why there may be no leader: "n2 and n3 do not answer (n2: connection refused)".
std::string LeaderLog::Silence() const {
  std::vector<std::string> names;
  std::vector<std::string> reasons;
  for (const auto& [name, why] : hooks_.silent()) {
    names.push_back(name);
    if (!why.empty()) reasons.push_back(std::string(name).append(": ").append(why));
  }
  if (names.empty()) return "all voters answer, and have elected none yet";
  return Enumerate(names, ", ", " and ") + (names.size() == 1 ? " does" : " do") + " not answer" +
         (reasons.empty() ? "" : " (" + Enumerate(reasons, "; ", "; ") + ")");
}

std::string LeaderLog::Summary(const View& view) const {
  if (!view.leader) return "waits for a leader: " + Silence();
  if (view.without_state) return "waits for a snapshot of the state from the leader";
  const std::string role = view.learner ? "serves as a learner; " : "serves; ";
  return role + (view.leader == self_ ? "this member" : hooks_.name(view.leader)) + " leads";
}

}  // namespace quorate::server
