// Tests one space as a participant in cross-space transactions: intent locks, votes, reservations, gates and stored
// outcomes.
#include "coord/txn/participant.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/command_testing.h"
#include "coord/lock/fencing.h"
#include "coord/lock/locks_testing.h"
#include "coord/txn/errors.h"
#include "coord/txn/precheck.h"

namespace quorate::coord::cross_space {
namespace {

using testing::HasSubstr;

class ParticipantTest : public LockFixture {
 protected:
  ParticipantTest() { m_.Apply(RaiseFeatureLevel{kTransactionsLevel, {}}); }

  static AttemptSpec MakeSpec(std::uint64_t number, CommitMode mode = CommitMode::kByVotes) {
    return {{NodeId(1), Incarnation(1), number}, mode, {GroupId(1), GroupId(2)}, Numbered("id", number), number};
  }
  static PreparePart MakePart(const AttemptSpec& spec, TxnRequest request) {
    return {Encode(spec), std::make_shared<const TxnRequest>(std::move(request))};
  }
  static PutRequest MakePut(std::string key, std::int64_t lease = 0) {
    return MachineHarness::MakePut(std::move(key), "new", lease);
  }
  static TxnRequest MakeTxn(std::vector<RequestOp> ops) { return {{}, std::move(ops), {}}; }

