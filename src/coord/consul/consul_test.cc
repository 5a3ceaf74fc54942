// Tests the Consul state machine: row encodings, rollback, timers and tombstones.
#include <gtest/gtest.h>

#include <map>
#include <random>

#include "base/testing/golden_bytes.h"
#include "coord/consul/change_feed.h"
#include "coord/consul/indexes.h"
#include "coord/consul/operations.h"
#include "coord/consul/restore.h"
#include "coord/machine_test_util.h"

namespace quorate::coord::consul {
namespace {

struct Harness : MachineHarness {
  Harness() { Apply(RaiseFeatureLevel{kFeatureLevelMax, {}}); }
  const Store& store() { return machine().consul().store(); }
  Index index() { return static_cast<Index>(machine().revision()); }
  bool TryApply(const Operations& operations) {
    return DecodeOutcome(std::get<ConsulChanged>(Apply(EncodeOperations(operations)).body)).failures.empty();
  }
  void ExpireAt(std::uint64_t ns) {
    std::vector<Command> due;
    machine().consul().CollectDueCommands(time_ns = ns, &due);
    for (Command& command : due) Apply(std::move(command.body));
  }
};

template <class Record>
void ExpectRow(const Record& record, int kind, std::string_view hex) {
  EXPECT_EQ(static_cast<int>(Record::kKind), kind);
  EXPECT_EQ(quorate::HexBytes(Pack(record).bytes), hex);
  EXPECT_EQ(quorate::HexBytes(Pack(Unpack<Record>({Record::kKind, quorate::Unhex(hex)}).value_or(Record())).bytes),
            hex);
}

TEST(ConsulStateTest, PartsOfAnAbandonedRestoreExpire) {
  Harness harness;
  const std::string part = EncodeOperations({Op(Verb::kImport, Entry{"a"})}).operations;
  ASSERT_TRUE(harness.TryApply({Op(Verb::kStage, Note{"id", part})}));
  harness.ExpireAt(harness.time_ns + 60 * kSecond);
  EXPECT_NE(harness.store().Find<Note>("restore/id/0000000000000000"), nullptr);
  harness.ExpireAt(harness.time_ns + 3'600 * kSecond);
  EXPECT_EQ(harness.store().bytes(), 0U);
  EXPECT_FALSE(harness.TryApply({Op(Verb::kRestore, Note{"id", "", 1})}));
}

TEST(ConsulStateTest, RowAndOperationEncodingsAreStable) {
  ExpectRow(TopicMark{"a", 1}, 1, "01016101");
  ExpectRow(Tombstone{"a", 1}, 2, "01016101");
  ExpectRow(TombstoneRange{"a", "b", 1}, 3, "010161016201");
  ExpectRow(Timer{"a", 1}, 4, "01016101");
  ExpectRow(Node{"a", "b", "c", "d", {{"e", "f"}}, {{"g", "h"}}, 1, 2}, 5,
            "010161016201630164010165016601016701680102");
  ExpectRow(Service{"a", "b", "c", {"d"}, "e", 1, {{"f", "g", 2}}, {{"h", "i"}}, 3, 4, true, 5, 6}, 6,
            "0101610162016301016401650201016601670401016801690608010506");
  ExpectRow(
      Check{"a",
            "b",
            "c",
            "d",
            "e",
            "f",
            "g",
            "h",
            {"i"},
            "j",
            {"k", "l", "m", {{"n", "o"}}, true, "p", "q", false, "r", "s", 1, 2, 3, 4, 5, 6, 7},
            true,
            false,
            8,
            9},
      7,
      "0101610162016301640165016601670168010169016a016b016c016d01016e016f01017001710001720173010203040a0c0e01000809");
  ExpectRow(Session{"a", "b", "c", 1, true, "d", 2, {"e"}, {"f"}, {"g"}, 3, 4}, 8,
            "0101610162016301010164020101650101660101670304");
  ExpectRow(Entry{"a", "b", 1, "c", 2, 3, 4}, 9, "0101610162010163020304");
  ExpectRow(Event{"a", "b", "c", "d", "e", "f", 1, 2}, 10, "010161016201630164016501660102");
  ExpectRow(PreparedQuery{"a",
                          "b",
                          "c",
                          "d",
                          "e",
                          "f",
                          true,
                          "g",
                          "h",
                          false,
                          {"i"},
                          {"j"},
                          {{"k", "l"}},
                          {{"m", "n"}},
                          1,
                          {"o"},
                          "p",
                          2,
                          3},
            11, "0101610162016301640165016601016701680001016901016a01016b016c01016d016e0201016f01700203");
  ExpectRow(Policy{"a", "b", "c", "d", {"e"}, 1, 2}, 12, "0101610162016301640101650102");
  ExpectRow(Role{"a", "b", "c", {{"d"}, {{"e", {"f"}}}, {{"g", {"h"}}}}, 1, 2}, 13,
            "010161016201630101640101650101660101670101680102");
  ExpectRow(Token{"a", "b", "c", {{"d"}, {{"e", {"f"}}}, {{"g", {"h"}}}}, {"i"}, "j", "k", true, 1, 2, 3, 4}, 14,
            "01016101620163010164010165010166010167010168010169016a016b0102040304");
  ExpectRow(Note{"a", "b", 1, 2}, 15, "01016101620102");
  EXPECT_EQ(quorate::HexBytes(EncodeOperations({Op(Verb::kRaiseIndex, TopicMark{"", 7})}).operations),
            "01010f0103010007");
  EXPECT_EQ(quorate::HexBytes(KeyOf(Service{"N", "I"})), "6e0069");
}

TEST(ConsulStateTest, FailedOperationRollsBackWholeCommand) {
  Harness state;
  state.check_hash = true;
  ASSERT_TRUE(state.TryApply({Op(Verb::kSet, Node{"n"}), Op(Verb::kSet, Service{"n", "i", "web"}),
                              Op(Verb::kSet, Session{.id = "s", .node = "n", .lock_delay_ns = 9}),
                              Op(Verb::kLock, Entry{"k", "v", 0, "s"})}));
  const std::uint64_t hash = state->StateHash(), bytes = state.store().bytes();
  EXPECT_FALSE(state.TryApply({Op(Verb::kDelete, Node{"N"}), Op(Verb::kGet, Entry{"none"})}));
  EXPECT_EQ(state->StateHash(), hash);
  EXPECT_FALSE(state.store().Lookup<Service>(By::kName, "web").empty());
  EXPECT_FALSE(state.store().Lookup<Entry>(By::kSession, "s").empty());
  EXPECT_FALSE(state->consul().NextDeadline());
  state.Reopen();
  EXPECT_EQ(state.store().bytes(), bytes);
}

TEST(ConsulStateTest, RenewalsUseNoIndexAndTimersExpireExactlyOnTime) {
  Harness state;
  const Check check{.node = "n",
                    .id = "c",
                    .status = kPassing,
                    .service_id = "i",
                    .definition = {.ttl_ns = 10, .deregister_after_ns = 50}};
  ASSERT_TRUE(state.TryApply({Op(Verb::kSet, Node{"n"}), Op(Verb::kSet, Service{"n", "i", "web"}),
                              Op(Verb::kSet, check), Op(Verb::kSet, Session{.id = "s", .node = "n", .ttl_ns = 10})}));
  const Index before = state.index();
  state.time_ns = 5;
  ASSERT_TRUE(state.TryApply({Op(Verb::kReport, check), Op(Verb::kRenew, Session{"s"})}));
  state.ExpireAt(14);
  EXPECT_EQ(state.index(), before);
  state.ExpireAt(15);
  EXPECT_EQ(state.store().Find<Check>(KeyOf(check))->output, "TTL expired");
  EXPECT_EQ(state->consul().NextDeadline(), 25U);
  state.ExpireAt(64);
  EXPECT_EQ(state.store().count<Session>(), 0U);
  EXPECT_EQ(state.store().count<Service>(), 1U);
  state.ExpireAt(65);
  EXPECT_EQ(state.store().count<Service>(), 0U);
  EXPECT_FALSE(state->consul().NextDeadline());
}

TEST(ConsulStateTest, TombstonesAreBoundedAndIndexesNeverDecrease) {
  Harness state;
  ASSERT_TRUE(state.TryApply({Op(Verb::kSet, Entry{"5/quiet"})}));
  const Index untouched_index = state.index();
  std::mt19937 random(1);
  std::map<std::string, Index> written;
  for (int round = 0; round < 30; ++round) {
    Operations operations;
    for (int count = 0; count < 500; ++count) {
      const Entry entry{std::to_string(random() % 50'000), std::to_string(round)};
      operations.push_back(Op(Verb::kSet, entry));
      if (count > 2) operations.push_back(Op(Verb::kDelete, entry));
      written[entry.key] = state.index() + 1;
    }
    ASSERT_TRUE(state.TryApply(operations));
  }
  state.Reopen();
  for (const auto& [key, index] : written) {
    ASSERT_GE(IndexOf(state.store(), TopicOf(TopicKind::kKey, key)), index) << key;
    ASSERT_GE(IndexOfKeys(state.store(), key), index) << key;
  }
  EXPECT_EQ(IndexOfKeys(state.store(), "5/"), untouched_index);
  EXPECT_EQ(state.store().count<Tombstone>(), kTombstonesMax);
  // At most one more than the number of keys that were left undeleted.
  EXPECT_LE(state.store().count<TombstoneRange>(), 92U);
}

TEST(ConsulStateTest, DeletingLargeTreeLeavesOneTombstoneRange) {
  Harness state;
  Operations operations{Op(Verb::kSet, Entry{"u"})};
  for (std::size_t i = 0; i <= kTombstonesMax; ++i)
    operations.push_back(Op(Verb::kSet, Entry{"t/" + std::to_string(i)}));
  ASSERT_TRUE(state.TryApply(operations) && state.TryApply({Op(Verb::kDeleteTree, Entry{"t/"})}));
  EXPECT_EQ(state.store().count<TombstoneRange>() + state.store().count<Tombstone>(), 1U);
  EXPECT_EQ(IndexOf(state.store(), TopicOf(TopicKind::kKey, "t/77")), state.index());
  EXPECT_EQ(IndexOfKeys(state.store(), "t"), state.index());
  EXPECT_EQ(IndexOfKeys(state.store(), "u"), state.index() - 1);
}

TEST(ConsulStateTest, RebasedTimerKeepsItsRemainingTime) {
  const std::string row = Pack(Timer{"s", 70}).bytes;
  EXPECT_EQ(RowWithRebasedTimer("\x04s", row, 50), Pack(Timer{"s", 20}).bytes);
  EXPECT_EQ(RowWithRebasedTimer("\x04s", row, 90), Pack(Timer{"s", 0}).bytes);
  EXPECT_EQ(RowWithRebasedTimer("\x01s", row, 50), row);
}

TEST(ConsulStateTest, NodeIsFoundByIdAndRenamedWhenItsIdIsRegisteredUnderAnotherName) {
  Harness state;
  ASSERT_TRUE(state.TryApply({Op(Verb::kSet, Node{"old", "ID-1"})}));
  EXPECT_TRUE(state.TryApply({Op(Verb::kGet, Node{"", "id-1"})}));
  EXPECT_FALSE(state.TryApply({Op(Verb::kGet, Node{"", "id-2"})}));
  ASSERT_TRUE(state.TryApply({Op(Verb::kSet, Node{"new", "id-1"})}));
  EXPECT_TRUE(state.TryApply({Op(Verb::kGet, Node{"new"})}));
  EXPECT_FALSE(state.TryApply({Op(Verb::kGet, Node{"old"})}));
}

TEST(ConsulStateTest, LoginRecordEncodingsAreStable) {
  const Grants grants{.templated = {{"d", {true, "e"}, {"f"}}}};
  ExpectRow(Role{"a", "b", "c", grants, 1, 2}, 13, "020161016201630000000102010164010165010166");
  ExpectRow(Token{.id = "a", .name = "b", .auth_method = "c"}, 14, "020161000000000000000000000000000001620163");
  ExpectRow(AuthMethod{"a", "b", "c", "d", 1, "e", "f", "g", 2, 3}, 16, "010161016201630164010165016601670203");
  ExpectRow(BindingRule{"a", "b", "c", "d", "e", "f", {true, "g"}, 1, 2}, 17, "010161016201630164016501660101670102");
  // A record has only one encoding, so format 2 without an extension is damaged.
  EXPECT_FALSE(Unpack<Role>({Role::kKind, quorate::Unhex("02016101620163000000010200")}));
}

TEST(ConsulStateTest, LoginRecordsFailBelowTheirFeatureLevel) {
  MachineHarness state;
  const auto applies = [&state](const Operation& operation) {
    return DecodeOutcome(std::get<ConsulChanged>(state.Apply(EncodeOperations({operation})).body)).failures.empty();
  };
  for (const std::uint32_t level : {kLoginLevel - 1, kLoginLevel}) {
    state.Apply(RaiseFeatureLevel{level, {}});
    EXPECT_TRUE(applies(Op(Verb::kSet, Role{"r", "r"})));
    EXPECT_EQ(applies(Op(Verb::kImport, Role{"r", "r", "", {.templated = {{"t"}}}})), level == kLoginLevel);
    EXPECT_EQ(applies(Op(Verb::kSet, AuthMethod{"m"})), level == kLoginLevel);
  }
}

TEST(ConsulStateTest, EncodingOfNamedPortsIsStable) {
  const Service service{.node = "a", .id = "b", .port = 1, .ports = {{"c", 1, true}, {"d", 2}}};
  ExpectRow(service, 6, "02016101620000000200000202000000020163020101640400");
}

TEST(ConsulStateTest, ServiceWithNamedPortsFailsBelowItsFeatureLevel) {
  MachineHarness state;
  const auto applies = [&state](const Operation& operation) {
    return DecodeOutcome(std::get<ConsulChanged>(state.Apply(EncodeOperations({operation})).body)).failures.empty();
  };
  const Service service{.node = "n", .id = "web", .name = "web", .port = 80, .ports = {{"http", 80, true}}};
  for (const std::uint32_t level : {kNamedPortsLevel - 1, kNamedPortsLevel}) {
    state.Apply(RaiseFeatureLevel{level, {}});
    EXPECT_TRUE(applies(Op(Verb::kSet, Node{"n"})));
    EXPECT_TRUE(applies(Op(Verb::kSet, Service{"n", "web", "web"})));
    for (const Verb verb : {Verb::kGet, Verb::kSet, Verb::kImport, Verb::kDelete})
      EXPECT_EQ(applies(Op(verb, service)), level == kNamedPortsLevel);
  }
}

TEST(ConsulStateTest, DeletedAuthMethodTakesItsRulesAndTokensAndGetsNoNewOnes) {
  Harness state;
  const Operation rule = Op(Verb::kSet, BindingRule{.id = "r", .auth_method = "m"});
  const Operation token = Op(Verb::kSet, Token{.id = "t", .secret = "t", .expires_ns = 5, .auth_method = "M"});
  ASSERT_TRUE(state.TryApply({Op(Verb::kSet, AuthMethod{"m"}), rule, token, Op(Verb::kSet, Token{"other", "other"})}));
  ASSERT_TRUE(state.TryApply({Op(Verb::kDelete, AuthMethod{"m"})}));
  EXPECT_FALSE(state.TryApply({rule}));
  EXPECT_FALSE(state.TryApply({token}));
  EXPECT_EQ(state.store().count<BindingRule>() + state.store().count<Timer>(), 0);
  EXPECT_EQ(state.store().count<Token>(), 1);
}

TEST(ConsulStateTest, VerbForChecksFailsOnEntryAndLeavesItLocked) {
  Harness state;
  const Entry entry{"k", "v", 0, "s"};
  ASSERT_TRUE(state.TryApply(
      {Op(Verb::kSet, Node{"n"}), Op(Verb::kSet, Session{.id = "s", .node = "n"}), Op(Verb::kLock, entry)}));
  EXPECT_FALSE(state.TryApply({Op(Verb::kRedefine, entry)}));
  EXPECT_FALSE(state.TryApply({Op(Verb::kReport, entry)}));
  EXPECT_TRUE(state.TryApply({Op(Verb::kUnlock, entry)})) << "the session still holds the lock";
}

}  // namespace
}  // namespace quorate::coord::consul
