// Queues, tokens, repeats, time and limits. The simulator holds the same against a model (sim/lock_model.h).
#include <rapidcheck.h>

#include <set>
#include <vector>

#include "base/testing/pinned.h"
#include "coord/lock/locks_testing.h"
#include "coord/lock/texts.h"
#include "coord/lock/used_calls.h"
#include "coord/session/sessions.h"

namespace quorate::coord {
namespace {

class LocksTest : public LockFixture {};

TEST_F(LocksTest, ReadersAndWritersStandInOneQueue) {
  const Ticket writer = Take("l", 1), a = Take("l", 2, LockMode::kShared), b = Take("l", 3, LockMode::kShared);
  const Ticket second = Take("l", 4);
  EXPECT_EQ(Line("l"), "1|234");
  Release(writer);
  const Ticket late = Take("l", 5, LockMode::kShared);
  m_.Reopen();
  EXPECT_EQ(Line("l"), "23|45") << "a reader does not pass a writer";
  EXPECT_GT(NewsOf(a).ticket.token, writer.token);
  EXPECT_EQ(NewsOf(a).ticket.token, NewsOf(b).ticket.token);
  Release(second);
  EXPECT_EQ(Line("l"), "235|") << "unless that gives up";
  EXPECT_GT(NewsOf(late).ticket.token, NewsOf(a).ticket.token);
}

TEST_F(LocksTest, EachPlaceOfASemaphoreHasItsOwnToken) {
  const Ticket all = Take("l", 1), a = Take("l", 2, LockMode::kSemaphore), b = Take("l", 3, LockMode::kSemaphore);
  Take("l", 4, LockMode::kSemaphore);
  Release(all);
  EXPECT_EQ(Line("l"), "23|4");
  EXPECT_LT(NewsOf(a).ticket.token, NewsOf(b).ticket.token);
  AcquireLock wider = Wish("l", 5, LockMode::kSemaphore);
  wider.places = 3;
  EXPECT_EQ(Ask(wider).ended.message(), "quorate: semaphore \"l\" is in use with 2 places, not 3");
  for (const std::int64_t lease : {2, 3, 4}) Do(LeaseRevokeRequest{lease});
  EXPECT_NE(Ask(wider).ticket.token, 0);
}

TEST_F(LocksTest, TokensAreOrderedWithWritesOverCompactionAndRestart) {
  const Revision before = m_.Put("k", "v");
  const Ticket first = Take("l", 1);
  EXPECT_GT(first.token, before);
  Release(first);
  EXPECT_TRUE(Do(CompactRequest{before}).status.ok());
  m_.Reopen();
  EXPECT_EQ(m_.Put("k", "w"), first.token + 1);
  const TokenInfo old = *m_->locks().Check({}, {"l", first.token});
  EXPECT_FALSE(old.holds);
  EXPECT_EQ(old.newest, first.token);
  EXPECT_FALSE(m_->locks().Check({}, {"l", Take("other", 1).token})->holds);
}

TEST_F(LocksTest, ARepeatGetsItsFirstTicketOrNone) {
  AcquireLock second = Wish("l", 1), first = second;
  second.call = 2;
  first.call = 1;
  const Ticket held = Ask(second).ticket, overtaken = Ask(first).ticket;
  m_.Reopen();
  EXPECT_EQ(Ask(second).ticket.token, held.token);
  EXPECT_EQ(Ask(first).ticket.id, overtaken.id);
  EXPECT_EQ(Line("l"), "1|1") << "two threads with one owner's text exclude each other";
  EXPECT_TRUE(Release(held));
  EXPECT_FALSE(Release(held));
  m_.Reopen();
  EXPECT_EQ(ReasonOf(Ask(second).ended), Reason::kTicketEnded);
  EXPECT_EQ(Refusal(RenewLock{NameOf(held)}), Reason::kTicketEnded);
  EXPECT_EQ(Line("l"), "1|");
  first.lock = "other";
  EXPECT_EQ(Ask(first).ended.code(), StatusCode::kInvalidArgument);
}

TEST_F(LocksTest, WhatWasTriedInVainOrGivenUpIsNotGrantedLater) {
  const Ticket held = Take("l", 1);
  AcquireLock attempt = Wish("l", 2);
  attempt.no_wait = true;
  attempt.call = 1;
  EXPECT_EQ(Ask(attempt).ended.message(), "quorate: lock \"l\" is held by ticket 2 of \"o1\"");
  Release(held);
  EXPECT_EQ(ReasonOf(Ask(attempt).ended), Reason::kTicketEnded);
  Do(ReleaseLock{{"l", 2, 0, ++attempt.call}});
  EXPECT_EQ(ReasonOf(Ask(attempt).ended), Reason::kTicketEnded);
  EXPECT_EQ(Line("l"), "|");
}

TEST_F(LocksTest, NobodyIsGrantedWhoseTimeIsOver) {
  const Ticket held = Take("l", 1), dead = Take("l", 2);
  AcquireLock impatient = Wish("l", 3);
  impatient.wait_ms = 1'000;
  const Ticket soon = Ask(impatient).ticket;
  impatient.wait_ms = 10'000;
  const Ticket later = Ask(impatient).ticket;
  impatient.wait_ms = UINT64_MAX;
  Ask(impatient);
  Lead();
  EXPECT_EQ(ReasonOf(NewsOf(soon).ended), Reason::kLockBusy);
  EXPECT_EQ(Line("l"), "1|233");
  Do(RenewLock{NameOf(later)});
  m_.time_ns = 10 * kSecond;
  Release(held);  // before the leader's timer has come
  EXPECT_THAT(NewsOf(dead).ended.message(), testing::EndsWith("its session is over"));
  EXPECT_EQ(ReasonOf(NewsOf(later).ended), Reason::kLockBusy);
  EXPECT_EQ(Line("l"), "3|");
}

TEST_F(LocksTest, ASessionOfItsOwnLivesFromTheGrantAndEndsWithTheTicket) {
  const Ticket held = Take("l", 1);
  AcquireLock own = Wish("l", 20);
  own.ttl_ms = 3'000;
  const Ticket waiter = Ask(own).ticket;
  m_.time_ns = 2 * kSecond;
  Release(held);
  EXPECT_EQ(NewsOf(waiter).ticket.ttl_left_ms, 3'000u);
  Release(waiter);
  EXPECT_FALSE(m_->LastSequence(SessionId(20)).has_value());
  const Ticket again = Ask(own).ticket;
  m_.Put("k", "v", 20);
  Release(again);
  EXPECT_EQ(m_.Value("k"), "v") << "a release deletes no key";
}

TEST_F(LocksTest, AnothersTicketIsEndedByBreakingAlone) {
  const Ticket held = Take("l", 1);
  Take("l", 2);
  EXPECT_EQ(Refusal(ReleaseLock{{"l", 2, held.id}}), Reason::kTicketOfAnother);
  EXPECT_EQ(Refusal(RenewLock{{"m", 1, held.id}}), Reason::kTicketOfAnother);
  EXPECT_EQ(Do(BreakLock{"l", 0, "ann", ""}).status.code(), StatusCode::kInvalidArgument);
  for (int again = 0; again < 2; ++again) Do(BreakLock{"l", held.id, "ann", "it\nhangs"});
  EXPECT_EQ(Line("l"), "2|");
  EXPECT_THAT(NewsOf(held).ended.message(), testing::EndsWith(R"(broken by "ann": "it\x0ahangs")"));
  m_.Reopen();
  ASSERT_EQ(List().incidents.size(), 1u);
  EXPECT_EQ(List().incidents[0].who, "ann");
}

TEST_F(LocksTest, WhoAwaitsAtAMemberThatInstallsASnapshotIsTold) {
  MachineHarness behind;
  const auto teach = [&] {
    EXPECT_TRUE(behind.Install(m_.Rows(*m_->OpenSnapshot()), m_->applied(), m_->StateHash()).ok());
  };
  const Ticket held = Take("l", 1), waiter = Take("l", 2);
  teach();
  std::vector<Revision> told;
  behind->locks().Await({}, {"l", waiter.id, true}, [&told](const auto& news) { told.push_back(news->ticket.token); });
  Release(held);
  teach();
  behind->locks().Pump();
  EXPECT_THAT(told, testing::ElementsAre(NewsOf(waiter).ticket.token));
}

TEST_F(LocksTest, ListsComeInPages) {
  Take("a", 1);
  Take("b1", 1);
  Release(Take("b2", 1));
  Do(AddGuard{"b3", "p"});
  Take("b4", 1);
  Take("c", 1);
  LocksQuery query{"", "b", "", 1, 1};
  std::string names;
  for (bool more = true; more; names += query.after) {
    const LockList page = *m_->locks().List({}, query);
    more = page.more;
    query.after = page.locks.at(0).name;
  }
  EXPECT_EQ(names, "b1b3b4");
}

TEST_F(LocksTest, AHundredThousandWaitAndAReleaseWakesOne) {
  m_.check_hash = false;
  const Ticket held = Take("l", 1);
  std::size_t woken = 0;
  for (std::size_t i = 0; i < LockLimits().waiters; ++i) {
    m_->locks().Await({}, {"l", Take("l", 2).id, true}, [&woken](const auto&) { ++woken; });
  }
  EXPECT_EQ(Ask(Wish("l", 3)).ended.message(), "quorate: there are 100000 waiters for lock \"l\", which is the limit");
  Release(held);
  EXPECT_EQ(woken, 1u);
  Do(LeaseRevokeRequest{2});
  EXPECT_EQ(woken, LockLimits().waiters);
  EXPECT_EQ(Line("l"), "|");
}

class SmallLockLimitsTest : public LockFixture {
 protected:
  SmallLockLimitsTest() : LockFixture({.tickets = 2, .guards = 1, .free_locks = 1, .incidents = 1}) {}
};

TEST_F(SmallLockLimitsTest, NothingGrowsWithoutBound) {
  const Ticket a = Take("a", 1), b = Take("b", 1);
  EXPECT_EQ(Refusal(Wish("c", 1)), Reason::kLockLimit);
  Do(BreakLock{"b", 0, "", "first"});
  const Ticket c = Take("c", 1);
  Release(c);
  Release(a);
  for (const char* why : {"second", "third"}) {
    m_.Reopen();
    EXPECT_TRUE(Do(AddGuard{"a", "p"}).status.ok());
    EXPECT_EQ(Refusal(AddGuard{"a", "q"}), Reason::kLockLimit);
    Do(RemoveGuard{"a", "p", "", why});
  }
  EXPECT_EQ(List("c").locks[0].newest, c.token);
  EXPECT_EQ(List("a").locks[0].newest, b.token) << "of a lock that is forgotten, a bound";
  ASSERT_EQ(List().incidents.size(), 2u);
  EXPECT_EQ(List().incidents[0].why + List().incidents[1].why, "firstthird");
}

// A change here is a change of the format on disk.
TEST_F(SmallLockLimitsTest, GoldenBytesOfTheRows) {
  Release(Take("a", 1));
  Take("b", 1);
  Do(BreakLock{"b", 0, "w", "y"});
  Do(AddGuard{"l", "p"});
  Do(AcquireLock{"l", "o", 1, 0, 3, 4, LockMode::kSemaphore, 5});
  std::vector<std::string> rows;
  for (const replica::SnapshotRow& row : m_.Rows(*m_->OpenSnapshot())) {
    if (row.table == 7) rows.push_back(row.key[0] + Hex(row.key.substr(1)) + " " + Hex(row.value.view()));
  }
  const std::string incident = "i0000000000000001 0101016210" + Hex("ticket 4 of \"o1\"") + "017701790000";
  EXPECT_EQ(rows, (std::vector<std::string>{"f 0106", "g010170016c 010170016c", incident, "l62 010a", "l6c 010e",
                                            "s0000000000000001 01010303",
                                            "t0000000000000006 01016c016f0002000304020500000e"}));
}

TEST(UsedCallsTest, IsASetThatForgetsOnlyItsOldestGaps) {
  EXPECT_TRUE(rc::check([](const std::vector<std::uint8_t>& calls) {
    UsedCalls used;
    std::set<std::uint64_t> right;
    for (const std::uint64_t call : calls) {
      if (right.insert(call % 32 + 1).second) used.Add(call % 32 + 1);
    }
    std::size_t runs = 0;
    for (std::uint64_t call = 0; call < 40; ++call) {
      RC_ASSERT(used.Has(call) == right.contains(call));
      if (right.contains(call) && !right.contains(call + 1)) ++runs;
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
    AcquireLock acquire = Wish(Numbered("l", session), session);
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
