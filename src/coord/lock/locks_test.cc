// Tests queues, tokens, retries, timeouts and limits of locks. The simulator checks the same behavior against a model
// (sim/checkers/lock_model.h).
#include <rapidcheck.h>

#include <set>
#include <vector>

#include "base/testing/golden_bytes.h"
#include "base/time_units.h"
#include "coord/lock/errors.h"
#include "coord/lock/locks_testing.h"
#include "coord/lock/used_calls.h"
#include "coord/session/sessions.h"

namespace quorate::coord {
namespace {

class LocksTest : public LockFixture {};

TEST_F(LocksTest, ReadersAndWritersShareOneFifoQueue) {
  const Ticket writer = Acquire("l", 1), a = Acquire("l", 2, LockMode::kShared), b = Acquire("l", 3, LockMode::kShared);
  const Ticket second = Acquire("l", 4);
  EXPECT_EQ(QueueString("l"), "1|234");
  Release(writer);
  const Ticket late = Acquire("l", 5, LockMode::kShared);
  m_.Reopen();
  EXPECT_EQ(QueueString("l"), "23|45") << "a reader does not pass a writer";
  EXPECT_GT(PollTicket(a).ticket.token, writer.token);
  EXPECT_EQ(PollTicket(a).ticket.token, PollTicket(b).ticket.token);
  Release(second);
  EXPECT_EQ(QueueString("l"), "235|") << "unless that gives up";
  EXPECT_GT(PollTicket(late).ticket.token, PollTicket(a).ticket.token);
}

TEST_F(LocksTest, EachSemaphoreHolderGetsOwnToken) {
  const Ticket all = Acquire("l", 1), a = Acquire("l", 2, LockMode::kSemaphore),
               b = Acquire("l", 3, LockMode::kSemaphore);
  Acquire("l", 4, LockMode::kSemaphore);
  Release(all);
  EXPECT_EQ(QueueString("l"), "23|4");
  EXPECT_LT(PollTicket(a).ticket.token, PollTicket(b).ticket.token);
  AcquireLock wider = MakeAcquire("l", 5, LockMode::kSemaphore);
  wider.places = 3;
  EXPECT_EQ(TryAcquire(wider).end_status.message(), "quorate: semaphore \"l\" is in use with 2 places, not 3");
  for (const std::int64_t lease : {2, 3, 4}) Apply(LeaseRevokeRequest{lease});
  EXPECT_NE(TryAcquire(wider).ticket.token, 0);
}

TEST_F(LocksTest, TokensStayOrderedWithWritesAfterCompactionAndRestart) {
  const Revision before = m_.Put("k", "v");
  const Ticket first = Acquire("l", 1);
  EXPECT_GT(first.token, before);
  Release(first);
  EXPECT_TRUE(Apply(CompactRequest{before}).status.ok());
  m_.Reopen();
  EXPECT_EQ(m_.Put("k", "w"), first.token + 1);
  const TokenInfo old = *m_->locks().CheckToken({}, {"l", first.token});
  EXPECT_FALSE(old.holds);
  EXPECT_EQ(old.newest_token, first.token);
  EXPECT_FALSE(m_->locks().CheckToken({}, {"l", Acquire("other", 1).token})->holds);
}

TEST_F(LocksTest, RetriedAcquireReturnsOriginalTicketOrFails) {
  AcquireLock second = MakeAcquire("l", 1), first = second;
  second.call = 2;
  first.call = 1;
  const Ticket held = TryAcquire(second).ticket, overtaken = TryAcquire(first).ticket;
  m_.Reopen();
  EXPECT_EQ(TryAcquire(second).ticket.token, held.token);
  EXPECT_EQ(TryAcquire(first).ticket.id, overtaken.id);
  EXPECT_EQ(QueueString("l"), "1|1") << "two threads with one owner's text exclude each other";
  EXPECT_TRUE(Release(held));
  EXPECT_FALSE(Release(held));
  m_.Reopen();
  EXPECT_EQ(TryAcquire(second).end_status.reason(), Reason::kTicketEnded);
  EXPECT_EQ(Refusal(RenewLock{RefOf(held)}), Reason::kTicketEnded);
  EXPECT_EQ(QueueString("l"), "1|");
  first.lock = "other";
  EXPECT_EQ(TryAcquire(first).end_status.code(), StatusCode::kInvalidArgument);
}

TEST_F(LocksTest, FailedOrCancelledCallIsNotGrantedOnRetry) {
  const Ticket held = Acquire("l", 1);
  AcquireLock attempt = MakeAcquire("l", 2);
  attempt.no_wait = true;
  attempt.call = 1;
  EXPECT_EQ(TryAcquire(attempt).end_status.message(), "quorate: lock \"l\" is held by ticket 2 of \"o1\"");
  Release(held);
  EXPECT_EQ(TryAcquire(attempt).end_status.reason(), Reason::kTicketEnded);
  Apply(ReleaseLock{{"l", 2, 0, ++attempt.call}});
  EXPECT_EQ(TryAcquire(attempt).end_status.reason(), Reason::kTicketEnded);
  EXPECT_EQ(QueueString("l"), "|");
}

TEST_F(LocksTest, ExpiredWaiterIsNotGranted) {
  const Ticket held = Acquire("l", 1), dead = Acquire("l", 2);
  AcquireLock with_timeout = MakeAcquire("l", 3);
  with_timeout.wait_ms = 1'000;
  const Ticket soon = TryAcquire(with_timeout).ticket;
  with_timeout.wait_ms = 10'000;
  const Ticket later = TryAcquire(with_timeout).ticket;
  with_timeout.wait_ms = UINT64_MAX;
  TryAcquire(with_timeout);
  RunLeaderTick();
  EXPECT_EQ(PollTicket(soon).end_status.reason(), Reason::kLockBusy);
  EXPECT_EQ(QueueString("l"), "1|233");
  Apply(RenewLock{RefOf(later)});
  m_.time_ns = 10 * kSecond;
  Release(held);  // The leader has not proposed the expiries yet.
  EXPECT_THAT(PollTicket(dead).end_status.message(), testing::EndsWith("its session is over"));
  EXPECT_EQ(PollTicket(later).end_status.reason(), Reason::kLockBusy);
  EXPECT_EQ(QueueString("l"), "3|");
}

TEST_F(LocksTest, OwnedSessionIsRenewedOnGrantAndEndsWithTicket) {
  const Ticket held = Acquire("l", 1);
  AcquireLock own = MakeAcquire("l", 20);
  own.ttl_ms = 3'000;
  const Ticket waiter = TryAcquire(own).ticket;
  m_.time_ns = 2 * kSecond;
  Release(held);
  EXPECT_EQ(PollTicket(waiter).ticket.ttl_left_ms, 3'000u);
  Release(waiter);
  EXPECT_FALSE(m_->LastSequence(SessionId(20)).has_value());
  const Ticket again = TryAcquire(own).ticket;
  m_.Put("k", "v", 20);
  Release(again);
  EXPECT_EQ(m_.Value("k"), "v") << "a release deletes no key";
}

TEST_F(LocksTest, OnlyBreakEndsTicketOfAnotherSession) {
  const Ticket held = Acquire("l", 1);
  Acquire("l", 2);
  EXPECT_EQ(Refusal(ReleaseLock{{"l", 2, held.id}}), Reason::kTicketOfAnother);
  EXPECT_EQ(Refusal(RenewLock{{"m", 1, held.id}}), Reason::kTicketOfAnother);
  EXPECT_EQ(Apply(BreakLock{"l", 0, "ann", ""}).status.code(), StatusCode::kInvalidArgument);
  for (int again = 0; again < 2; ++again) Apply(BreakLock{"l", held.id, "ann", "it\nhangs"});
  EXPECT_EQ(QueueString("l"), "2|");
  EXPECT_THAT(PollTicket(held).end_status.message(), testing::EndsWith(R"(broken by "ann": "it\x0ahangs")"));
  m_.Reopen();
  ASSERT_EQ(List().incidents.size(), 1u);
  EXPECT_EQ(List().incidents[0].actor, "ann");
}

TEST_F(LocksTest, WaiterIsNotifiedAfterSnapshotInstall) {
  MachineHarness behind;
  const auto install_snapshot = [&] {
    EXPECT_TRUE(behind.Install(m_.Rows(*m_->OpenSnapshot()), m_->applied(), m_->StateHash()).ok());
  };
  const Ticket held = Acquire("l", 1), waiter = Acquire("l", 2);
  install_snapshot();
  std::vector<Revision> tokens;
  behind->locks().Await({}, {"l", waiter.id, true},
                        [&tokens](const auto& update) { tokens.push_back(update->ticket.token); });
  Release(held);
  install_snapshot();
  behind->locks().Pump();
  EXPECT_THAT(tokens, testing::ElementsAre(PollTicket(waiter).ticket.token));
}

TEST_F(LocksTest, ListIsPaginated) {
  Acquire("a", 1);
  Acquire("b1", 1);
  Release(Acquire("b2", 1));
  Apply(AddGuard{"b3", "p"});
  Acquire("b4", 1);
  Acquire("c", 1);
  LocksQuery query{"", "b", "", 1, 1};
  std::string names;
  for (bool more = true; more; names += query.after) {
    const LockList page = *m_->locks().List({}, query);
    more = page.more;
    query.after = page.locks.at(0).name;
  }
  EXPECT_EQ(names, "b1b3b4");
}

TEST_F(LocksTest, ReleaseWakesOneOfHundredThousandWaiters) {
  m_.check_hash = false;
  const Ticket held = Acquire("l", 1);
  std::size_t woken = 0;
  for (std::size_t i = 0; i < LockLimits().waiters; ++i) {
    m_->locks().Await({}, {"l", Acquire("l", 2).id, true}, [&woken](const auto&) { ++woken; });
  }
  EXPECT_EQ(TryAcquire(MakeAcquire("l", 3)).end_status.message(),
            "quorate: there are 100000 waiters for lock \"l\", which is the limit");
  Release(held);
  EXPECT_EQ(woken, 1u);
  Apply(LeaseRevokeRequest{2});
  EXPECT_EQ(woken, LockLimits().waiters);
  EXPECT_EQ(QueueString("l"), "|");
}

class SmallLockLimitsTest : public LockFixture {
 protected:
  SmallLockLimitsTest() : LockFixture({.tickets = 2, .guards = 1, .free_locks = 1, .incidents = 1}) {}
};

TEST_F(SmallLockLimitsTest, TicketsGuardsFreeLocksAndIncidentsAreLimited) {
  const Ticket a = Acquire("a", 1), b = Acquire("b", 1);
  EXPECT_EQ(Refusal(MakeAcquire("c", 1)), Reason::kLockLimit);
  Apply(BreakLock{"b", 0, "", "first"});
  const Ticket c = Acquire("c", 1);
  Release(c);
  Release(a);
  for (const char* why : {"second", "third"}) {
    m_.Reopen();
    EXPECT_TRUE(Apply(AddGuard{"a", "p"}).status.ok());
    EXPECT_EQ(Refusal(AddGuard{"a", "q"}), Reason::kLockLimit);
    Apply(RemoveGuard{"a", "p", "", why});
  }
  EXPECT_EQ(List("c").locks[0].newest_token, c.token);
  EXPECT_EQ(List("a").locks[0].newest_token, b.token) << "of a lock that is forgotten, a bound";
  ASSERT_EQ(List().incidents.size(), 2u);
  EXPECT_EQ(List().incidents[0].reason + List().incidents[1].reason, "firstthird");
}

// A change to these bytes is a change of the disk format.
TEST_F(SmallLockLimitsTest, RowsMatchGoldenBytes) {
  Release(Acquire("a", 1));
  Acquire("b", 1);
  Apply(BreakLock{"b", 0, "w", "y"});
  Apply(AddGuard{"l", "p"});
  Apply(AcquireLock{"l", "o", 1, 0, 3, 4, LockMode::kSemaphore, 5});
  std::vector<std::string> rows;
  for (const replica::SnapshotRow& row : m_.Rows(*m_->OpenSnapshot())) {
    if (row.table == 7) rows.push_back(row.key[0] + HexBytes(row.key.substr(1)) + " " + HexBytes(row.value.view()));
  }
  const std::string incident = "i0000000000000001 0101016210" + HexBytes("ticket 4 of \"o1\"") + "017701790000";
  EXPECT_EQ(rows, (std::vector<std::string>{"f 0106", "g010170016c 010170016c", incident, "l62 010a", "l6c 010e",
                                            "s0000000000000001 01010303",
                                            "t0000000000000006 01016c016f0002000304020500000e"}));
}

TEST(UsedCallsTest, ActsAsSetAndClosesOldestGapWhenFull) {
  EXPECT_TRUE(rc::check([](const std::vector<std::uint8_t>& calls) {
    UsedCalls used;
    std::set<std::uint64_t> expected;
    for (const std::uint64_t call : calls) {
      if (expected.insert(call % 32 + 1).second) used.Add(call % 32 + 1);
    }
    std::size_t runs = 0;
    for (std::uint64_t call = 0; call < 40; ++call) {
      RC_ASSERT(used.Has(call) == expected.contains(call));
      if (expected.contains(call) && !expected.contains(call + 1)) ++runs;
    }
    RC_ASSERT(used.runs.size() == runs);
  }));
  UsedCalls even;
  for (std::uint64_t run = 1; run <= UsedCalls::kRunsMax + 1; ++run) even.Add(2 * run);
  EXPECT_TRUE(even.Has(3));
  EXPECT_FALSE(even.Has(5));
}

TEST_F(LocksTest, AcquireWithTtlOutsideSessionLimitsIsRefused) {
  const auto refusal = [this](std::int64_t session, std::uint64_t ttl_ms) {
    AcquireLock acquire = MakeAcquire(Numbered("l", session), session);
    acquire.ttl_ms = ttl_ms;
    return Refusal(acquire);
  };
  EXPECT_EQ(refusal(20, kSessionTtlMinMs - 1), Reason::kSessionTtlOutOfRange);
  EXPECT_EQ(refusal(21, kSessionTtlMinMs), Reason::kNone);
  EXPECT_EQ(refusal(22, kSessionTtlMaxMs), Reason::kNone);
  EXPECT_EQ(refusal(23, kSessionTtlMaxMs + 1), Reason::kSessionTtlOutOfRange);
}

TEST(LockQuotingTest, NonAsciiBytesAreKeptInNamesAndEscapedInKeys) {
  EXPECT_EQ(QuoteName("caf\xc3\xa9"), "\"caf\xc3\xa9\"");
  EXPECT_EQ(QuoteKey("caf\xc3\xa9"), "\"caf\\xc3\\xa9\"");
}

TEST(LockQuotingTest, ControlCharactersAndQuotesAreEscapedInNames) {
  EXPECT_EQ(QuoteName("\n\x7f\"\\"), "\"\\x0a\\x7f\\\"\\\\\"");
}

}  // namespace
}  // namespace quorate::coord
