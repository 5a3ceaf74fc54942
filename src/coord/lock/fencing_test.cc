// Tests every way to write a guarded key with every kind of token, and the permissions that locks require.
#include "coord/lock/fencing.h"

#include <memory>
#include <vector>

#include "base/time_units.h"
#include "coord/lock/locks_testing.h"

namespace quorate::coord {
namespace {

class FencingTest : public LockFixture {
 protected:
  FencingTest() { Apply(AddGuard{"l", "g/"}); }

  static Envelope WithToken(Revision token, std::string lock = "l") {
    Envelope envelope;
    envelope.fences = {{0, std::move(lock), token}};
    return envelope;
  }
  static Envelope Forced() {
    Envelope envelope;
    envelope.force = {"ann", "repair"};
    return envelope;
  }
  static PutRequest Write(std::string key = "g/k", std::int64_t lease = 0) {
    return MachineHarness::MakePut(std::move(key), "v", lease);
  }
  static TxnRequest IfHolds(Revision token, Compare::Target target = Compare::Target::kMod) {
    return {{{Compare::Result::kEqual, target, std::string(kFenceKeyPrefix) + "l", "", token, std::to_string(token)}},
            {Write()},
            {}};
  }
  void ExpectOnAllWritePaths(const Envelope& envelope, Reason reason) {
    const TxnRequest nested{{}, {Write("free"), std::make_shared<const TxnRequest>(TxnRequest{{}, {Write()}, {}})}, {}};
    const DeleteRangeRequest all{std::string(1, '\0'), std::string(1, '\0')};
    for (const CommandBody& command : std::vector<CommandBody>{Write(), DeleteRangeRequest{"g/k", ""}, nested,
                                                               TxnRequest{{}, {all}, {}}, Write(), all}) {
      const Revision before = m_->revision();
      EXPECT_EQ(Refusal(command, envelope), reason) << command.index();
      EXPECT_EQ(m_->revision() == before, reason != Reason::kNone);
    }
  }
};

TEST_F(FencingTest, OnlyCurrentHolderWritesGuardedKeys) {
  ExpectOnAllWritePaths({}, Reason::kFenced);
  const Ticket paused = Acquire("l", 1);
  ExpectOnAllWritePaths({}, Reason::kFenced);
  ExpectOnAllWritePaths(WithToken(paused.token), Reason::kNone);
  ExpectOnAllWritePaths(WithToken(paused.token, ""), Reason::kNone);
  ExpectOnAllWritePaths(WithToken(Acquire("other", 1).token, ""), Reason::kFenced);
  Release(paused);
  m_.Reopen();
  ExpectOnAllWritePaths(WithToken(paused.token), Reason::kFenced);
  const Ticket reader = Acquire("l", 2, LockMode::kShared);
  ExpectOnAllWritePaths(WithToken(reader.token), Reason::kFenced);
  Release(reader);
  const Ticket place = Acquire("l", 2, LockMode::kSemaphore);
  ExpectOnAllWritePaths(WithToken(place.token), Reason::kNone);
  EXPECT_EQ(Apply(Write(), WithToken(paused.token)).status.message(),
            Numbered("quorate: fenced: lock \"l\" guards \"g/\": token given 3, token current ", place.token));
  Apply(RemoveGuard{"l", "g/", "", ""});
  ExpectOnAllWritePaths({}, Reason::kNone);
  ExpectOnAllWritePaths(WithToken(paused.token), Reason::kFenced);
}

TEST_F(FencingTest, RefusalMentionsSharingOnlyToAReaderOfTheGuardingLock) {
  const auto mentions_sharing = [this](const Ticket& ticket) {
    return Apply(Write(), WithToken(ticket.token, "")).status.message().find("only reads") != std::string::npos;
  };
  EXPECT_FALSE(mentions_sharing(Acquire("other", 1)));
  EXPECT_TRUE(mentions_sharing(Acquire("l", 2, LockMode::kShared)));
}

TEST_F(FencingTest, CompareOnFenceKeyPresentsToken) {
  const Ticket a = Acquire("l", 1, LockMode::kSemaphore), b = Acquire("l", 2, LockMode::kSemaphore);
  const auto succeeds = [this](const TxnRequest& txn) { return std::get<TxnResponse>(Apply(txn).body).succeeded; };
  for (const auto target :
       {Compare::Target::kMod, Compare::Target::kCreate, Compare::Target::kVersion, Compare::Target::kValue}) {
    EXPECT_TRUE(succeeds(IfHolds(a.token, target)));
  }
  Release(a);
  TxnRequest stale = IfHolds(a.token);
  EXPECT_FALSE(succeeds(stale));
  stale.failure = stale.success;
  EXPECT_EQ(Refusal(stale), Reason::kFenced);
  EXPECT_TRUE(m_->ReadTxn({IfHolds(b.token).compares, {}, {}})->succeeded);
  Release(b);
  EXPECT_EQ(Refusal(IfHolds(0)), Reason::kFenced) << "that it is free is true, and no token";
}

TEST_F(FencingTest, FenceKeyIsOrdinaryKeyBelowLocksLevel) {
  MachineHarness old;
  old.Apply(RaiseFeatureLevel{kLocksLevel - 1, {}});
  EXPECT_TRUE(
      std::get<TxnResponse>(old.Apply(IfHolds(old.Put(std::string(kFenceKeyPrefix) + "l", "v"))).body).succeeded);
}

TEST_F(FencingTest, RevokingLeaseWithGuardedKeysRequiresToken) {
  const Ticket first = Acquire("l", 1);
  for (const std::int64_t lease : {1, 2, 3, 4}) Apply(Write(Numbered("g/", lease), lease), WithToken(first.token));
  Release(first);
  const Ticket next = Acquire("l", 2);
  EXPECT_EQ(Refusal(LeaseRevokeRequest{1}), Reason::kFenced);
  EXPECT_EQ(Refusal(LeaseRevokeRequest{1}, WithToken(first.token)), Reason::kFenced);
  EXPECT_TRUE(Apply(LeaseRevokeRequest{3}, WithToken(next.token)).status.ok());
  EXPECT_TRUE(Apply(LeaseRevokeRequest{2}).status.ok()) << "it holds the lock itself";
  Apply(ExpireRequest{{1}});
  EXPECT_TRUE(List().incidents.empty());
  EXPECT_TRUE(Apply(LeaseRevokeRequest{4}, Forced()).status.ok());
  m_.time_ns = 10 * kSecond;
  Apply(ExpireRequest{{1}});
  EXPECT_EQ(m_.Value("g/1"), "(none)");
  const std::vector<LockIncident> recorded = List("l").incidents;
  ASSERT_EQ(recorded.size(), 2u);
  EXPECT_EQ(recorded[0].actor + recorded[0].reason + recorded[0].description, "annrepairkey \"g/4\"");
  EXPECT_EQ(recorded[1].description, "key \"g/1\" of lease 1");
}

// Tries all ranges over a small alphabet against nested and adjacent guards.
TEST_F(FencingTest, RangeNeedsTokenOfEveryOverlappingGuard) {
  m_.check_hash = false;
  std::vector<std::string> keys{""};
  for (std::size_t i = 0; keys[i].size() < 3; ++i) keys.insert(keys.end(), {keys[i] + 'a', keys[i] + 'b'});
  keys.erase(keys.begin());
  const Envelope other_lock_token = WithToken(Acquire("l", 1).token);
  for (const char* prefix : {"a", "aab", "ab", "bab"}) Apply(AddGuard{"l", prefix});
  for (const std::string& prefix : keys) {
    Apply(AddGuard{"m", prefix});
    for (const std::string& key : keys) {
      EXPECT_EQ(Apply(Write(key), other_lock_token).status.ok(), !key.starts_with(prefix)) << prefix << " " << key;
      for (const std::string& end : keys) {
        const auto in_both = [&](const std::string& one) { return one >= key && one < end && one.starts_with(prefix); };
        EXPECT_EQ(Apply(DeleteRangeRequest{key, end}, other_lock_token).status.ok(),
                  std::none_of(keys.begin(), keys.end(), in_both))
            << prefix << " " << key << " " << end;
      }
    }
    Apply(RemoveGuard{"m", prefix, "", ""});
  }
}

TEST_F(FencingTest, WithAuthLocksFollowThePermissionsOnKeys) {
  Apply(AddRole{"r"});
  Apply(GrantPermission{"r", {Permission::Type::kWrite, "l", ""}});
  Apply(GrantPermission{"r", {Permission::Type::kWrite, "g/", "g0"}});
  for (const std::string name : {"root", "ann", "bob"}) {
    Apply(AddUser{name, "hash", false});
    Apply(GrantRole{name, name == "root" ? name : "r"});
  }
  Acquire("secret", 3);
  Apply(AuthEnable{});
  user_ = "ann";
  const Ticket ann_ticket = Acquire("l", 1);
  EXPECT_TRUE(Apply(IfHolds(ann_ticket.token)).status.ok());
  EXPECT_TRUE(Apply(AddGuard{"l", "g/sub"}).status.ok());
  for (const CommandBody& body : std::vector<CommandBody>{MakeAcquire("m", 1), AddGuard{"l", "g"}, AddGuard{"l", "l"},
                                                          AddGuard{"m", "g/"}, BreakLock{"l", 0, "", "why"}}) {
    EXPECT_EQ(Refusal(body), Reason::kPermissionDenied) << body.index();
  }
  EXPECT_EQ(Refusal(Write(), Forced()), Reason::kPermissionDenied);
  EXPECT_EQ(m_->locks().List({"ann", m_->auth().revision()}, {"", "", "", 9, 9})->locks.size(), 1u);
  user_ = "bob";
  EXPECT_EQ(Refusal(ReleaseLock{RefOf(ann_ticket)}), Reason::kTicketOfAnother);
  EXPECT_EQ(Refusal(LeaseRevokeRequest{1}), Reason::kTicketOfAnother);
  user_ = "root";
  ExpectOnAllWritePaths(Forced(), Reason::kNone);
  EXPECT_EQ(List().incidents.at(0).user, "root");
  EXPECT_TRUE(Release(ann_ticket));
}

}  // namespace
}  // namespace quorate::coord