  Vote VoteOn(const PreparePart& part, Envelope envelope = {}) {
    const CommandOutcome outcome = Apply(part, std::move(envelope));
    EXPECT_EQ(outcome.status.message(), "");
    return outcome.status.ok() ? *Decode<Vote>(std::get<PartReply>(outcome.body).bytes) : Vote();
  }
  Vote Prepare(std::uint64_t number, std::vector<RequestOp> ops) {
    return VoteOn(MakePart(MakeSpec(number), MakeTxn(std::move(ops))));
  }
  Stage ApplyAction(std::uint64_t number, Action action = {Action::Type::kFinish, Stage::kCommittedSuccess}) {
    const CommandOutcome outcome =
        Apply(ApplyPartActions{Encode(std::vector<PartAction>{{MakeSpec(number).attempt, action}})});
    return Decode<std::vector<PartActionResult>>(std::get<PartReply>(outcome.body).bytes)->at(0).state.stage;
  }
  // Creates the users root and ann. Ann may read and write the keys that start with "a".
  void EnableAuth() {
    for (const char* user : {"root", "ann"}) Apply(AddUser{user, "hash", false});
    Apply(AddRole{"r"});
    Apply(GrantPermission{"r", {Permission::Type::kReadWrite, "a", "b"}});
    Apply(GrantRole{"root", "root"});
    Apply(GrantRole{"ann", "r"});
    ASSERT_TRUE(Apply(AuthEnable{}).status.ok());
  }
  Identity User(const char* name) { return {name, m_->auth().revision()}; }
  static PartQuery MakeRead(std::vector<RequestOp> ops, std::vector<UnchangedRange> unchanged = {}) {
    Writer part;
    EncodeBody(PreparePart{{}, std::make_shared<const TxnRequest>(MakeTxn(std::move(ops))), std::move(unchanged)},
               &part);
    return {Encode(PartReadRequest{std::move(part).Take()})};
  }
  Result<Vote> ReadPart(const TxnRequest& request, Revision since = 0) {
    Writer part;
    EncodeBody(MakePart({}, request), &part);
    const auto reply = m_->participant().AnswerQuery({}, {Encode(PartReadRequest{part.str(), since})}, nullptr);
    RETURN_IF_ERROR(reply.status());
    return Decode<Vote>(reply->bytes).value();
  }
  // Expects that `body` is refused, and returns the attempt or reservation that it may wait for.
  std::optional<AttemptId> BlockerOf(const CommandBody& body) {
    const CommandOutcome outcome = Apply(body);
    EXPECT_EQ(outcome.status.reason(), Reason::kHeld);
    const auto* reply = std::get_if<PartReply>(&outcome.body);
    return reply == nullptr ? std::nullopt : std::optional(Decode<BlockedCommand>(reply->bytes).value().blocker);
  }
  static Compare VersionIs(std::string key, std::int64_t version) {
    return {Compare::Result::kEqual, Compare::Target::kVersion, std::move(key), "", version, ""};
  }
  static RequestOp Nested(TxnRequest request) { return std::make_shared<const TxnRequest>(std::move(request)); }
  std::string LocksOf(std::uint64_t number) {  // "!" marks an exclusive lock.
    const IntentLocks& locks = m_->participant().intents().all().at(MakeSpec(number).attempt).locks;
    std::string text;
    for (const IntentLock& lock : locks) text.append(lock.key).append(lock.exclusive ? "! " : " ");
    return text;
  }
  // Expects that a part gives the same responses and keys as an ordinary transaction.
  static void ExpectSameAsTxn(const TxnRequest& request) {
    MachineHarness plain, dry_run;
    for (MachineHarness* machine : {&plain, &dry_run}) {
      machine->Apply(RaiseFeatureLevel{kTransactionsLevel, {}});
      for (const std::int64_t lease : {1, 2}) machine->Apply(LeaseGrantRequest{lease, 60});
      for (const char* value : {"bz", "dy", "fa", "hb", "jc", "dx"}) machine->Put({value, 1}, value + 1, 1);
      machine->Reopen();
    }
    CommandOutcome outcome = dry_run.Apply(MakePart(MakeSpec(1, CommitMode::kSingleSpace), request));
    if (outcome.status.ok()) {
      const Vote vote = Decode<Vote>(std::get<PartReply>(outcome.body).bytes).value();
      const bool succeeded = vote.state.stage == Stage::kCommittedSuccess;
      EXPECT_FALSE(vote.repeated);
      outcome.body = TxnResponse{
          succeeded, DecodeResponses((succeeded ? vote.success : vote.failure).responses, vote.revision).value()};
    }
    EXPECT_EQ(OutcomeToString(outcome), OutcomeToString(plain.Apply(request)));
    for (MachineHarness* machine : {&plain, &dry_run}) machine->Apply(LeaseRevokeRequest{1});
    EXPECT_EQ(dry_run->Hash(0)->hash, plain->Hash(0)->hash);
  }
};

TEST_F(ParticipantTest, IntentLocksSurviveRestartAndCompaction) {
  const Revision before = m_.Put("w", "old");
  Prepare(1, {RangeRequest{"r/", "r0"}, MakePut("w"), MakePut("x")});
  m_.Apply(CompactRequest{before});
  m_.Reopen();
  EXPECT_EQ(m_.Value("w"), "old");
  EXPECT_THAT(Apply(MakePut("r/absent")).status.message(), HasSubstr("held by transaction id1"));
  EXPECT_EQ(Refusal(DeleteRangeRequest{"v", std::string(1, '\0')}), Reason::kHeld);
  EXPECT_EQ(Refusal(MakePart(MakeSpec(2), MakeTxn({RangeRequest{"x", ""}}))), Reason::kHeld);
  Prepare(3, {RangeRequest{"r/1", ""}, MakePut("r0")});
  const auto waits = [this](const char* key, bool serializable) {
    return !m_->participant().BlockersOf({}, RangeQuery{{key, ""}, {}, false, serializable}).empty();
  };
  EXPECT_TRUE(waits("w", false));
  EXPECT_FALSE(waits("w", true) || waits("r/1", false));
  EXPECT_EQ(ApplyAction(1), Stage::kCommittedSuccess);
  EXPECT_EQ(ApplyAction(1, {Action::Type::kFinish, Stage::kAborted}), Stage::kCommittedSuccess);
  EXPECT_EQ(m_->revision(), before + 1) << "one for both keys, once";
  EXPECT_EQ(m_.Value("w") + m_.Value("x"), "newnew");
}

TEST_F(ParticipantTest, OutcomeListsItsParticipantsOnlyFromTheirFeatureLevel) {
  const auto bytes_of_outcome = [this](std::uint64_t number) {
    const std::uint64_t before = m_->participant().outcomes().bytes();
    Prepare(number, {MakePut("k")});
    ApplyAction(number);
    return m_->participant().outcomes().bytes() - before;
  };
  const std::uint64_t old_bytes = bytes_of_outcome(1);
  m_.Apply(RaiseFeatureLevel{kParticipantsLevel - 1, {}});
  EXPECT_EQ(bytes_of_outcome(2), old_bytes);
  m_.Apply(RaiseFeatureLevel{kParticipantsLevel, {}});
  EXPECT_GT(bytes_of_outcome(3), old_bytes);

  StoredOutcome outcome{5, true, false, 3, "r"};
  const std::string first_version = Encode(outcome);
  outcome.attempt = {NodeId(1), Incarnation(2), 3};
  outcome.groups = {GroupId(1), GroupId(4)};
  EXPECT_EQ(Encode(outcome), "\2" + first_version.substr(1) + "\1\2\3\2\1\4");
  EXPECT_EQ(Decode<StoredOutcome>(Encode(outcome)).value().groups, outcome.groups);
}

TEST_F(ParticipantTest, SingleSpacePartMatchesOrdinaryTxn) {
  EXPECT_TRUE(rc::check([] {
    MachineHarness plain, dry_run;
    for (MachineHarness* machine : {&plain, &dry_run}) {
      machine->Apply(RaiseFeatureLevel{kTransactionsLevel, {}});
      for (const std::int64_t lease : {1, 2}) machine->Apply(LeaseGrantRequest{lease, 60});
    }
    for (std::uint64_t number = 1; number <= 30; ++number) {
      const TxnRequest request = *rc::gen::resize(rc::kNominalSize, rc::gen::exec([] { return any::Txn(1); }));
      CommandOutcome outcome = dry_run.Apply(MakePart(MakeSpec(number, CommitMode::kSingleSpace), request));
      if (outcome.status.ok()) {
        const Vote vote = *Decode<Vote>(std::get<PartReply>(outcome.body).bytes);
        const bool compares_hold = vote.state.compares_hold;
        outcome.body = TxnResponse{
            compares_hold, *DecodeResponses((compares_hold ? vote.success : vote.failure).responses, vote.revision)};
      }
      RC_ASSERT(OutcomeToString(outcome) == OutcomeToString(plain.Apply(request)));
      RC_ASSERT(dry_run->Hash(0)->hash == plain->Hash(0)->hash);
    }
  }));
}

TEST_F(ParticipantTest, ResolvedOrForgottenAttemptCannotPrepare) {
  EXPECT_EQ(ApplyAction(5, {Action::Type::kResolve}), Stage::kAborted);
  EXPECT_FALSE(Apply(MakePart(MakeSpec(5), {})).status.ok());
  Prepare(3, {MakePut("k")});
  ApplyAction(5, {Action::Type::kForget});
  m_.Reopen();
  for (const std::uint64_t number : {4, 5}) EXPECT_FALSE(Apply(MakePart(MakeSpec(number), {})).status.ok());
  EXPECT_EQ(ApplyAction(3, {Action::Type::kForget}), Stage::kPrepared);
  EXPECT_TRUE(Apply(MakePart(MakeSpec(6), {})).status.ok());
}

TEST_F(ParticipantTest, CreatedAndDeletedKeyFailsUnchangedCheck) {
  const Revision read_revision = m_.Put("stays", "v");
  m_.Put("p/1", "v");
  m_.Delete("p/1");
  auto unchanged = [&, number = 0](const char* key, const char* end) mutable {
    PreparePart part = MakePart(MakeSpec(++number, CommitMode::kSingleSpace), {});
    part.unchanged = {{key, end, read_revision}};
    return VoteOn(part).state.compares_hold;
  };
  EXPECT_FALSE(unchanged("p/", "p0"));
  EXPECT_TRUE(unchanged("q/", "q0"));
  m_.Apply(CompactRequest{m_.Put("other", "v")});
  EXPECT_FALSE(unchanged("p/", "p0"));
  EXPECT_TRUE(unchanged("stays", ""));
}

TEST_F(ParticipantTest, PrepareWithFailedCompareDoesNotWaitOrLockKeys) {
  PreparePart stale = MakePart(MakeSpec(2), MakeTxn({MakePut("k")}));
  stale.unchanged = {{"k", "", m_.Put("k", "1")}};
  m_.Put("k", "2");
  Prepare(1, {MakePut("k")});
  EXPECT_FALSE(VoteOn(stale).state.compares_hold);
  ApplyAction(1);
  EXPECT_TRUE(Apply(MakePut("k")).status.ok());
}

TEST_F(ParticipantTest, LeaseUsedByPreparedPartEndsOnlyAfterPartFinishes) {
  m_.Put("read", "v", 1);
  Prepare(1, {RangeRequest{"read", ""}, MakePut("written", 2)});
  EXPECT_FALSE(Prepare(2, {MakePut("k", 77)}).state.can_run_success);
  for (const std::int64_t lease : {1, 2}) EXPECT_EQ(Refusal(LeaseRevokeRequest{lease}), Reason::kHeld);
  for (int second = 0; second < 12; ++second) RunLeaderTick();
  EXPECT_THAT(m_->Leases(), testing::UnorderedElementsAre(1, 2));
  ApplyAction(1);
  EXPECT_EQ(m_.Value("written"), "new");
  RunLeaderTick();
  EXPECT_EQ(m_.Value("read") + m_.Value("written"), "(none)(none)");
}

TEST_F(ParticipantTest, GuardedWriteNeedsTokenAndPinsLockUntilPartFinishes) {
  Apply(AddGuard{"l", "g/"});
  const Ticket holder = Acquire("l", 1);
  EXPECT_THAT(Prepare(1, {MakePut("g/a")}).success.refusal, HasSubstr("guards"));
  Envelope fenced;
  fenced.fences = {{0, "", holder.token}};
  EXPECT_TRUE(VoteOn(MakePart(MakeSpec(2), MakeTxn({MakePut("g/b"), MakePut("h/b")})), fenced).state.can_run_success);
  Acquire("l", 2);
  EXPECT_EQ(Refusal(ReleaseLock{RefOf(holder)}), Reason::kHeld);
  EXPECT_EQ(Refusal(BreakLock{"l", 0, "who", "why"}), Reason::kHeld);
  EXPECT_EQ(Refusal(LeaseRevokeRequest{1}), Reason::kHeld);
  EXPECT_EQ(Refusal(AddGuard{"other", "h/"}), Reason::kHeld);
  EXPECT_EQ(QueueString("l"), "1|2");
  ApplyAction(2);
  EXPECT_TRUE(Release(holder));
}

TEST_F(ParticipantTest, BlockedWriteKeepsSessionSequenceAndIsNotStarved) {
  m_.OpenSession(SessionId(20));
  Prepare(1, {MakePut("hot")});
  EXPECT_EQ(m_.ApplyIn(SessionId(20), 1, MakePut("hot")).status.reason(), Reason::kHeld);
  m_.time_ns += kSecond / 10;
  ApplyAction(1);
  EXPECT_EQ(Refusal(MakePart(MakeSpec(2), MakeTxn({MakePut("hot")}))), Reason::kHeld);
  EXPECT_TRUE(m_.ApplyIn(SessionId(20), 1, MakePut("hot")).status.ok());
  EXPECT_TRUE(m_->participant().idle());
}

TEST_F(ParticipantTest, GateBlocksOnlyPreparesAndReportsItsExpiry) {
  Apply(SetPrepareGate{7, 1'000});
  EXPECT_EQ(Refusal(MakePart(MakeSpec(1), {})), Reason::kHeld);
  m_.Put("k", "v");
  VoteOn(MakePart(MakeSpec(2, CommitMode::kSingleSpace), {}));
  EXPECT_TRUE(Apply(SetPrepareGate{7, 0}).status.ok());
  Apply(SetPrepareGate{8, 1'000});
  m_.time_ns += kSecond;
  Prepare(3, {});
  EXPECT_FALSE(Apply(SetPrepareGate{8, 0}).status.ok());
}

TEST_F(ParticipantTest, OnlyTheSpaceThatIsAcquiredFirstLetsAPartWaitAtTheGate) {
  Apply(SetPrepareGate{7, 1'000});
  AttemptSpec spec = MakeSpec(1);  // This machine is `default`.
  spec.may_wait = true;
  const auto waits = [&] {
    const CommandOutcome outcome = Apply(MakePart(spec, {}));
    EXPECT_EQ(outcome.status.reason(), Reason::kHeld);
    return std::holds_alternative<PartReply>(outcome.body);
  };
  Apply(RaiseFeatureLevel{kDefaultLastLevel - 1, {}});
  EXPECT_TRUE(waits());
  Apply(RaiseFeatureLevel{kDefaultLastLevel, {}});
  EXPECT_FALSE(waits());
  EXPECT_EQ(FirstParticipantIndex(spec, /*default_last=*/true), 1U);
  spec.groups = {GroupId(2), GroupId(3)};
  EXPECT_EQ(FirstParticipantIndex(spec, /*default_last=*/true), 0U);
}

TEST_F(ParticipantTest, PrecheckChecksPermissionsWithoutWaitingForLockedKeys) {
  Prepare(1, {MakePut("a")});
  EnableAuth();
  const auto precheck = [this](const std::string& user, const TxnRequest& request,
                               const std::vector<UnchangedRange>& ranges) {
    const Identity identity = user.empty() ? Identity() : Identity{user, m_->auth().revision()};
    const PartQuery query = MakePrecheckQuery(request, ranges);
    EXPECT_FALSE(Decode<PartReadRequest>(query.bytes).has_value());
    EXPECT_THAT(m_->participant().BlockersOf(identity, query), testing::IsEmpty());
    return m_->participant().AnswerQuery(identity, query, nullptr).status().reason();
  };
  EXPECT_EQ(precheck("ann", MakeTxn({MakePut("a")}), {}), Reason::kNone);
  EXPECT_EQ(precheck("", {}, {}), Reason::kUserNameEmpty);
  EXPECT_EQ(precheck("ann", {{}, {}, {MakePut("b")}}, {}), Reason::kPermissionDenied);
  EXPECT_EQ(precheck("ann", {}, {{"a", "c", 1}}), Reason::kPermissionDenied);
}

TEST_F(ParticipantTest, RetryGetsStoredOutcomeAfterRestartDespiteAlarm) {
  m_.Put("k", "old");
  const TxnRequest request = MakeTxn({RangeRequest{"k", ""}, MakePut("k")});
  const Vote first = VoteOn(MakePart(MakeSpec(1), request));
  AttemptSpec retry_spec = MakeSpec(1);
  retry_spec.attempt.node = NodeId(2);
  EXPECT_EQ(Refusal(MakePart(retry_spec, {})), Reason::kHeld) << "its id";
  ApplyAction(1);
  m_.Reopen();
  Apply(AlarmRequest{true, {ReplicaId(1), AlarmType::kNoSpace}});
  EXPECT_EQ(Refusal(MakePart(MakeSpec(2), request)), Reason::kNoSpace);
  const Vote retry_vote = VoteOn(MakePart(retry_spec, request));
  EXPECT_TRUE(retry_vote.repeated);
  EXPECT_EQ(retry_vote.success.responses, first.success.responses);
  ++retry_spec.digest;
  EXPECT_EQ(Apply(MakePart(retry_spec, request)).status.code(), StatusCode::kAlreadyExists);
}

TEST_F(ParticipantTest, ForgettingOutcomesIsIndependentOfFlushesAndExpiresIds) {
  MachineHarness flushing, other;
  const auto apply_to_both = [&](const CommandBody& body) {
    other.Apply(body);
    CommandOutcome outcome = flushing.Apply(body);
    EXPECT_EQ(flushing->StateHash(), other->StateHash());
    return outcome;
  };
  const auto run = [&](std::uint64_t number) {
    return apply_to_both(MakePart(MakeSpec(number, CommitMode::kSingleSpace), MakeTxn({MakePut("k")})));
  };
  apply_to_both(RaiseFeatureLevel{kTransactionsLevel, {}});
  for (std::uint64_t i = 1; i <= 5'000; ++i) {
    run(i * 7 % 5'000 + 1);
    if (i % 1'500 == 0) flushing.Flush();
    if (i % 3'100 == 0) flushing->participant().outcomes().EvictFlushed();
  }
  EXPECT_EQ(run(8).revision, 5'001) << "a repeat";
  apply_to_both(ForgetOutcomes{4'500});
  EXPECT_LT(flushing->participant().outcomes().oldest_ms(), 2'500U) << "a part at a time";
  apply_to_both(ForgetOutcomes{4'500});
  flushing.Flush();
  flushing->participant().outcomes().EvictFlushed();
  apply_to_both(ForgetOutcomes{4'500});
  EXPECT_EQ(flushing->participant().outcomes().oldest_ms(), 4'500U);
  EXPECT_THAT(run(4'499).status.message(), HasSubstr("expired"));
  EXPECT_EQ(run(4'500).revision, 5'001);
  EXPECT_EQ(flushing->StateHash(), flushing.WalkedHash());
}

TEST_F(ParticipantTest, OutcomesCountTowardQuotaAcrossRestartUntilForgotten) {
  m_.Put("k", std::string(1'000, 'v'));
  const auto make_read = [](const AttemptSpec& spec) { return MakePart(spec, MakeTxn({RangeRequest{"k", ""}})); };
  const auto exceeds_quota = [&](const AttemptSpec& spec) {
    return m_->participant().ExceedsOutcomeQuota(make_read(spec), 2'000);
  };
  for (const std::uint64_t number : {1, 2}) {
    EXPECT_FALSE(exceeds_quota(MakeSpec(3)));
    VoteOn(make_read(MakeSpec(number, CommitMode::kSingleSpace)));
  }
  const std::uint64_t bytes = m_->participant().outcomes().bytes();
  m_.Reopen();
  EXPECT_EQ(m_->participant().outcomes().bytes(), bytes);
  EXPECT_TRUE(exceeds_quota(MakeSpec(3)));
  AttemptSpec without_outcome = MakeSpec(3);
  without_outcome.id_time_ms = 0;
  EXPECT_FALSE(exceeds_quota(without_outcome));
  Apply(ForgetOutcomes{3});
  EXPECT_EQ(m_->participant().outcomes().bytes(), 0U);
}

TEST_F(ParticipantTest, BackupQueryWaitsOnlyForPartsThatWrite) {
  const auto blockers = [this](const PartReadRequest& read_request) {
    return m_->participant().BlockersOf(ServerIdentity(), PartQuery{Encode(read_request)});
  };
  Prepare(1, {RangeRequest{"r", ""}});
  Prepare(2, {MakePut("w")});
  Prepare(3, {DeleteRangeRequest{"x", "y"}});
  EXPECT_THAT(blockers({.since = 1}), testing::ElementsAre(MakeSpec(2).attempt, MakeSpec(3).attempt));
  EXPECT_THAT(blockers({}), testing::IsEmpty());
}

TEST_F(ParticipantTest, RowsAndActionsMatchGoldenBytes) {
  Prepare(3, {MakePut("k")});
  ApplyAction(3);
  ApplyAction(3, {Action::Type::kForget});
  Prepare(4, {RangeRequest{"k", ""}, DeleteRangeRequest{"a", "b"}});
  Apply(SetPrepareGate{7, 1});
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
  EXPECT_EQ(hex(Encode(std::vector<PartAction>{
                {MakeSpec(3).attempt, {Action::Type::kFinish, Stage::kCommittedFailure, 5}, "r"}})),
            "01010101030403050172");
}

TEST_F(ParticipantTest, RetryOfBlockedWriteDoesNotExtendTheTimeInWhichPreparesOvertakeIt) {
  Prepare(1, {MakePut("hot")});
  EXPECT_EQ(Refusal(MakePut("hot")), Reason::kHeld);
  m_.time_ns += 40 * kMillisecond;
  EXPECT_EQ(Refusal(MakePut("hot")), Reason::kHeld);
  // Prepares may overtake the write for 50 ms, counted from its first refusal.
  m_.time_ns += 20 * kMillisecond;
  ApplyAction(1);
  EXPECT_EQ(Refusal(MakePart(MakeSpec(2), MakeTxn({MakePut("hot")}))), Reason::kHeld);
  EXPECT_EQ(Refusal(MakePut("hot")), Reason::kNone);
}

TEST_F(ParticipantTest, LeaseQueryWaitsForPreparedPartOnlyIfItListsKeysThatThePartChanges) {
  const auto blockers = [this](std::int64_t lease, bool with_keys) {
    return m_->participant().BlockersOf(ServerIdentity(), LeaseQuery{lease, with_keys});
  };
  m_.Put("leased", "v", 1);
  Prepare(1, {DeleteRangeRequest{"leased", ""}});
  EXPECT_THAT(blockers(1, true), testing::ElementsAre(MakeSpec(1).attempt));
  EXPECT_THAT(blockers(1, false), testing::IsEmpty());
  EXPECT_THAT(blockers(2, true), testing::IsEmpty());
  ApplyAction(1);
  EXPECT_THAT(blockers(1, true), testing::IsEmpty());
}

TEST_F(ParticipantTest, ForgettingOlderAttemptKeepsNewerAttemptForgotten) {
  for (const std::uint64_t number : {2, 3, 5}) ApplyAction(number, {Action::Type::kResolve});
  for (const std::uint64_t number : {2, 5, 3}) ApplyAction(number, {Action::Type::kForget});
  for (int incarnation = 0; incarnation < 2; ++incarnation, m_.Reopen()) {
    EXPECT_EQ(m_->participant().intents().StateOf(MakeSpec(5).attempt).stage, Stage::kForgotten);
    EXPECT_EQ(m_->participant().intents().StateOf(MakeSpec(6).attempt).stage, Stage::kUnknown);
    EXPECT_THAT(Apply(MakePart(MakeSpec(5), {})).status.message(), HasSubstr("was aborted"));
  }
}

TEST_F(ParticipantTest, ForcedPartOrPartWithInvalidSpecIsRefused) {
  AttemptSpec largest = MakeSpec(1);
  largest.groups.resize(32, GroupId(3));
  largest.id.resize(64, 'x');
  std::vector<AttemptSpec> invalid(7, largest);
  invalid[0].attempt.node = {};
  invalid[1].mode = static_cast<CommitMode>(0);
  invalid[2].mode = static_cast<CommitMode>(5);
  invalid[3].groups.clear();
  invalid[4].groups.emplace_back(4);
  invalid[5].id += 'x';
  invalid[6].id_time_ms = std::uint64_t{1} << 63;
  for (const AttemptSpec& spec : invalid)
    EXPECT_EQ(Apply(MakePart(spec, {})).status.code(), StatusCode::kInvalidArgument) << &spec - invalid.data();
  Envelope forced;
  forced.force = Force{"who", "why"};
  EXPECT_EQ(Apply(MakePart(largest, {}), forced).status.code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(VoteOn(MakePart(largest, {})).state.stage, Stage::kPrepared);
}

TEST_F(ParticipantTest, AcquireOfLockThatPartComparesIsRefusedUnlessItQueuesBehindExclusiveHolder) {
  Acquire("exclusive", 1);
  Acquire("shared", 1, LockMode::kShared);
  TxnRequest request;
  for (const char* lock : {"exclusive", "shared", "free"})
    request.compares.emplace_back().key = std::string(kFenceKeyPrefix) + lock;
  VoteOn(MakePart(MakeSpec(1), request));
  EXPECT_EQ(Refusal(MakeAcquire("exclusive", 2)), Reason::kNone);
  EXPECT_EQ(Refusal(MakeAcquire("shared", 2, LockMode::kShared)), Reason::kHeld);
  EXPECT_EQ(Refusal(MakeAcquire("free", 2)), Reason::kHeld);
  ApplyAction(1);
  EXPECT_EQ(Refusal(MakeAcquire("free", 2)), Reason::kNone);
}

TEST_F(ParticipantTest, OutcomeLostFromPartlyForgottenSecondStopsNextForget) {
  for (const std::uint64_t number : {1, 2, 3}) VoteOn(MakePart(MakeSpec(number, CommitMode::kSingleSpace), {}));
  m_.Reopen();
  Apply(ForgetOutcomes{2});
  m_.Flush();
  consensus::Entry entry;
  entry.index = m_->applied().Next();
  entry.kind = consensus::EntryKind::kCommand;
  entry.payload = Bytes(EncodeCommand({{}, ForgetOutcomes{4}}));
  store::EngineBatch loss{m_->applied(), {{store::Table::kDedup, Outcomes::KeyOf(3, "id3"), std::nullopt}}, {}};
  m_.engine().Write([loss] { return loss; }, [](const Status&) {});
  for (int attempt = 0; attempt < 2; ++attempt) {  // The first attempt only starts the scan.
    m_.Settle();
    EXPECT_FALSE(m_->Prepare(entry, [] {}));
  }
}

TEST_F(ParticipantTest, LedgerPartIsRepeatedAndFinishedByItsTransactionId) {
  AttemptSpec spec = MakeSpec(1, CommitMode::kByLedger);
  spec.id = "ledger/1";
  const TxnRequest request = MakeTxn({RangeRequest{"k", ""}, MakePut("k")});
  const Vote first = VoteOn(MakePart(spec, request));
  spec.attempt.node = NodeId(2);
  const Vote retry = VoteOn(MakePart(spec, request));
  EXPECT_EQ(retry.state, (ParticipantState{Stage::kPrepared, true, true, true}));
  EXPECT_EQ(retry.success.responses, first.success.responses);
  ++spec.digest;
  EXPECT_EQ(Apply(MakePart(spec, request)).status.code(), StatusCode::kAlreadyExists);
  EXPECT_THAT(Apply(MakePut("k")).status.message(), HasSubstr("held by transaction ledger ("));
  const std::vector<PartAction> twice(2, {{}, {Action::Type::kFinish, Stage::kCommittedSuccess}, spec.id});
  const CommandOutcome outcome = Apply(ApplyPartActions{Encode(twice)});
  const auto results = Decode<std::vector<PartActionResult>>(std::get<PartReply>(outcome.body).bytes);
  EXPECT_EQ(results->at(0).revision, m_->revision());
  EXPECT_EQ(results->at(1).state.stage, Stage::kForgotten);
  EXPECT_EQ(m_.Value("k"), "new");
  EXPECT_FALSE(m_->participant().is_needed_for_recovery());
}

TEST_F(ParticipantTest, ListingShowsOldestPreparedPartFirstWithSixteenTruncatedKeysAtMost) {
  std::vector<RequestOp> ops = {RangeRequest{"a", ""}, MakePut("a"), RangeRequest{"b", std::string(300, 'b')}};
  for (int i = 0; i < 20; ++i) ops.emplace_back(MakePut(Numbered("k", i) + std::string(300, '-')));
  Prepare(3, ops);
  for (const std::uint64_t number : {2, 1}) Prepare(number, {});
  ApplyAction(2);
  const Result<PartReply> reply = m_->participant().AnswerQuery(ServerIdentity(), {Encode(PartReadRequest())}, nullptr);
  const std::vector<PreparedPartInfo> parts = Decode<std::vector<PreparedPartInfo>>(reply->bytes).value();
  ASSERT_EQ(parts.size(), 2U);
  EXPECT_EQ(parts[0].spec.id + parts[1].spec.id, "id3id1");
  EXPECT_THAT(parts[1].keys, testing::IsEmpty());
  ASSERT_EQ(parts[0].keys.size(), 16U);
  using testing::FieldsAre;
  EXPECT_THAT(parts[0].keys[0], FieldsAre(IntentLock::Target::kKeys, true, "a", ""));
  EXPECT_THAT(parts[0].keys[1], FieldsAre(IntentLock::Target::kKeys, false, "b", std::string(256, 'b')));
  EXPECT_THAT(parts[0].keys[2], FieldsAre(IntentLock::Target::kKeys, true, "k0" + std::string(254, '-'), ""));
}

TEST_F(ParticipantTest, AbandonedReservationOrGateSurvivesRestartAndBlocksPreparesUntilItExpires) {
  const auto expect_blocked_for = [this](std::uint64_t duration_ns, std::uint64_t number) {
    m_.Reopen();
    m_.time_ns += duration_ns - 1;
    EXPECT_EQ(Refusal(MakePart(MakeSpec(number), MakeTxn({MakePut("hot")}))), Reason::kHeld);
    ++m_.time_ns;
    EXPECT_EQ(Prepare(number, {MakePut("hot")}).state.stage, Stage::kPrepared);
  };
  Apply(SetPrepareGate{7, 3'600'000});  // A gate closes for one minute at most.
  expect_blocked_for(60 * kSecond, 1);
  EXPECT_EQ(Refusal(MakePut("hot")), Reason::kHeld);
  ApplyAction(1);
  expect_blocked_for(500 * kMillisecond, 2);
}

TEST_F(ParticipantTest, UnauthorizedReadDoesNotWaitForLockedKeys) {
  m_.Put("secret", "v", 1);
  Prepare(1, {MakePut("secret")});
  EnableAuth();
  const RangeRequest secret{"secret", ""};
  const std::vector<Query> reads = {
      RangeQuery{secret, {}}, TxnQuery{MakeTxn({secret})},       LeaseQuery{1, true},
      MakeRead({secret}),     MakeRead({}, {{"secret", "", 1}}), PartQuery{Encode(PartReadRequest{.since = 1})}};
  for (const Query& read : reads) {
    SCOPED_TRACE(&read - reads.data());
    EXPECT_THAT(m_->participant().BlockersOf(User("root"), read), testing::ElementsAre(MakeSpec(1).attempt));
    EXPECT_THAT(m_->participant().BlockersOf(User("ann"), read), testing::IsEmpty());
  }
}

TEST_F(ParticipantTest, ListingNeedsRootAndReadNeedsPermissionForEveryRange) {
  EnableAuth();
  const auto refusal = [this](const char* user, const PartQuery& query) {
    return m_->participant().AnswerQuery(User(user), query, nullptr).status().reason();
  };
  const PartQuery listing{Encode(PartReadRequest())};
  EXPECT_TRUE(m_->participant().AnswerQuery(User("root"), listing, nullptr).ok());
  EXPECT_TRUE(m_->participant().AnswerQuery(User("ann"), MakeRead({RangeRequest{"a", "b"}}), nullptr).ok());
  EXPECT_EQ(refusal("ann", listing), Reason::kPermissionDenied);
  EXPECT_EQ(refusal("ann", MakeRead({RangeRequest{"a", "c"}})), Reason::kPermissionDenied);
  EXPECT_EQ(refusal("ann", MakeRead({}, {{"a", "c", 1}})), Reason::kPermissionDenied);
}

TEST_F(ParticipantTest, QueryThatWritesOrDoesNotDecodeIsRefused) {
  for (const PartQuery& query : {MakeRead({MakePut("k")}), PartQuery{"garbage"}, PartQuery{Encode(Precheck{"garbage"})},
                                 PartQuery{Encode(PartReadRequest{"garbage"})}}) {
    EXPECT_EQ(m_->participant().AnswerQuery(ServerIdentity(), query, nullptr).status(), errors::MalformedPartMessage());
  }
}

TEST_F(ParticipantTest, DeletedRangeThatOverlapsAGuardNeedsItsToken) {
  m_.Put("g/a", "v");
  Apply(AddGuard{"l", "g/"});
  EXPECT_TRUE(Prepare(1, {MakePut("a"), DeleteRangeRequest{"b", "c"}}).state.can_run_success);
  EXPECT_THAT(Prepare(2, {DeleteRangeRequest{"f", "h"}}).success.refusal, HasSubstr("guards"));
}

TEST_F(ParticipantTest, PreparedAndCommittedIdsCountAsRetriesAcrossRestart) {
  const auto is_retry = [this](std::uint64_t number) {
    std::optional<bool> answer;
    m_->participant().CheckIsRetry(MakePart(MakeSpec(number), {}), [&answer](bool retry) { answer = retry; });
    m_.Settle();
    return answer.value();
  };
  // The first outcome raises the stored upper bound of the ids' times by a second. The second lies exactly on it.
  for (const std::uint64_t number : {1, 1'001}) VoteOn(MakePart(MakeSpec(number, CommitMode::kSingleSpace), {}));
  Prepare(2'000, {MakePut("k")});
  for (int incarnation = 0; incarnation < 2; ++incarnation, m_.Reopen()) {
    for (const std::uint64_t number : {1, 1'001, 2'000}) EXPECT_TRUE(is_retry(number)) << number;
    for (const std::uint64_t number : {2, 2'001}) EXPECT_FALSE(is_retry(number)) << number;
  }
}

TEST_F(ParticipantTest, RangesSeeEarlierWritesOfTheirBranch) {
  using Erase = DeleteRangeRequest;
  using enum RangeRequest::SortTarget;
  const std::vector<std::vector<RequestOp>> writes = {
      {MakePut("a"), MakePut("d", 2), MakePut("g", 1), Erase{"h", "", true}},
      {Erase{"d", ""}, Erase{"f", "i"}, Erase{"c", "g"}},
      {Erase{"a", "c"}, Erase{"b", "g"}, Erase{"c", "d"}, Erase{"e", "a"}, Erase{"j", ""}},
      {MakePut("i"), Erase{"d", "a"}, Erase{"d", ""}, Erase{"c", "g"}},
      {MakePut("a"), MakePut("e"), MakePut("f"), Erase{"c", std::string(1, '\0')}, Erase{"d", "e"}}};
  for (std::vector<RequestOp> ops : writes) {
    for (const char* key : {"a", "b", "d", "h"}) ops.emplace_back(RangeRequest{key, ""});
    for (const std::int64_t limit : {0, 1, 5, 6, 9}) ops.emplace_back(RangeRequest{"a", "z", limit});
    for (const Revision revision : {1, 3}) ops.emplace_back(RangeRequest{"a", "z", 0, revision});
    for (const auto target : {kKey, kValue, kMod})
      ops.emplace_back(RangeRequest{"c", "g", 1, 0, RangeRequest::SortOrder::kDescend, target, true});
    ops.emplace_back(RangeRequest{.key = "a", .end = "z", .count_only = true});
    ops.emplace_back(RangeRequest{.key = "a", .end = "z", .min_mod = 8, .max_mod = 8});
    ExpectSameAsTxn(MakeTxn(std::move(ops)));
  }
}

TEST_F(ParticipantTest, PutOptionsComparesAndRefusalsMatchOrdinaryTxn) {
  const RangeRequest all{"a", "z"};
  for (const char* key : {"b", "absent"}) {
    ExpectSameAsTxn(MakeTxn({PutRequest{key, Bytes::Copy("v"), 2, true}}));
    ExpectSameAsTxn(MakeTxn({PutRequest{key, {}, 2, false, true}, all}));
    ExpectSameAsTxn(MakeTxn({PutRequest{key, Bytes::Copy("v"), 0, false, false, true}, all}));
    ExpectSameAsTxn({{VersionIs(key, 1)}, {MakePut("k")}, {all}});
    ExpectSameAsTxn(MakeTxn({Nested({{VersionIs(key, 1)}, {all}, {MakePut("k")}})}));
  }
  ExpectSameAsTxn({{{Compare::Result::kEqual, Compare::Target::kValue, "b", "", 0, "z"}}, {MakePut("k")}, {}});
  ExpectSameAsTxn(MakeTxn({MakePut("k", 77), all}));
  ExpectSameAsTxn(MakeTxn({RangeRequest{"a", "z", 0, 99}, all}));
  ExpectSameAsTxn(MakeTxn({MakePut("k"), MakePut("k")}));
}

TEST_F(ParticipantTest, KeysThatAPartReadsAfterWritingThemGetTheCommitRevision) {
  const Revision old = m_.Put("a", "v");
  const Vote vote = Prepare(1, {MakePut("b"), RangeRequest{"a", "c"}});
  const auto kvs = std::get<RangeResponse>(DecodeResponses(vote.success.responses, 50).value().at(1)).kvs;
  EXPECT_EQ(
      (std::vector{kvs.at(0).create_revision, kvs[0].mod_revision, kvs.at(1).create_revision, kvs[1].mod_revision}),
      (std::vector<Revision>{old, old, 50, 50}));
}

TEST_F(ParticipantTest, MalformedOrTooDeepMessagesDoNotDecode) {
  for (const char* bytes : {"", "\1", "\1\5", "\1\1\1"}) EXPECT_FALSE(DecodeResponses(bytes, 1));
  std::vector<ResponseOp> responses;
  for (std::size_t depth = 1; depth <= kTxnDepthMax + 1; ++depth) {
    EXPECT_EQ(DecodeResponses(EncodeResponses(responses), 1).has_value(), depth <= kTxnDepthMax);
    responses = {std::make_shared<const TxnResponse>(TxnResponse{true, responses})};
  }
  EXPECT_FALSE(Decode<StoredOutcome>("\2"));
  EXPECT_EQ(Apply(PreparePart{"garbage", std::make_shared<TxnRequest>()}).status, errors::MalformedPartMessage());
  EXPECT_EQ(Apply(ApplyPartActions{"garbage"}).status, errors::MalformedPartMessage());
}

TEST_F(ParticipantTest, PartLocksEverythingThatItsVoteDependsOn) {
  Envelope fenced;
  fenced.fences = {{0, "", Acquire("fence", 1).token}};
  fenced.wall_time_ns = 7 * kMillisecond;
  const RequestOp nested = Nested({{VersionIs("c", 0)}, {MakePut("d", 2)}, {RangeRequest{"e", ""}}});
  PreparePart part =
      MakePart(MakeSpec(1), {{VersionIs(std::string(kFenceKeyPrefix) + "a", 0)}, {nested}, {MakePut("f")}});
  part.unchanged = {{"b", "", m_->revision()}};
  VoteOn(part, fenced);
  EXPECT_EQ(LocksOf(1), "a b c d! 2 e f! fence id1! ");
  EXPECT_EQ(m_->participant().intents().FindByTransactionId("id1")->since_ms, 7);
  EXPECT_EQ(Refusal(MakeTxn({MakePut("b")})), Reason::kHeld);
  EXPECT_EQ(Refusal(MakeTxn({RangeRequest{"g", "z"}, MakePut("l")})), Reason::kNone);
  EXPECT_EQ(Refusal(CloseSessionRequest{SessionId(2)}), Reason::kHeld);
  EXPECT_EQ(Refusal(AddGuard{"l", "b"}), Reason::kNone);
  Acquire("fence", 3);
  EXPECT_EQ(Refusal(LeaseRevokeRequest{3}), Reason::kNone) << "it only waits for the lock";
}

TEST_F(ParticipantTest, FailedComparesKeepTheirLocksUnlessNothingCanChangeTheResult) {
  const auto locks = [this](bool failed_earlier, const TxnRequest& request, std::uint64_t number, Revision since) {
    AttemptSpec spec = MakeSpec(number);
    spec.compares_failed = failed_earlier;
    PreparePart part = MakePart(spec, request);
    part.unchanged = {{"u", "", since}};
    const Vote vote = VoteOn(part);
    EXPECT_EQ(vote.state, (ParticipantState{Stage::kPrepared, false, false, true}));
    EXPECT_EQ(vote.success.responses, "");
    return LocksOf(number);
  };
  m_.Put("other", "v");
  EXPECT_EQ(locks(false, {{VersionIs("c", 1)}, {MakePut("s")}, {}}, 1, 1), "c u id1! ");
  EXPECT_EQ(locks(true, {{VersionIs("c", 0)}, {MakePut("s")}, {}}, 2, 1), "id2! ");
  EXPECT_EQ(locks(true, {{VersionIs("c", 0)}, {MakePut("s")}, {MakePut("f")}}, 3, 1), "c u f! id3! ");
  EXPECT_EQ(locks(false, {{VersionIs("c", 1)}, {}, {}}, 4, 99), "c u id4! ");
}

TEST_F(ParticipantTest, PreparedPartPinsItsPartitionAndBlocksIncrements) {
  Apply(RaiseFeatureLevel{kPartitionsLevel, {}});
  Apply(AddGuard{"p", "g/"});
  const Ticket worker =
      TryAcquire({.lock = "p", .owner = "o", .session = 1, .mode = LockMode::kPartitioned, .places = 2}).ticket;
  const Revision token = List("p").locks.at(0).holders.at(0).assignment.partitions.at(0).token;
  Envelope fenced;
  fenced.fences = {{0, "", token}};
  EXPECT_FALSE(VoteOn(MakePart(MakeSpec(1), MakeTxn({MakePut("g/1/a")})), fenced).state.can_run_success);
  EXPECT_TRUE(VoteOn(MakePart(MakeSpec(2), MakeTxn({MakePut("g/0/a"), MakePut("h")})), fenced).state.can_run_success);

  EXPECT_EQ(Refusal(ReleasePartitions{RefOf(worker), {token}}), Reason::kHeld);
  EXPECT_EQ(Refusal(IncrementRequest{"h", 1}), Reason::kHeld);
}

TEST_F(ParticipantTest, ReleaseThatWouldEndASessionInUseIsRefused) {
  const Ticket own = TryAcquire({.lock = "own", .owner = "o", .session = 20, .ttl_ms = 10'000}).ticket;
  const Ticket leased = Acquire("leased", 1);
  const Ticket waiter = TryAcquire({.lock = "leased", .owner = "o", .session = 21, .ttl_ms = 10'000}).ticket;
  m_.Put("c", "old");
  Prepare(1, {MakePut("a", 20), MakePut("b", 1), MakePut("c", 21)});
  EXPECT_EQ(Refusal(ReleaseLock{RefOf(own)}), Reason::kHeld);
  EXPECT_TRUE(Release(waiter));
  EXPECT_TRUE(Release(leased));
  ApplyAction(1);
  EXPECT_EQ(m_.Value("a") + m_.Value("c"), "new(none)") << "a waiter's session ends, and its key with it";
}

TEST_F(ParticipantTest, TokenCountsInACompareAndIsCheckedEvenWithoutWrites) {
  Apply(AddGuard{"l", "g/"});
  const Revision token = Acquire("l", 1).token;
  const TxnRequest request{{VersionIs(std::string(kFenceKeyPrefix) + "l", token)}, {MakePut("g/a")}, {}};
  EXPECT_TRUE(VoteOn(MakePart(MakeSpec(1), request)).state.can_run_success);
  ApplyAction(1);
  EXPECT_EQ(m_.Value("g/a"), "new");
  Envelope stale;
  stale.fences = {{0, "l", token + 1}};
  const Vote vote = VoteOn(MakePart(MakeSpec(2), MakeTxn({MakePut("k", 77)})), stale);
  EXPECT_EQ(vote.state, (ParticipantState{Stage::kPrepared, true, false, false}));
  EXPECT_EQ(vote.success.refusal, errors::LeaseNotFound().message());
}

TEST_F(ParticipantTest, SealedVoteIgnoresWithdrawalsAndFinishesThatMissADeletedSpace) {
  using enum Action::Type;
  Prepare(1, {MakePut("aborted")});
  EXPECT_EQ(ApplyAction(1, {kResolve}), Stage::kPrepared);
  EXPECT_EQ(ApplyAction(1, {kWithdraw}), Stage::kAborted);
  EXPECT_FALSE(m_->participant().is_needed_for_recovery() || m_->participant().IsRetry(MakePart(MakeSpec(1), {})));
  const PreparePart part = MakePart(MakeSpec(2), {{}, {MakePut("success")}, {MakePut("failure")}});
  const Vote first = VoteOn(part);
  for (const ParticipantMask deleted : {2, 4}) ApplyAction(2, {kSeal, Stage::kAborted, deleted});
  EXPECT_EQ(ApplyAction(2, {kWithdraw}), Stage::kPrepared);
  EXPECT_EQ(ApplyAction(2, {kFinish, Stage::kCommittedSuccess, 4}), Stage::kPrepared);
  EXPECT_EQ(ApplyAction(2, {kFinish, Stage::kCommittedFailure, 6}), Stage::kCommittedFailure);
  EXPECT_EQ(m_.Value("aborted") + m_.Value("success") + m_.Value("failure"), "(none)(none)new");
  EXPECT_TRUE(m_->participant().is_needed_for_recovery());
  const Vote repeat = VoteOn(part);
  EXPECT_EQ(repeat.state, (ParticipantState{Stage::kCommittedFailure, true}));
  EXPECT_EQ(repeat.failure.responses, first.failure.responses);
  const CommandOutcome resolved = Apply(ApplyPartActions{Encode(std::vector<PartAction>{{MakeSpec(2).attempt, {}}})});
  EXPECT_EQ(std::get<PartReply>(resolved.body).bytes,
            Encode(std::vector<PartActionResult>{{{Stage::kCommittedFailure}, m_->revision()}}));
}

TEST_F(ParticipantTest, WaitingPartsGetTheKeysInTheOrderOfTheirArrival) {
  const auto part = [](std::uint64_t number, bool may_wait = true) {
    AttemptSpec spec = MakeSpec(number);
    spec.may_wait = may_wait;
    return MakePart(spec, MakeTxn({MakePut("k")}));
  };
  const Participant& participant = m_->participant();
  const AttemptId holder = MakeSpec(1).attempt;
  VoteOn(part(1));
  EXPECT_FALSE(BlockerOf(part(9, false)));
  EXPECT_EQ(BlockerOf(part(2)), holder);
  m_.time_ns += 50 * kMillisecond;
  const AttemptId reservation = BlockerOf(part(3)).value();
  EXPECT_TRUE(participant.IsBlocking(holder));
  ApplyAction(1);
  EXPECT_FALSE(participant.IsBlocking(holder));
  EXPECT_TRUE(participant.IsBlocking(reservation));
  EXPECT_THAT(Apply(part(3)).status.message(), HasSubstr("others have waited longer"));
  VoteOn(part(2));
  EXPECT_FALSE(participant.IsBlocking(reservation));
  EXPECT_THAT(Apply(part(3)).status.message(), HasSubstr("held by transaction id2"));
  EXPECT_EQ(BlockerOf(MakePut("k")), MakeSpec(2).attempt);
}

TEST_F(ParticipantTest, RetryThatWaitedForItsOwnIdLeavesNoReservation) {
  Prepare(1, {});
  AttemptSpec retry = MakeSpec(1);
  retry.attempt.number = 2;
  retry.may_wait = true;
  EXPECT_TRUE(m_->participant().IsRetry(MakePart(retry, {})));
  EXPECT_FALSE(m_->participant().IsRetry(MakePut("k")));
  EXPECT_EQ(BlockerOf(MakePart(retry, {})), MakeSpec(1).attempt);
  ApplyAction(1);
  EXPECT_TRUE(VoteOn(MakePart(retry, {})).repeated);
  EXPECT_TRUE(m_->participant().idle());
  EXPECT_TRUE(m_->participant().ExceedsOutcomeQuota(MakePart(retry, {}), m_->participant().outcomes().bytes()));
}

TEST_F(ParticipantTest, OnlyPartsDecidedByVotesObeyTheWatermarkAndKeepANoVote) {
  ApplyAction(9, {Action::Type::kForget});
  EXPECT_EQ(ApplyAction(8), Stage::kForgotten);
  VoteOn(MakePart(MakeSpec(1, CommitMode::kSingleSpace), {}));
  EXPECT_FALSE(VoteOn(MakePart(MakeSpec(2, CommitMode::kByLedger), {{VersionIs("k", 1)}, {}, {}})).state.compares_hold);
  EXPECT_TRUE(m_->participant().idle());
}

TEST_F(ParticipantTest, SingleSpaceOutcomeListsParticipantsOnlyIfTheyAreOtherSpaces) {
  Apply(RaiseFeatureLevel{kParticipantsLevel, {}});
  for (const std::uint64_t group : {1, 2}) {
    AttemptSpec spec = MakeSpec(group, CommitMode::kSingleSpace);
    spec.groups = {GroupId(group)};
    EXPECT_EQ(FirstParticipantIndex(spec, /*default_last=*/true), 0U);
    VoteOn(MakePart(spec, {}));
    EXPECT_EQ(m_->participant().outcomes().Find(spec)->value().attempt, group == 1 ? AttemptId() : spec.attempt);
  }
}

TEST_F(ParticipantTest, SpacePrepares4096PartsListsTheOldest256AndCloses512Gates) {
  m_.check_hash = false;
  for (std::uint64_t number = 1; number <= 4'096; ++number) Prepare(number, {});
  EXPECT_EQ(Refusal(MakePart(MakeSpec(5'000), {})), Reason::kTooManyRequests);
  const auto listing = m_->participant().AnswerQuery({}, {Encode(PartReadRequest())}, nullptr);
  EXPECT_EQ(Decode<std::vector<PreparedPartInfo>>(listing->bytes).value().back().spec.id, "id256");
  ApplyAction(1);
  for (std::uint64_t gate = 1; gate <= 513; ++gate) EXPECT_EQ(Apply(SetPrepareGate{gate, 1}).status.ok(), gate <= 512);
  EXPECT_FALSE(BlockerOf(MakePart(MakeSpec(5'000), {})));
}

TEST_F(ParticipantTest, RepeatGetsNoResponsesAbove64KiB) {
  for (const std::size_t bytes : {65'536, 65'537}) {
    m_.Put("k", std::string(bytes - 14, 'v'));
    const PreparePart part = MakePart(MakeSpec(bytes, CommitMode::kSingleSpace), MakeTxn({RangeRequest{"k", ""}}));
    EXPECT_EQ(VoteOn(part).success.responses.size(), bytes);
    EXPECT_EQ(VoteOn(part).success.responses.size(), bytes == 65'536 ? bytes : 0);
  }
}

TEST_F(ParticipantTest, BranchThatReadsMoreThan16MiBIsRefused) {
  m_.Put("k", std::string(256 << 10, 'v'));
  const auto reading = [](std::size_t times, const RangeRequest& range, const RequestOp& first) {
    std::vector<RequestOp> ops(times + 1, range);
    ops[0] = first;
    return MakeTxn(std::move(ops));
  };
  const RangeRequest range{"k", "l"};
  EXPECT_EQ(ReadPart(reading(63, range, range))->success.refusal, errors::PartReadsTooMuch().message());
  EXPECT_EQ(ReadPart(reading(300, range, range)).status(), errors::ReadsTooMuch());
  const PutRequest put = MachineHarness::MakePut("k2", std::string(256 << 10, 'v'));
  const auto refusal = [&](std::uint64_t number, const RangeRequest& read) {
    return Refusal(MakePart(MakeSpec(number, CommitMode::kSingleSpace), reading(64, read, put)));
  };
  EXPECT_EQ(refusal(1, {"k2", ""}), Reason::kReadsTooMuch);
  EXPECT_EQ(refusal(2, {.key = "k", .end = "l", .keys_only = true}), Reason::kNone);
  EXPECT_EQ(refusal(3, {.key = "k", .end = "l", .count_only = true}), Reason::kNone);
}

TEST_F(ParticipantTest, ReadOnlyPartReportsBothBranchesAndWhetherItsKeysChangedOrAreLocked) {
  const TxnRequest request{{VersionIs("c", 0)}, {RangeRequest{"k", ""}}, {}};
  const Revision written = m_.Put("k", "value");
  const Vote vote = *ReadPart(request, written - 1);
  EXPECT_EQ(vote.state, (ParticipantState{Stage::kPrepared, true, true, true, true}));
  EXPECT_EQ(vote.revision, written);
  EXPECT_THAT(vote.success.responses, HasSubstr("value"));
  EXPECT_EQ(vote.failure.responses, EncodeResponses({}));
  EXPECT_TRUE(ReadPart(request, written)->unchanged);
  EXPECT_FALSE(ReadPart({})->unchanged);
  EXPECT_FALSE(ReadPart({{VersionIs(std::string(kFenceKeyPrefix) + "l", 0)}, {}, {}}, written)->unchanged);
  Prepare(1, {MakePut("other")});
  EXPECT_TRUE(ReadPart(request)->state.sealed);
  Prepare(2, {MakePut("k")});
  EXPECT_FALSE(ReadPart(request)->state.sealed);
  m_.Put("c", "v");
  EXPECT_EQ(ReadPart(request)->success.responses, "");
  for (const Query& query : std::vector<Query>{TxnQuery{request, true}, RangeQuery{{"k", "", 0, 1}, {}}, HashQuery{}})
    EXPECT_TRUE(m_->participant().BlockersOf({}, query).empty());
}

}  // namespace
}  // namespace quorate::coord::cross_space
