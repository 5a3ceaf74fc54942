// Users, roles, tokens and who may do what, through the machine: etcd's rules and errors to the letter.
#include "coord/auth/auth.h"

#include <gmock/gmock.h>

#include "base/time_units.h"
#include "coord/machine_backend.h"
#include "coord/machine_test_util.h"

namespace quorate::coord {
namespace {

using testing::ElementsAre;

constexpr const char* kDenied = "etcdserver: permission denied";
constexpr const char* kNobody = "etcdserver: user name is empty";
constexpr const char* kOld = "etcdserver: revision of auth store is old";
constexpr const char* kBadManagement = "etcdserver: invalid auth management";
const std::string kOpen(1, '\0');

class AuthTest : public testing::Test {
 protected:
  AuthTest() {
    m_.check_hash = true;
    EXPECT_EQ(Do(RaiseFeatureLevel{kFeatureLevelMax, {}}), "ok");
  }
  CommandOutcome Send(CommandBody body, const Identity& who) {
    Command command;
    command.envelope.cluster_time_ns = m_.time_ns;
    command.envelope.principal = who.principal;
    command.envelope.auth_revision = who.auth_revision;
    command.body = std::move(body);
    return m_.ApplyEncoded(Bytes(EncodeCommand(command)));
  }
  std::string DoAs(const Identity& who, CommandBody body) {
    const CommandOutcome outcome = Send(std::move(body), who);
    return outcome.status.ok() ? "ok" : outcome.status.message();
  }
  std::string Do(CommandBody body) { return DoAs({}, std::move(body)); }
  Identity As(const std::string& user) { return {user, m_->auth().revision()}; }

  void Role(const std::string& name, std::vector<Permission> permissions) {
    EXPECT_EQ(DoAs(As("root"), AddRole{name}), "ok");
    for (Permission& permission : permissions) {
      EXPECT_EQ(DoAs(As("root"), GrantPermission{name, std::move(permission)}), "ok");
    }
  }
  void User(const std::string& name, const std::vector<std::string>& roles) {
    EXPECT_EQ(DoAs(As("root"), AddUser{name, "hash of " + name, false}), "ok");
    for (const std::string& role : roles) EXPECT_EQ(DoAs(As("root"), GrantRole{name, role}), "ok");
  }
  // root, and u who may read and write [a, b), read [b, c) and write [c, d).
  void Begin() {
    User("root", {"root"});
    Role("r", {{Permission::Type::kReadWrite, "a", "b"},
               {Permission::Type::kRead, "b", "c"},
               {Permission::Type::kWrite, "c", "d"}});
    User("u", {"r"});
    EXPECT_EQ(Do(AuthEnable{}), "ok");
  }
  static PutRequest Put(std::string key, std::int64_t lease = 0, bool prev_kv = false) {
    PutRequest put = MachineHarness::MakePut(std::move(key), "v", lease);
    put.prev_kv = prev_kv;
    return put;
  }
  static RangeRequest Range(std::string key, std::string end = {}) {
    RangeRequest range;
    range.key = std::move(key);
    range.end = std::move(end);
    return range;
  }
  static TxnRequest Txn(RequestOp success, std::vector<RequestOp> failure = {}) {
    TxnRequest txn;
    txn.success = {std::move(success)};
    txn.failure = std::move(failure);
    return txn;
  }
  static RequestOp Nested(TxnRequest txn) { return std::make_shared<const TxnRequest>(std::move(txn)); }
  std::string ReadAs(const Identity& who, const RangeRequest& range) {
    std::string said = "no answer";
    m_->ReadRange(who, range, OnRangeResponse([&](const Result<RangeResponse>& response) {
                    said = response.ok() ? "ok" : response.status().message();
                  }));
    return said;
  }

