// Tests which waiter is chosen as the victim of a deadlock, and that no ticket is ended without a deadlock.
#include <map>
#include <random>
#include <set>
#include <vector>

#include "base/time_units.h"
#include "coord/lock/locks_testing.h"

namespace quorate::coord {
namespace {

class DeadlocksTest : public LockFixture {};

TEST_F(DeadlocksTest, YoungestWaiterInCycleGetsDeadlockError) {
  Acquire("a", 2);
  Acquire("b", 3);
  Acquire("c", 1);
  Acquire("b", 2);
  const Ticket youngest = Acquire("a", 3);
  Acquire("a", 1);  // Waits behind the cycle, but is not part of it.
  RunLeaderTick();
  RunLeaderTick();
  EXPECT_EQ(PollTicket(youngest).end_status.message(),
            R"(quorate: deadlock: ticket 9 of "o3" waits for lock "a", held by ticket 2 of "o2", )"
            R"(who waits for lock "b", held by ticket 4 of "o3")");
  EXPECT_EQ(QueueString("a") + " " + QueueString("b"), "2|1 3|2");
  EXPECT_EQ(List().incidents.size(), 1u);
}

TEST_F(DeadlocksTest, CycleIsDetectedByThreadRatherThanBySession) {
  const auto acquire = [this](const char* lock, std::int64_t session, std::uint64_t thread) {
    AcquireLock request = MakeAcquire(lock, session);
    request.thread = thread;
    return TryAcquire(request).ticket;
  };
  for (const char* lock : {"x", "x", "y", "y"}) Acquire(lock, 9);
  acquire("a", 1, 11);
  acquire("b", 2, 21);
  acquire("b", 1, 11);
  acquire("a", 2, 22);
  RunLeaderTick();
  EXPECT_TRUE(List().incidents.empty());
  const Ticket closing = acquire("a", 3, 21);
  RunLeaderTick();
  EXPECT_EQ(PollTicket(closing).end_status.reason(), Reason::kDeadlock);
}

TEST_F(DeadlocksTest, StaleCycleEndsNoTicket) {
  const Ticket a = Acquire("a", 1), b = Acquire("b", 2), for_b = Acquire("b", 1), for_a = Acquire("a", 2);
  Release(b);
  Apply(ResolveDeadlock{{for_a.id, a.id, for_b.id, b.id}});
  EXPECT_EQ(QueueString("a"), "1|2");
}

// Uses the machine itself as the oracle. Sessions that wait for nothing are revoked until none is left to revoke. Some
// sessions must remain exactly if a deadlock was found.
TEST_F(DeadlocksTest, DeadlockIsFoundExactlyWhenWaiterWouldBlockForever) {
  m_.check_hash = false;
  RunLeaderTick();
  std::mt19937 random(20);
  std::map<bool, int> rounds_by_result;
  for (int round = 0; round < 500; ++round) {
    std::set<std::pair<std::int64_t, std::string>> requested;
    std::map<std::int64_t, Ticket> last;
    const auto waits = [&](std::int64_t session) {
      return last.contains(session) && PollTicket(last[session]).ticket.token == 0;
    };
    for (int step = 0; step < 12; ++step) {
      const auto session = static_cast<std::int64_t>(11 + random() % 5);
      const std::string lock(1, static_cast<char>('a' + random() % 3));
      if (waits(session) || !requested.insert({session, lock}).second) continue;
      Apply(LeaseGrantRequest{session, 60});
      last[session] = Acquire(lock, session, static_cast<LockMode>(random() % 2 == 0 ? 2 : random() % 2));
    }
    const std::vector<Command> due = m_->Due(m_.time_ns += kSecond);
    const bool found = std::any_of(
        due.begin(), due.end(), [](const Command& one) { return std::holds_alternative<ResolveDeadlock>(one.body); });
    while (std::erase_if(last, [&](const auto& one) {
             return !waits(one.first) && Apply(LeaseRevokeRequest{one.first}).status.ok();
           }) != 0)
      continue;
    ASSERT_EQ(found, !last.empty()) << "round " << round;
    ++rounds_by_result[found];
    for (const auto& [session, ticket] : last) Apply(LeaseRevokeRequest{session});
  }
  EXPECT_GT(std::min(rounds_by_result[true], rounds_by_result[false]), 50);
}

}  // namespace
}  // namespace quorate::coord
