#include "coord/txn/participant.h"

#include "coord/command_testing.h"
#include "coord/lock/locks_testing.h"
#include "coord/txn/precheck.h"

namespace quorate::coord::across {
namespace {

using testing::HasSubstr;

class ParticipantTest : public LockFixture {
 protected:
  ParticipantTest() { m_.Apply(RaiseFeatureLevel{kTransactionsLevel, {}}); }

  static Terms TermsOf(std::uint64_t number, Way way = Way::kVotes) {
    return {{ReplicaId(1), Incarnation(1), number}, way, {GroupId(1), GroupId(2)}, Numbered("id", number), number};
  }
  static PreparePart PartOf(const Terms& terms, TxnRequest request) {
    return {Encode(terms), std::make_shared<const TxnRequest>(std::move(request))};
  }
  static PutRequest PutOf(std::string key, std::int64_t lease = 0) {
    return MachineHarness::MakePut(std::move(key), "new", lease);
  }
  static TxnRequest Doing(std::vector<RequestOp> ops) { return {{}, std::move(ops), {}}; }

  Vote Voted(const PreparePart& part, Envelope envelope = {}) {
    const CommandOutcome outcome = Do(part, std::move(envelope));
    EXPECT_EQ(outcome.status.message(), "");
    return outcome.status.ok() ? *Decode<Vote>(std::get<PartReply>(outcome.body).bytes) : Vote();
  }
  Vote Prepare(std::uint64_t number, std::vector<RequestOp> ops) {
    return Voted(PartOf(TermsOf(number), Doing(std::move(ops))));
  }
  Stage Settle(std::uint64_t number, Move move = {Move::Verb::kFinish, Stage::kFirst}) {
    const CommandOutcome outcome = Do(SettleParts{Encode(std::vector<Step>{{TermsOf(number).attempt, move}})});
    return Decode<std::vector<Settled>>(std::get<PartReply>(outcome.body).bytes)->at(0).standing.stage;
  }
};

TEST_F(ParticipantTest, HoldsWhatItReadsAndWritesThroughAStartAndACompaction) {
  const Revision before = m_.Put("w", "old");
  Prepare(1, {RangeRequest{"r/", "r0"}, PutOf("w"), PutOf("x")});
  m_.Apply(CompactRequest{before});
  m_.Reopen();
  EXPECT_EQ(m_.Value("w"), "old");
  EXPECT_THAT(Do(PutOf("r/absent")).status.message(), HasSubstr("held by transaction id1"));
  EXPECT_EQ(Refusal(DeleteRangeRequest{"v", std::string(1, '\0')}), Reason::kHeld);
  EXPECT_EQ(Refusal(PartOf(TermsOf(2), Doing({RangeRequest{"x", ""}}))), Reason::kHeld);
  Prepare(3, {RangeRequest{"r/1", ""}, PutOf("r0")});
  const auto waits = [this](const char* key, bool serializable) {
    return !m_->participant().ObstaclesOf({}, RangeQuery{{key, ""}, {}, false, serializable}).empty();
  };
  EXPECT_TRUE(waits("w", false));
  EXPECT_FALSE(waits("w", true) || waits("r/1", false));
  EXPECT_EQ(Settle(1), Stage::kFirst);
  EXPECT_EQ(Settle(1, {Move::Verb::kFinish, Stage::kAborted}), Stage::kFirst);
  EXPECT_EQ(m_->revision(), before + 1) << "one for both keys, once";
  EXPECT_EQ(m_.Value("w") + m_.Value("x"), "newnew");
}

TEST_F(ParticipantTest, AnswersAndWritesAsAPlainTransactionDoes) {
  EXPECT_TRUE(rc::check([] {
    MachineHarness plain, rehearsed;
    for (MachineHarness* one : {&plain, &rehearsed}) {
      one->Apply(RaiseFeatureLevel{kTransactionsLevel, {}});
      for (const std::int64_t lease : {1, 2}) one->Apply(LeaseGrantRequest{lease, 60});
    }
    for (std::uint64_t number = 1; number <= 30; ++number) {
      const TxnRequest request = *rc::gen::resize(rc::kNominalSize, rc::gen::exec([] { return any::Txn(1); }));
      CommandOutcome outcome = rehearsed.Apply(PartOf(TermsOf(number, Way::kAlone), request));
      if (outcome.status.ok()) {
        const Vote vote = *Decode<Vote>(std::get<PartReply>(outcome.body).bytes);
        const bool held = vote.standing.compares_hold;
        outcome.body = TxnResponse{held, *DecodeResponses((held ? vote.first : vote.second).responses, vote.revision)};
      }
      RC_ASSERT(TextOf(outcome) == TextOf(plain.Apply(request)));
      RC_ASSERT(rehearsed->Hash(0)->hash == plain->Hash(0)->hash);
    }
  }));
}

TEST_F(ParticipantTest, WhatWasResolvedOrForgottenIsNeverPrepared) {
  EXPECT_EQ(Settle(5, {Move::Verb::kResolve}), Stage::kAborted);
  EXPECT_FALSE(Do(PartOf(TermsOf(5), {})).status.ok());
  Prepare(3, {PutOf("k")});
  Settle(5, {Move::Verb::kForget});
  m_.Reopen();
  for (const std::uint64_t number : {4, 5}) EXPECT_FALSE(Do(PartOf(TermsOf(number), {})).status.ok());
  EXPECT_EQ(Settle(3, {Move::Verb::kForget}), Stage::kPrepared);
  EXPECT_TRUE(Do(PartOf(TermsOf(6), {})).status.ok());
}

TEST_F(ParticipantTest, AKeyThatCameAndWentHasChanged) {
  const Revision seen = m_.Put("stays", "v");
  m_.Put("p/1", "v");
  m_.Delete("p/1");
  auto unchanged = [&, number = 0](const char* key, const char* end) mutable {
    PreparePart part = PartOf(TermsOf(++number, Way::kAlone), {});
    part.unchanged = {{key, end, seen}};
    return Voted(part).standing.compares_hold;
  };
  EXPECT_FALSE(unchanged("p/", "p0"));
  EXPECT_TRUE(unchanged("q/", "q0"));
  m_.Apply(CompactRequest{m_.Put("other", "v")});
  EXPECT_FALSE(unchanged("p/", "p0"));
  EXPECT_TRUE(unchanged("stays", ""));
}

TEST_F(ParticipantTest, WhoWasOvertakenNeitherWaitsNorHolds) {
  PreparePart stale = PartOf(TermsOf(2), Doing({PutOf("k")}));
  stale.unchanged = {{"k", "", m_.Put("k", "1")}};
  m_.Put("k", "2");
  Prepare(1, {PutOf("k")});
  EXPECT_FALSE(Voted(stale).standing.compares_hold);
  Settle(1);
  EXPECT_TRUE(Do(PutOf("k")).status.ok());
}

TEST_F(ParticipantTest, ALeaseThatItUsesOrWhoseKeysItHoldsEndsAfterIt) {
  m_.Put("read", "v", 1);
  Prepare(1, {RangeRequest{"read", ""}, PutOf("written", 2)});
  EXPECT_FALSE(Prepare(2, {PutOf("k", 77)}).standing.can_first);
  for (const std::int64_t lease : {1, 2}) EXPECT_EQ(Refusal(LeaseRevokeRequest{lease}), Reason::kHeld);
  for (int second = 0; second < 12; ++second) Lead();
  EXPECT_THAT(m_->Leases(), testing::UnorderedElementsAre(1, 2));
  Settle(1);
  EXPECT_EQ(m_.Value("written"), "new");
  Lead();
  EXPECT_EQ(m_.Value("read") + m_.Value("written"), "(none)(none)");
}

TEST_F(ParticipantTest, AGuardWantsItsTokenAndTheLockStaysUntilTheEnd) {
  Do(AddGuard{"l", "g/"});
  const Ticket holder = Take("l", 1);
  EXPECT_THAT(Prepare(1, {PutOf("g/a")}).first.refusal, HasSubstr("guards"));
  Envelope fenced;
  fenced.fences = {{0, "", holder.token}};
  EXPECT_TRUE(Voted(PartOf(TermsOf(2), Doing({PutOf("g/b"), PutOf("h/b")})), fenced).standing.can_first);
  Take("l", 2);
  EXPECT_EQ(Refusal(ReleaseLock{NameOf(holder)}), Reason::kHeld);
  EXPECT_EQ(Refusal(BreakLock{"l", 0, "who", "why"}), Reason::kHeld);
  EXPECT_EQ(Refusal(LeaseRevokeRequest{1}), Reason::kHeld);
  EXPECT_EQ(Refusal(AddGuard{"other", "h/"}), Reason::kHeld);
  EXPECT_EQ(Line("l"), "1|2");
  Settle(2);
  EXPECT_TRUE(Release(holder));
}

TEST_F(ParticipantTest, WhoIsTurnedAwayKeepsItsSessionsTurnAndIsNotOvertakenForEver) {
  m_.OpenSession(SessionId(20));
  Prepare(1, {PutOf("hot")});
  EXPECT_EQ(ReasonOf(m_.ApplyIn(SessionId(20), 1, PutOf("hot")).status), Reason::kHeld);
  m_.time_ns += kSecond / 10;
  Settle(1);
  EXPECT_EQ(Refusal(PartOf(TermsOf(2), Doing({PutOf("hot")}))), Reason::kHeld);
  EXPECT_TRUE(m_.ApplyIn(SessionId(20), 1, PutOf("hot")).status.ok());
  EXPECT_TRUE(m_->participant().idle());
}

TEST_F(ParticipantTest, AGateStopsOnlyPreparesAndSaysWhenItHasOpenedByItself) {
  Do(SetGate{7, 1'000});
  EXPECT_EQ(Refusal(PartOf(TermsOf(1), {})), Reason::kHeld);
  m_.Put("k", "v");
  Voted(PartOf(TermsOf(2, Way::kAlone), {}));
  EXPECT_TRUE(Do(SetGate{7, 0}).status.ok());
  Do(SetGate{8, 1'000});
  m_.time_ns += kSecond;
  Prepare(3, {});
  EXPECT_FALSE(Do(SetGate{8, 0}).status.ok());
}

TEST_F(ParticipantTest, OnlyTheSpaceThatIsAcquiredFirstLetsAPartWaitAtTheGate) {
  Do(SetGate{7, 1'000});
  Terms terms = TermsOf(1);  // This machine is `default`.
  terms.patient = true;
  const auto waits = [&] {
    const CommandOutcome outcome = Do(PartOf(terms, {}));
    EXPECT_EQ(ReasonOf(outcome.status), Reason::kHeld);
    return std::holds_alternative<PartReply>(outcome.body);
  };
  Do(RaiseFeatureLevel{kDefaultLastLevel - 1, {}});
  EXPECT_TRUE(waits());
  Do(RaiseFeatureLevel{kDefaultLastLevel, {}});
  EXPECT_FALSE(waits());
  EXPECT_EQ(FirstPlaceOf(terms, /*default_last=*/true), 1U);
  terms.groups = {GroupId(2), GroupId(3)};
  EXPECT_EQ(FirstPlaceOf(terms, /*default_last=*/true), 0U);
}

TEST_F(ParticipantTest, APrecheckRefusesWhatApplyRefusesAndWaitsForNoHeldKey) {
  Prepare(1, {PutOf("a")});
  for (const char* user : {"root", "ann"}) Do(AddUser{user, "hash", false});
  Do(AddRole{"r"});
  Do(GrantPermission{"r", {Permission::Type::kReadWrite, "a", "b"}});
  Do(GrantRole{"root", "root"});
  Do(GrantRole{"ann", "r"});
  ASSERT_TRUE(Do(AuthEnable{}).status.ok());
  const auto precheck = [this](const std::string& user, const TxnRequest& request,
                               const std::vector<Unchanged>& ranges) {
    const Identity who = user.empty() ? Identity() : Identity{user, m_->auth().revision()};
    const PartQuery query = PrecheckOf(request, ranges);
    EXPECT_FALSE(Decode<Question>(query.bytes).has_value());
    EXPECT_THAT(m_->participant().ObstaclesOf(who, query), testing::IsEmpty());
    return ReasonOf(m_->participant().Answer(who, query, nullptr).status());
  };
  EXPECT_EQ(precheck("ann", Doing({PutOf("a")}), {}), Reason::kNone);
  EXPECT_EQ(precheck("", {}, {}), Reason::kUserNameEmpty);
  EXPECT_EQ(precheck("ann", {{}, {}, {PutOf("b")}}, {}), Reason::kPermissionDenied);
  EXPECT_EQ(precheck("ann", {}, {{"a", "c", 1}}), Reason::kPermissionDenied);
}

TEST_F(ParticipantTest, ARepeatGetsItsFirstAnswerFromTheDiskWhateverAlarmsSay) {
  m_.Put("k", "old");
  const TxnRequest request = Doing({RangeRequest{"k", ""}, PutOf("k")});
  const Vote first = Voted(PartOf(TermsOf(1), request));
  Terms again = TermsOf(1);
  again.attempt.node = ReplicaId(2);
  EXPECT_EQ(Refusal(PartOf(again, {})), Reason::kHeld) << "its id";
  Settle(1);
  m_.Reopen();
  Do(AlarmRequest{true, {ReplicaId(1), AlarmType::kNoSpace}});
  EXPECT_EQ(Refusal(PartOf(TermsOf(2), request)), Reason::kNoSpace);
  const Vote repeat = Voted(PartOf(again, request));
  EXPECT_TRUE(repeat.repeated);
  EXPECT_EQ(repeat.first.responses, first.first.responses);
  ++again.digest;
  EXPECT_EQ(Do(PartOf(again, request)).status.code(), StatusCode::kAlreadyExists);
}

TEST_F(ParticipantTest, OutcomesGoAlikeWhateverIsFlushedAndTheirIdsAreExpired) {
  MachineHarness flushing, other;
  const auto both = [&](const CommandBody& body) {
    other.Apply(body);
    CommandOutcome outcome = flushing.Apply(body);
    EXPECT_EQ(flushing->StateHash(), other->StateHash());
    return outcome;
  };
  const auto run = [&](std::uint64_t number) {
    return both(PartOf(TermsOf(number, Way::kAlone), Doing({PutOf("k")})));
  };
  both(RaiseFeatureLevel{kTransactionsLevel, {}});
  for (std::uint64_t i = 1; i <= 5'000; ++i) {
    run(i * 7 % 5'000 + 1);
    if (i % 1'500 == 0) flushing.Flush();
    if (i % 3'100 == 0) flushing->participant().outcomes().Shed();
  }
  EXPECT_EQ(run(8).revision, 5'001) << "a repeat";
  both(ForgetOutcomes{4'500});
  EXPECT_LT(flushing->participant().outcomes().oldest_ms(), 2'500U) << "a part at a time";
  both(ForgetOutcomes{4'500});
  flushing.Flush();
  flushing->participant().outcomes().Shed();
  both(ForgetOutcomes{4'500});
  EXPECT_EQ(flushing->participant().outcomes().oldest_ms(), 4'500U);
  EXPECT_THAT(run(4'499).status.message(), HasSubstr("expired"));
  EXPECT_EQ(run(4'500).revision, 5'001);
  EXPECT_EQ(flushing->StateHash(), flushing.WalkedHash());
}

TEST_F(ParticipantTest, OutcomesFillTheirQuotaThroughAStartUntilTheyAreForgotten) {
  m_.Put("k", std::string(1'000, 'v'));
  const auto reading = [](const Terms& terms) { return PartOf(terms, Doing({RangeRequest{"k", ""}})); };
  const auto meets = [&](const Terms& terms) { return m_->participant().MeetsOutcomeQuota(reading(terms), 2'000); };
  for (const std::uint64_t number : {1, 2}) {
    EXPECT_FALSE(meets(TermsOf(3)));
    Voted(reading(TermsOf(number, Way::kAlone)));
  }
  const std::uint64_t bytes = m_->participant().outcomes().bytes();
  m_.Reopen();
  EXPECT_EQ(m_->participant().outcomes().bytes(), bytes);
  EXPECT_TRUE(meets(TermsOf(3)));
  Terms unkept = TermsOf(3);
  unkept.made_ms = 0;
  EXPECT_FALSE(meets(unkept));
  Do(ForgetOutcomes{3});
  EXPECT_EQ(m_->participant().outcomes().bytes(), 0U);
}

TEST_F(ParticipantTest, ASnapshotsQuestionWaitsForThoseThatWrite) {
  const auto obstacles = [this](const Question& question) {
    return m_->participant().ObstaclesOf(ServerIdentity(), PartQuery{Encode(question)});
  };
  Prepare(1, {RangeRequest{"r", ""}});
  Prepare(2, {PutOf("w")});
  Prepare(3, {DeleteRangeRequest{"x", "y"}});
  EXPECT_THAT(obstacles({.since = 1}), testing::ElementsAre(TermsOf(2).attempt, TermsOf(3).attempt));
  EXPECT_THAT(obstacles({}), testing::IsEmpty());
}

TEST_F(ParticipantTest, ItsRowsAndStepsNeverChange) {
  Prepare(3, {PutOf("k")});
  Settle(3);
  Settle(3, {Move::Verb::kForget});
  Prepare(4, {RangeRequest{"k", ""}, DeleteRangeRequest{"a", "b"}});
  Do(SetGate{7, 1});
  const auto hex = [](std::string_view bytes) {
    std::string digits;
    for (const unsigned char byte : bytes)
      digits.append({"0123456789abcdef"[byte >> 4], "0123456789abcdef"[byte & 15]});
    return digits;
  };
  std::string rows;
  for (const replica::SnapshotRow& row : m_.Rows(*m_->OpenSnapshot())) {
    if (row.table == 8 || row.table == 9) rows += hex(row.key) + " " + hex(row.value.view()) + "\n";
  }
  EXPECT_EQ(rows,
            "63210000000000000007 010000c0843d00\n"
            "69000000000000000100000000000000010000000000000004 010101040202010203696434040000000101010100000f0000"
            "030100016b00010101610162040103696434000101016101620012020101016b036e6577040402000002030000000100\n"
            "6d0000000000000001 01010103\n"
            "62 010003eb07\n"
            "6f0000000000000003696433 010001010403010200\n");
  EXPECT_EQ(hex(Encode(std::vector<Step>{{TermsOf(3).attempt, {Move::Verb::kFinish, Stage::kSecond, 5}, "r"}})),
            "01010101030403050172");
}

TEST_F(ParticipantTest, RetryOfBlockedWriteDoesNotExtendTheTimeInWhichPreparesOvertakeIt) {
  constexpr std::uint64_t kMillisecondNs = 1'000'000;
  Prepare(1, {PutOf("hot")});
  EXPECT_EQ(Refusal(PutOf("hot")), Reason::kHeld);
  m_.time_ns += 40 * kMillisecondNs;
  EXPECT_EQ(Refusal(PutOf("hot")), Reason::kHeld);
  // Prepares may overtake the write for 50 ms, counted from its first refusal.
  m_.time_ns += 20 * kMillisecondNs;
  Settle(1);
  EXPECT_EQ(Refusal(PartOf(TermsOf(2), Doing({PutOf("hot")}))), Reason::kHeld);
  EXPECT_EQ(Refusal(PutOf("hot")), Reason::kNone);
}

TEST_F(ParticipantTest, LeaseQueryWaitsForPreparedPartOnlyIfItListsKeysThatThePartChanges) {
  const auto blockers = [this](std::int64_t lease, bool with_keys) {
    return m_->participant().ObstaclesOf(ServerIdentity(), LeaseQuery{lease, with_keys});
  };
  m_.Put("leased", "v", 1);
  Prepare(1, {DeleteRangeRequest{"leased", ""}});
  EXPECT_THAT(blockers(1, true), testing::ElementsAre(TermsOf(1).attempt));
  EXPECT_THAT(blockers(1, false), testing::IsEmpty());
  EXPECT_THAT(blockers(2, true), testing::IsEmpty());
  Settle(1);
  EXPECT_THAT(blockers(1, true), testing::IsEmpty());
}

}  // namespace
}  // namespace quorate::coord::across