  MachineHarness m_;
};

TEST_F(AuthTest, UsersAndRolesAreKeptAsEtcdKeepsThem) {
  EXPECT_EQ(m_->auth().revision(), 1u);
  EXPECT_EQ(Do(AddUser{"", "h", false}), kNobody);
  EXPECT_EQ(Do(AddUser{"u", "h", false}), "ok");
  EXPECT_EQ(Do(AddUser{"u", "h", false}), "etcdserver: user name already exists");
  EXPECT_EQ(Do(AddRole{""}), "etcdserver: role name is empty");
  EXPECT_EQ(Do(AddRole{"r"}), "ok");
  EXPECT_EQ(Do(AddRole{"r"}), "etcdserver: role name already exists");
  EXPECT_EQ(Do(GrantRole{"nobody", "r"}), "etcdserver: user name not found");
  EXPECT_EQ(Do(GrantRole{"u", "no role"}), "etcdserver: role name not found");
  EXPECT_EQ(Do(GrantRole{"u", "root"}), "ok") << "it need not be there";
  EXPECT_EQ(Do(GrantRole{"u", "r"}), "ok");
  EXPECT_EQ(Do(GrantRole{"u", "r"}), "ok");
  EXPECT_EQ(m_->auth().revision(), 5u) << "what changes nothing takes no revision";
  EXPECT_THAT(m_->auth().FindUser("u")->roles, ElementsAre("r", "root"));
  EXPECT_EQ(Do(RevokeRole{"u", "no role"}), "etcdserver: role is not granted to the user");
  EXPECT_EQ(Do(RevokeRole{"u", "root"}), "ok");
  EXPECT_EQ(Do(ChangePassword{"nobody", "h"}), "etcdserver: user name not found");
  EXPECT_EQ(Do(ChangePassword{"u", "h2"}), "ok");
  EXPECT_EQ(m_->auth().FindUser("u")->password_hash, "h2");
  EXPECT_EQ(Do(DeleteRole{"r"}), "ok");
  EXPECT_THAT(m_->auth().FindUser("u")->roles, ElementsAre());
  EXPECT_EQ(Do(DeleteRole{"r"}), "etcdserver: role name not found");
  EXPECT_EQ(Do(DeleteUser{"u"}), "ok");
  EXPECT_EQ(Do(DeleteUser{"u"}), "etcdserver: user name not found");
  EXPECT_EQ(m_->revision(), 1) << "none of this is in the keyspace";
}

TEST_F(AuthTest, PermissionsAreRangesOfARole) {
  EXPECT_EQ(Do(AddRole{"r"}), "ok");
  const auto grant = [&](std::string key, std::string end, Permission::Type type = Permission::Type::kRead) {
    return Do(GrantPermission{"r", {type, std::move(key), std::move(end)}});
  };
  EXPECT_EQ(grant("b", ""), "ok");
  EXPECT_EQ(grant("a", kOpen), "ok");
  EXPECT_EQ(grant("a", "b"), "ok");
  EXPECT_EQ(grant("b", "", Permission::Type::kReadWrite), "ok");
  EXPECT_EQ(grant("b", "a"), kBadManagement);
  EXPECT_EQ(grant("b", "b"), kBadManagement);
  EXPECT_EQ(grant("", "b"), kBadManagement);
  EXPECT_EQ(grant("b", "", static_cast<Permission::Type>(3)), kBadManagement);
  EXPECT_EQ(Do(GrantPermission{"no role", {Permission::Type::kRead, "a", ""}}), "etcdserver: role name not found");
  EXPECT_THAT(m_->auth().roles().at("r"), ElementsAre(Permission{Permission::Type::kRead, "a", kOpen},
                                                      Permission{Permission::Type::kRead, "a", "b"},
                                                      Permission{Permission::Type::kReadWrite, "b", ""}));
  EXPECT_EQ(Do(RevokePermission{"r", "a", "c"}), "etcdserver: permission is not granted to the role");
  EXPECT_EQ(Do(RevokePermission{"r", "a", "b"}), "ok");
  EXPECT_EQ(m_->auth().roles().at("r").size(), 2u);
}

TEST_F(AuthTest, ItIsEnabledOnlyWithARootThatMayEverything) {
  EXPECT_EQ(Do(AuthEnable{}), "etcdserver: root user does not exist");
  EXPECT_EQ(Do(AddUser{"root", "h", false}), "ok");
  EXPECT_EQ(Do(AuthEnable{}), "etcdserver: root user does not have root role");
  EXPECT_EQ(Do(GrantRole{"root", "root"}), "ok");
  const std::uint64_t before = m_->auth().revision();
  EXPECT_EQ(Do(AuthEnable{}), "ok");
  EXPECT_EQ(m_->auth().revision(), before);
  EXPECT_EQ(Do(AuthEnable{}), kNobody);
  EXPECT_EQ(DoAs(As("root"), AuthEnable{}), "ok");
  EXPECT_EQ(DoAs(As("root"), DeleteUser{"root"}), kBadManagement);
  EXPECT_EQ(DoAs(As("root"), DeleteRole{"root"}), kBadManagement);
  EXPECT_EQ(DoAs(As("root"), RevokeRole{"root", "root"}), kBadManagement);
  EXPECT_EQ(DoAs(As("root"), AuthDisable{}), "ok");
  EXPECT_EQ(m_->auth().revision(), before + 1);
  EXPECT_EQ(Do(DeleteUser{"root"}), "ok");
}

TEST_F(AuthTest, KeysAreCheckedAgainWhenExecuted) {
  Begin();
  EXPECT_EQ(Do(Put("a")), kNobody);
  EXPECT_EQ(DoAs({"nobody", m_->auth().revision()}, Put("a")), kDenied);
  EXPECT_EQ(DoAs(As("u"), Put("a")), "ok");
  EXPECT_EQ(DoAs(As("u"), Put("b")), kDenied);
  EXPECT_EQ(DoAs(As("u"), Put("c")), "ok");
  EXPECT_EQ(DoAs(As("u"), Put("c", 0, true)), kDenied) << "its previous value may not be read";
  EXPECT_EQ(DoAs(As("u"), Put("a", 0, true)), "ok");
  EXPECT_EQ(DoAs(As("root"), Put("b")), "ok");
  EXPECT_EQ(DoAs(As("u"), DeleteRangeRequest{"a", "b", false}), "ok");
  EXPECT_EQ(DoAs(As("u"), DeleteRangeRequest{"a", "c", false}), kDenied);
  EXPECT_EQ(DoAs(As("u"), DeleteRangeRequest{"c", "d", true}), kDenied);
  EXPECT_EQ(ReadAs(As("u"), Range("a", "c")), "ok") << "two permissions together";
  EXPECT_EQ(ReadAs(As("u"), Range("a", "d")), kDenied);
  EXPECT_EQ(ReadAs(As("u"), Range("a", kOpen)), kDenied);
  EXPECT_EQ(ReadAs({}, Range("a")), kNobody);
  EXPECT_EQ(ReadAs(As("root"), Range(kOpen, kOpen)), "ok");
}

TEST_F(AuthTest, WhatWasEstablishedAtAnOlderRevisionNoLongerCounts) {
  Begin();
  const Identity before = As("u");
  EXPECT_EQ(DoAs(As("root"), AddRole{"other"}), "ok");
  EXPECT_EQ(DoAs(before, Put("a")), kOld);
  EXPECT_EQ(DoAs(before, LeaseGrantRequest{1, 60}), kOld);
  EXPECT_EQ(ReadAs(before, Range("a")), kOld);
  EXPECT_EQ(DoAs(As("u"), Put("a")), "ok");
  const Identity root = As("root");
  EXPECT_EQ(DoAs(root, AddRole{"third"}), "ok");
  EXPECT_EQ(DoAs(root, AddRole{"fourth"}), "ok") << "administration is not held to it, as in etcd";
}

TEST_F(AuthTest, OnlyRootAdministers) {
  Begin();
  const auto bodies = [] {
    return std::vector<CommandBody>{AuthEnable{},
                                    AuthDisable{},
                                    AddUser{"n", "h", false},
                                    DeleteUser{"n"},
                                    ChangePassword{"u", "h"},
                                    GrantRole{"u", "root"},
                                    RevokeRole{"u", "r"},
                                    AddRole{"n"},
                                    DeleteRole{"r"},
                                    GrantPermission{"r", {Permission::Type::kRead, "x", ""}},
                                    RevokePermission{"r", "a", "b"},
                                    CompactRequest{1},
                                    AddMember{ReplicaId(9), {"u"}, false},
                                    RemoveMember{ReplicaId(9)},
                                    UpdateMember{ReplicaId(9), {"u"}},
                                    PromoteMember{ReplicaId(9)},
                                    ReplaceMember{ReplicaId(9), ReplicaId(8), {"u"}},
                                    AlarmRequest{true, {ReplicaId(9), AlarmType::kNoSpace}}};
  };
  const std::uint64_t hash = m_->StateHash();
  for (CommandBody& body : bodies()) EXPECT_EQ(Do(std::move(body)), kNobody);
  for (CommandBody& body : bodies()) EXPECT_EQ(DoAs(As("u"), std::move(body)), kDenied);
  for (CommandBody& body : bodies()) {
    EXPECT_EQ(DoAs({"gone", m_->auth().revision()}, std::move(body)), "etcdserver: user name not found");
  }
  EXPECT_EQ(m_->StateHash(), hash);
  EXPECT_EQ(DoAs(ServerIdentity(), AlarmRequest{true, {ReplicaId(9), AlarmType::kNoSpace}}), "ok");
}

TEST_F(AuthTest, WhatTheServerLogsItselfNeedsNoUser) {
  Begin();
  EXPECT_EQ(Do(AdvanceTime{}), "ok");
  EXPECT_EQ(Do(ExpireRequest{{1}}), "ok");
  EXPECT_EQ(Do(ExpireTokens{}), "ok");
  EXPECT_EQ(Do(RaiseFeatureLevel{kFeatureLevelMax, {}}), "ok");
}

TEST_F(AuthTest, TransactionsAreCheckedInBothBranchesAndAllTheWayDown) {
  Begin();
  EXPECT_EQ(DoAs(As("u"), Txn(Put("a"), {Put("a")})), "ok");
  EXPECT_EQ(DoAs(As("u"), Txn(Put("a"), {Put("x")})), kDenied) << "the branch that is not taken";
  EXPECT_EQ(DoAs(As("u"), Txn(Nested(Txn(Put("a"), {Put("a1")})))), "ok");
  EXPECT_EQ(DoAs(As("u"), Txn(Nested(Txn(Nested(Txn(Put("x"))))))), kDenied);
  EXPECT_EQ(DoAs(As("u"), Txn(Put("a"), {Nested(Txn(Range("x")))})), kDenied);
  EXPECT_EQ(DoAs(As("u"), Txn(Nested(Txn(DeleteRangeRequest{"a", "z", false})))), kDenied);
  TxnRequest compares = Txn(Put("a"));
  compares.compares.push_back({Compare::Result::kEqual, Compare::Target::kVersion, "c", "", 0, ""});
  EXPECT_EQ(DoAs(As("u"), compares), kDenied) << "what is compared is read";
  EXPECT_EQ(DoAs(As("u"), Txn(Nested(compares))), kDenied);
  compares.compares[0].key = "b";
  EXPECT_EQ(DoAs(As("u"), Txn(Nested(compares))), "ok");
  EXPECT_EQ(DoAs(As("u"), TxnRequest{}), "ok");
  EXPECT_EQ(Do(TxnRequest{}), kNobody);
}

TEST_F(AuthTest, WhoTouchesALeaseMustHaveSayOverItsKeys) {
  Begin();
  EXPECT_EQ(Do(LeaseGrantRequest{1, 60}), kNobody);
  EXPECT_EQ(DoAs(As("u"), LeaseGrantRequest{1, 60}), "ok");
  EXPECT_EQ(m_->access().CheckLeaseKeys({}, 1).message(), kNobody) << "although it has none yet";
  EXPECT_EQ(DoAs(As("u"), Put("a", 1)), "ok");
  EXPECT_EQ(DoAs(As("u"), LeaseRenewRequest{1}), "ok");
  EXPECT_EQ(DoAs(As("root"), Put("x", 1)), "ok");
  EXPECT_EQ(DoAs(As("u"), Put("a1", 1)), kDenied);
  EXPECT_EQ(DoAs(As("u"), Txn(Nested(Txn(Put("a1", 1))))), kDenied);
  EXPECT_EQ(DoAs(As("u"), LeaseRenewRequest{1}), kDenied);
  EXPECT_EQ(DoAs(As("u"), LeaseRevokeRequest{1}), kDenied);
  EXPECT_EQ(m_->access().CheckLeaseKeys(As("u"), 1).message(), kDenied);
  EXPECT_EQ(m_->access().CheckAllLeases(As("u")).message(), kDenied);
  EXPECT_TRUE(m_->access().CheckAllLeases(As("root")).ok());
  EXPECT_EQ(DoAs(As("root"), DeleteRangeRequest{"x", "", false}), "ok");
  EXPECT_TRUE(m_->access().CheckLeaseKeys(As("u"), 1).ok());
  EXPECT_EQ(DoAs(As("u"), LeaseRevokeRequest{1}), "ok");
  EXPECT_EQ(DoAs(As("u"), LeaseRevokeRequest{1}), "etcdserver: requested lease not found");
}

TEST_F(AuthTest, TokensLiveFromTheirLastUseOn) {
  Begin();
  m_.time_ns = kSecond;
  const CommandOutcome given = Send(AssignToken{"u", "digest", 10'000}, {"", m_->auth().revision()});
  ASSERT_TRUE(given.status.ok()) << given.status.message();
  const LogIndex index = std::get<AssignTokenResponse>(given.body).index;
  EXPECT_EQ(index, m_->applied());
  ASSERT_NE(m_->FindToken(index, "digest"), nullptr);
  EXPECT_EQ(m_->FindToken(index, "digest")->user, "u");
  EXPECT_EQ(m_->FindToken(index, "another"), nullptr);
  EXPECT_EQ(m_->FindToken(index.Next(), "digest"), nullptr);
  m_.time_ns = 10 * kSecond;
  EXPECT_EQ(Do(RenewTokens{{index, index.Next()}}), "ok");
  m_.time_ns = 19 * kSecond;
  EXPECT_EQ(Do(AdvanceTime{}), "ok");
  ASSERT_NE(m_->FindToken(index, "digest"), nullptr);
  EXPECT_EQ(m_->TokenLifeLeftMs(*m_->FindToken(index, "digest")), 1'000u);
  m_.Reopen();
  ASSERT_NE(m_->FindToken(index, "digest"), nullptr) << "after a restart";
  m_.time_ns = 20 * kSecond;
  EXPECT_EQ(Do(RenewTokens{{index}}), "ok") << "too late";
  EXPECT_EQ(m_->FindToken(index, "digest"), nullptr);
  EXPECT_FALSE(m_->auth().tokens().empty());
  EXPECT_EQ(Do(ExpireTokens{}), "ok");
  EXPECT_TRUE(m_->auth().tokens().empty());
}

TEST_F(AuthTest, ATokenIsOfThePasswordThatWasShown) {
  Begin();
  const std::uint64_t checked_at = m_->auth().revision();
  EXPECT_EQ(DoAs(As("root"), ChangePassword{"u", "h2"}), "ok");
  EXPECT_EQ(DoAs({"", checked_at}, AssignToken{"u", "digest", 10'000}), kOld);
  const Identity now{"", m_->auth().revision()};
  EXPECT_EQ(DoAs(now, AssignToken{"u", "digest", 10'000}), "ok");
  EXPECT_EQ(DoAs(now, AssignToken{"root", "digest", 10'000}), "ok");
  EXPECT_EQ(m_->auth().tokens().size(), 2u);
  EXPECT_EQ(DoAs(As("root"), ChangePassword{"u", "h3"}), "ok");
  EXPECT_EQ(m_->auth().tokens().size(), 1u) << "they went with the old password";
  EXPECT_EQ(DoAs(As("root"), AuthDisable{}), "ok");
  EXPECT_TRUE(m_->auth().tokens().empty());
  EXPECT_EQ(DoAs({"", m_->auth().revision()}, AssignToken{"u", "digest", 10'000}),
            "etcdserver: authentication is not enabled");
}

TEST_F(AuthTest, TheLeaderAsksForTokensToEnd) {
  Begin();
  m_.time_ns = kSecond;
  EXPECT_EQ(DoAs({"", m_->auth().revision()}, AssignToken{"u", "digest", 2'000}), "ok");
  EXPECT_TRUE(m_->Due(kSecond).empty()) << "who does not lead asks for nothing";
  consensus::Leadership leadership;
  leadership.role = consensus::Role::kLeader;
  leadership.established = true;
  m_->OnLeadership(leadership, 100 * kSecond);
  EXPECT_TRUE(m_->Due(101 * kSecond).empty());
  const std::vector<Command> due = m_->Due(102 * kSecond);
  ASSERT_EQ(due.size(), 1u);
  EXPECT_TRUE(std::holds_alternative<ExpireTokens>(due[0].body));
}

TEST_F(AuthTest, BelowItsLevelNoneOfThisExists) {
  MachineHarness m;
  for (CommandBody body : {CommandBody(AuthEnable{}), CommandBody(AddUser{"u", "h", false}), CommandBody(AddRole{"r"}),
                           CommandBody(AssignToken{"u", "d", 1})}) {
    EXPECT_EQ(m.Apply(std::move(body)).status.message(), "etcdserver: not capable");
  }
  EXPECT_EQ(m.Apply(RaiseFeatureLevel{kAuthLevel, {}}).status.message(), "");
  EXPECT_TRUE(m.Apply(AddRole{"r"}).status.ok());
}

TEST_F(AuthTest, ASnapshotAndARestartBringItAllAlong) {
  Begin();
  m_.time_ns = kSecond;
  const CommandOutcome given = Send(AssignToken{"u", "digest", 10'000}, {"", m_->auth().revision()});
  const LogIndex token = std::get<AssignTokenResponse>(given.body).index;
  MachineHarness other;
  const std::shared_ptr<replica::SnapshotSource> source = m_->OpenSnapshot();
  ASSERT_TRUE(other.Install(m_.Rows(*source), m_->applied(), m_->StateHash()).ok());
  m_.Reopen();
  for (MachineHarness* m : {&other, &m_}) {
    EXPECT_EQ((*m)->StateHash(), m_->StateHash());
    EXPECT_EQ(m->WalkedHash(), m_->StateHash());
    EXPECT_TRUE((*m)->auth().enabled());
    EXPECT_EQ((*m)->auth().revision(), m_->auth().revision());
    EXPECT_EQ((*m)->auth().FindUser("u")->password_hash, "hash of u");
    EXPECT_EQ((*m)->auth().roles().at("r").size(), 3u);
    EXPECT_NE((*m)->FindToken(token, "digest"), nullptr);
    EXPECT_TRUE((*m)->access().CheckRead(As("u"), "b", "").ok());
    EXPECT_FALSE((*m)->access().CheckRead(As("u"), "c", "").ok());
  }
}

TEST_F(AuthTest, LockIsVisibleWithReadOrWritePermissionOnItsName) {
  Begin();
  EXPECT_TRUE(m_->access().CheckSeesLock(As("u"), "a").ok());
  EXPECT_TRUE(m_->access().CheckSeesLock(As("u"), "b").ok()) << "the user may only read this key";
  EXPECT_TRUE(m_->access().CheckSeesLock(As("u"), "c").ok()) << "the user may only write this key";
  EXPECT_EQ(m_->access().CheckSeesLock(As("u"), "d").message(), kDenied);
}

// A backend that has no log, and records the tokens that it is asked to renew.
class RenewalRecordingBackend final : public MachineBackend {
 public:
  explicit RenewalRecordingBackend(Machine& machine) : machine_(machine) {}

  Machine& machine() override { return machine_; }
  std::vector<MemberInfo> members() const override { return {}; }
  ClusterView cluster() const override { return {}; }
  void ReadBarrier(const RequestContext&, std::function<void(Status)>) override { ADD_FAILURE(); }
  void ResumeWatches() override {}
  void MoveLeader(const RequestContext&, ReplicaId, std::function<void(Status)>) override { ADD_FAILURE(); }
  Result<std::unique_ptr<SnapshotDownload>> OpenSnapshot(SnapshotFormat) override {
    return Status::Unavailable("this backend has no snapshots");
  }

  std::vector<std::pair<std::uint64_t, std::uint64_t>> renewals;  // The token's index and its TTL in milliseconds.

 private:
  void ProposeAs(const Identity&, const RequestContext&, Command&&, Done&&) override { ADD_FAILURE(); }
  void Post(std::function<void()>) override { ADD_FAILURE(); }
  void OnTokenUsed(LogIndex token, std::uint64_t ttl_ms) override { renewals.emplace_back(token.value, ttl_ms); }

  Machine& machine_;
};

TEST_F(AuthTest, UsedTokenIsRenewedOnceATenthOfItsTtlHasPassedOrIfItEndsSoon) {
  struct Case {
    std::uint64_t ttl_ms, age_ms;
    bool is_renewed;
  };
  Begin();
  for (const Case& use : {Case{300'000, 29'000, false}, Case{300'000, 30'000, true}, Case{5'000, 0, true}}) {
    m_.time_ns += kSecond;
    ASSERT_EQ(DoAs({"", m_->auth().revision()}, AssignToken{"u", "digest", use.ttl_ms}), "ok");
    const LogIndex token = m_->applied();
    m_.time_ns += use.age_ms * kMillisecond;
    EXPECT_EQ(Do(AdvanceTime{}), "ok");

    RenewalRecordingBackend backend(m_.machine());
    RequestContext context;
    context.who = TokenCredential{token, "digest"};
    bool admitted = false;
    backend.Admit(context, Privilege::kUser,
                  [&](const AuthResult& result) { admitted = result.status.ok() && result.user == "u"; });
    EXPECT_TRUE(admitted);
    EXPECT_EQ(backend.renewals, decltype(backend.renewals)(use.is_renewed ? 1 : 0, {token.value, use.ttl_ms}));
  }
}

}  // namespace
}  // namespace quorate::coord
