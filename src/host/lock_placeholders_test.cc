#include "host/lock_placeholders.h"

#include <algorithm>
#include <iterator>
#include <vector>

#include "coord/lock/locks_testing.h"
#include "host/restore_rows.h"

namespace quorate::host {
namespace {

using coord::LockMode;
using coord::Ticket;

// The fixture's leases have a TTL of ten seconds.
class LockPlaceholdersTest : public coord::LockFixture {
 protected:
  // Replaces the machine's state with what a restore makes of it.
  void Restore(Revision bump = 1'000, std::uint64_t start_delay_ns = 0) {
    const std::vector<replica::SnapshotRow> old_rows = m_.Rows(*m_->OpenSnapshot());
    const Revision revision = m_->revision() + bump;
    LockPlaceholders placeholders;
    placeholders.Read(old_rows);

    RestoreRows restore(revision, /*compacted=*/true, placeholders.MakeRows(revision, start_delay_ns));
    std::vector<replica::SnapshotRow> rows = restore.Pass(old_rows);
    std::ranges::move(restore.End(), std::back_inserter(rows));
    const Status installed = m_.Install(rows, m_->applied().Next(), m_->StateHash() + restore.hash_change());
    ASSERT_TRUE(installed.ok()) << installed.message();
  }

  // Lets time pass, while the clients of leases 1 and 2 renew them.
  void RunSeconds(int seconds) {
    for (int second = 0; second < seconds; ++second) {
      for (const std::int64_t lease : {1, 2}) Apply(coord::LeaseRenewRequest{lease});
      RunLeaderTick();
    }
  }

  bool Holds(const Ticket& ticket) {
    return m_->locks().CheckToken(coord::ServerIdentity(), {ticket.lock, ticket.token})->holds;
  }
};

TEST_F(LockPlaceholdersTest, HeldLockIsBlockedForAWholeTtlThatNoRenewalExtends) {
  const Ticket former = Acquire("l", 1);
  m_.time_ns = 7 * kSecond;
  Apply(coord::AdvanceTime{});
  Restore();

  const Ticket waiter = Acquire("l", 2);
  RunSeconds(9);
  EXPECT_FALSE(Apply(coord::RenewLock{RefOf(former)}).status.ok());
  EXPECT_FALSE(Release(former));
  EXPECT_EQ(PollTicket(waiter).ticket.token, 0);

  RunSeconds(1);
  EXPECT_GT(PollTicket(waiter).ticket.token, former.token + 1'000);
}

TEST_F(LockPlaceholdersTest, DelayBeforeServingDoesNotCountTowardsTheTtl) {
  Acquire("l", 1);
  m_.time_ns = kSecond;
  Apply(coord::AdvanceTime{});
  Restore(/*bump=*/1'000, /*start_delay_ns=*/2 * kSecond);

  const Ticket waiter = Acquire("l", 2);
  RunSeconds(11);
  EXPECT_EQ(PollTicket(waiter).ticket.token, 0);
  RunSeconds(1);
  EXPECT_NE(PollTicket(waiter).ticket.token, 0);
}

TEST_F(LockPlaceholdersTest, BreakFreesTheLockAtOnceAndLeavesNoSession) {
  Acquire("l", 1);
  Restore();
  Acquire("l", 2);

  ASSERT_TRUE(Apply(coord::BreakLock{"l", 0, "operator", "its holder is gone"}).status.ok());
  EXPECT_EQ(QueueString("l"), "2|");
  EXPECT_TRUE(m_->NativeSessions().empty());
}

TEST_F(LockPlaceholdersTest, ModesAreKeptAndWaitersAndFreeLocksAreNot) {
  Acquire("shared", 1, LockMode::kShared);
  Acquire("shared", 3, LockMode::kShared);
  Acquire("shared", 4);
  Acquire("semaphore", 1, LockMode::kSemaphore);
  Release(Acquire("free", 1));
  Restore();

  EXPECT_NE(Acquire("shared", 2, LockMode::kShared).token, 0);
  EXPECT_EQ(Acquire("shared", 5).token, 0);
  EXPECT_NE(Acquire("semaphore", 2, LockMode::kSemaphore).token, 0);
  EXPECT_EQ(Acquire("semaphore", 5, LockMode::kSemaphore).token, 0);
  EXPECT_NE(Acquire("free", 2).token, 0);
}

TEST_F(LockPlaceholdersTest, NoFormerTokenIsValidAfterTheSmallestBumpOrASecondRestore) {
  const std::vector<Ticket> former{Acquire("c", 1), Acquire("b", 1), Acquire("a", 2)};
  for (int restores = 0; restores < 2; ++restores) {
    Restore(/*bump=*/1);
    m_.Reopen();
    for (const Ticket& ticket : former) {
      EXPECT_FALSE(Holds(ticket));
      EXPECT_EQ(List(ticket.lock).locks.at(0).holder_count, 1u);
    }
  }
}

}  // namespace
}  // namespace quorate::host
