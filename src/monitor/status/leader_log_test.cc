#include "monitor/status/leader_log.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/time_units.h"

// Tests the text and the timing of LeaderLog's messages.
namespace quorate::server {
namespace {

constexpr ReplicaId kSelf(1);

class LeaderLogTest : public testing::Test {
 protected:
  using Lines = std::vector<std::string>;

  // Advances the time by `seconds`, and returns the messages. Each starts with its time in seconds, and "!" for a
  // warning.
  Lines RunFor(std::uint64_t seconds, const LeaderLog::View& view) {
    Lines lines;
    for (const std::uint64_t end = now_ns_ + seconds * kSecond; now_ns_ < end; now_ns_ += kSecond / 10) {
      for (const LeaderLog::Line& line : log_.Update(now_ns_, view)) {
        lines.push_back(std::to_string(now_ns_ / kSecond) + (line.is_warning ? "! " : " ") + line.text);
      }
    }
    return lines;
  }
  static LeaderLog::View ViewWithLeader(std::uint64_t leader, std::uint64_t term) {
    return {.leader = ReplicaId(leader), .ballot = {term, ReplicaId(leader)}};
  }

  std::vector<LeaderLog::Hooks::SilentVoter> silent_;
  LeaderLog log_{kSelf, {[](ReplicaId id) { return "n" + std::to_string(id.value); }, [this] { return silent_; }}};
  std::uint64_t now_ns_ = 0;
};

TEST_F(LeaderLogTest, EachNewLeaderOrTermIsLoggedOnce) {
  EXPECT_EQ(RunFor(1, {}), Lines()) << "an election takes a moment";
  EXPECT_EQ(RunFor(9, ViewWithLeader(2, 5)), Lines({"1 n2 leads (term 5)"}));
  EXPECT_EQ(RunFor(1, {}), Lines());
  EXPECT_EQ(RunFor(1, ViewWithLeader(2, 5)), Lines()) << "the same one";
  EXPECT_EQ(RunFor(1, ViewWithLeader(2, 6)), Lines({"12 n2 leads (term 6)"}));
  EXPECT_EQ(RunFor(1, ViewWithLeader(1, 7)), Lines({"13 this member leads (term 7)"}));
}

TEST_F(LeaderLogTest, MissingLeaderIsLoggedWithBackoffAndNamesSilentVoters) {
  RunFor(1, ViewWithLeader(2, 5));
  silent_ = {{"n2", "connection refused"}, {"n3", ""}};
  EXPECT_EQ(RunFor(25, {}), Lines({"6! no leader for 5 s: n2 and n3 do not answer (n2: connection refused)",
                                   "11! no leader for 10 s: n2 and n3 do not answer (n2: connection refused)",
                                   "21! no leader for 20 s: n2 and n3 do not answer (n2: connection refused)"}));
  silent_.resize(1);
  EXPECT_EQ(RunFor(20, {}), Lines({"41! no leader for 40 s: n2 does not answer (n2: connection refused)"}));
  silent_.clear();
  EXPECT_EQ(log_.Summary({}), "waits for a leader: all voters answer, but no leader has been elected yet");
  EXPECT_EQ(RunFor(1, ViewWithLeader(2, 5)), Lines({"46 n2 leads (term 5), after 45 s without a leader"}));
  EXPECT_LE(RunFor(86'400, {}).size(), 160u) << "every ten minutes in the long run";
}

TEST_F(LeaderLogTest, LearnerRoleSnapshotWaitAndApplyBacklogAreLogged) {
  LeaderLog::View view = ViewWithLeader(2, 5);
  view.learner = view.awaiting_snapshot = true;
  EXPECT_EQ(RunFor(8, view),
            Lines({"0 this member is a learner: it receives the log but has no vote yet", "0 n2 leads (term 5)",
                   "5! reads have been blocked on this member for 5 s: waiting for a snapshot from the leader"}));
  view.awaiting_snapshot = false;
  view.apply_backlog = 70;
  EXPECT_EQ(RunFor(6, view),
            Lines({"8 this member serves reads again, after 8 s",
                   "13! this member has been behind for 5 s: 70 committed entries are waiting to be applied"}));
  EXPECT_EQ(log_.Summary(view), "serves as a learner; n2 leads");
  EXPECT_EQ(RunFor(1, ViewWithLeader(2, 5)),
            Lines({"14 this member is now a voter", "14 this member has caught up, after 6 s"}));
}

}  // namespace
}  // namespace quorate::server
