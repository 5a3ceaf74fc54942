// The command encoding: golden bytes, round trips of anything, refusal of everything else.
#include "coord/command.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <cstddef>
#include <cstring>
#include <set>
#include <string>
#include <utility>

#include "base/testing/golden_bytes.h"

namespace quorate::coord {
namespace {

Bytes Text(std::string text) {
  return Bytes(std::move(text));
}

PutRequest MakePut(std::string key, std::string value, std::int64_t lease) {
  PutRequest put;
  put.key = std::move(key);
  put.value = Text(std::move(value));
  put.lease = lease;
  return put;
}

Envelope FullEnvelope() {
  Envelope envelope;
  envelope.group = GroupId(3);
  envelope.cluster_time_ns = 0x0102030405060708;
  envelope.wall_time_ns = -2;
  envelope.session = SessionId(300);
  envelope.sequence = 4;
  envelope.idempotency_id = "id";
  envelope.principal = "root";
  envelope.auth_revision = 5;
  envelope.fences = {{1, "lock", 9}};
  envelope.trace_id = 6;
  return envelope;
}

TxnRequest FullTxn() {
  RangeRequest range;
  range.key = "a";
  range.end = "b";
  range.limit = 1;
  range.revision = 2;
  range.order = RangeRequest::SortOrder::kDescend;
  range.target = RangeRequest::SortTarget::kMod;
  range.keys_only = true;
  range.min_mod = 3;
  range.max_mod = 4;
  range.min_create = 5;
  range.max_create = 6;
  PutRequest put = MakePut("k", "v", 7);
  put.prev_kv = true;
  TxnRequest inner;
  inner.failure.push_back(DeleteRangeRequest{"d", "e", true});
  TxnRequest txn;
  txn.compares.push_back({Compare::Result::kGreater, Compare::Target::kValue, "c", std::string("\0", 1), -1, "value"});
  txn.success = {range, put};
  txn.failure = {std::make_shared<const TxnRequest>(inner), std::shared_ptr<const TxnRequest>()};
  return txn;
}

std::vector<std::pair<CommandBody, std::string>> GoldenSpaceBodies() {
  return {{PutSpace{"r"}, "3c0172"},
          {EraseSpace{GroupId(2), 3}, "3d0203"},
          {PutPolicy{"r"}, "3e0172"},
          {SetDesiredConfig{"r"}, "3f0172"}};
}

std::vector<std::pair<CommandBody, std::string>> GoldenTransactionBodies() {
  return {{PreparePart{"t", std::make_shared<const TxnRequest>(), {{"a", "b", 3}}}, "460174000000010161016206"},
          {ApplyPartActions{"s"}, "470173"},
          {ForgetOutcomes{3}, "4803"},
          {SetPrepareGate{3, 4}, "490304"}};
}

std::vector<std::pair<CommandBody, std::string>> GoldenZnodeBodies() {
  const Acl acl{{3, {"s", "i"}}};
  const ZnodeOp op{ZnodeOp::Type::kSetAcl, "/", "d", true, -1, acl, Lifetime::kTtl, false, 9, ZnodeCode::kBadArguments};
  const OpenZnodeSession open{SessionId(5), 6, "p"};
  const ImportedZnode node{"/", "d", false, acl, Lifetime::kContainer, 7, {1, 2, 3, 4, 5, 6, 7, 8, 0, 0, 9}};
  return {{WriteZnodes{{op}, {{{"s", "i"}}, false}, true}, "500104012f01640101010301730169030009f801017301690001"},
          {open, "5105060170"},
          {AttachZnodeSession{SessionId(5), 6}, "520506"},
          {ReapZnodes{{"/"}}, "5301012f"},
          {SetZnodeConfig{"s", 2}, "54017304"},
          {ImportZnodes{true, {"/"}, {node}, {open}, 3},
           "550101012f01012f0164000103017301690207020406080a0c0e1012010506017006"}};
}

// A change here is a change of the format on disk: it needs a new version, and decoding of this one must stay.
TEST(CommandFormatTest, GoldenBytesOfEveryKind) {
  const std::string plain = "03" + std::string(64, '0') + "00";
  std::set<std::size_t> kinds;
  const auto encode = [&kinds](CommandBody body) {
    kinds.insert(body.index());
    return HexBytes(EncodeCommand({Envelope{}, std::move(body)}));
  };
  EXPECT_EQ(encode(AdvanceTime{}), plain + "09");
  EXPECT_EQ(encode(MakePut("key", "value", 5)), plain + "0100036b65790576616c75650a");
  EXPECT_EQ(encode(DeleteRangeRequest{"a", "b", true}), plain + "020101610162");
  EXPECT_EQ(encode(CompactRequest{100}), plain + "04c801");
  EXPECT_EQ(encode(LeaseGrantRequest{-1, 60}), plain + "050178");
  EXPECT_EQ(encode(LeaseRevokeRequest{3}), plain + "0606");
  EXPECT_EQ(encode(LeaseRenewRequest{3}), plain + "0706");
  EXPECT_EQ(encode(ExpireRequest{{1, 2}}), plain + "08020204");
  EXPECT_EQ(encode(PublishMember{ReplicaId(2), "n2", {"p"}, {"c", "d"}}), plain + "0a02026e320101700201630164");
  EXPECT_EQ(encode(RaiseFeatureLevel{2, {{ReplicaId(2), "n2", {"p", "q"}}}}), plain + "0b020102026e320201700171");
  EXPECT_EQ(encode(BeginHistory{{13, {{ReplicaId(2), "n2", {"p"}}}}, 300, 100}),
            plain + "230d0102026e32010170ac02c801");
  EXPECT_EQ(encode(AddMember{ReplicaId(3), {"p"}, true}), plain + "0c0301017001");
  EXPECT_EQ(encode(RemoveMember{ReplicaId(300)}), plain + "0dac02");
  EXPECT_EQ(encode(UpdateMember{ReplicaId(3), {"p"}}), plain + "0e03010170");
  EXPECT_EQ(encode(PromoteMember{ReplicaId(3)}), plain + "0f03");
  EXPECT_EQ(encode(ReplaceMember{ReplicaId(3), ReplicaId(4), {"p"}}), plain + "100304010170");
  EXPECT_EQ(encode(AlarmRequest{true, {ReplicaId(3), AlarmType::kNoSpace}}), plain + "11010301");
  EXPECT_EQ(encode(OpenSessionRequest{SessionId(300), 1000}), plain + "12ac02e807");
  EXPECT_EQ(encode(CloseSessionRequest{SessionId(300)}), plain + "13ac02");
  EXPECT_EQ(encode(RenewSessionsRequest{{SessionId(1), SessionId(300)}}), plain + "140201ac02");
  EXPECT_EQ(encode(AuthEnable{}), plain + "15");
  EXPECT_EQ(encode(AuthDisable{}), plain + "16");
  EXPECT_EQ(encode(AddUser{"u", "h", true}), plain + "170175016801");
  EXPECT_EQ(encode(DeleteUser{"u"}), plain + "180175");
  EXPECT_EQ(encode(ChangePassword{"u", "h"}), plain + "1901750168");
  EXPECT_EQ(encode(GrantRole{"u", "r"}), plain + "1a01750172");
  EXPECT_EQ(encode(RevokeRole{"u", "r"}), plain + "1b01750172");
  EXPECT_EQ(encode(AddRole{"r"}), plain + "1c0172");
  EXPECT_EQ(encode(DeleteRole{"r"}), plain + "1d0172");
  EXPECT_EQ(encode(GrantPermission{"r", {Permission::Type::kReadWrite, "a", "b"}}), plain + "1e01720161016202");
  EXPECT_EQ(encode(RevokePermission{"r", "a", ""}), plain + "1f0172016100");
  EXPECT_EQ(encode(AssignToken{"u", "d", 300}), plain + "2001750164ac02");
  EXPECT_EQ(encode(RenewTokens{{LogIndex(1), LogIndex(300)}}), plain + "210201ac02");
  EXPECT_EQ(encode(ExpireTokens{}), plain + "22");
  EXPECT_EQ(encode(AcquireLock{"l", "o", 1, 3, 4, 5, LockMode::kSemaphore, 6, true, 7}),
            plain + "28016c016f0203040502060107");
  EXPECT_EQ(encode(RenewLock{{"l", 1, 3, 4}}), plain + "29016c020304");
  EXPECT_EQ(encode(ReleaseLock{{"l", 1, 3, 4}}), plain + "2a016c020304");
  EXPECT_EQ(encode(BreakLock{"l", 3, "w", "y"}), plain + "2b016c0301770179");
  EXPECT_EQ(encode(AddGuard{"l", "p"}), plain + "2c016c0170");
  EXPECT_EQ(encode(RemoveGuard{"l", "p", "w", "y"}), plain + "2d016c017001770179");
  EXPECT_EQ(encode(ExpireLockWaits{}), plain + "2e");
  EXPECT_EQ(encode(ChangeConsul{"o", 3}), plain + "78016f03");
  EXPECT_EQ(encode(ResolveDeadlock{{3, 4}}), plain + "2f020304");
  EXPECT_EQ(encode(ReleasePartitions{{"l", 1, 2, 3}, {4, 5}, true, 6}), plain + "30016c02020302080a010c");
  EXPECT_EQ(encode(IncrementRequest{"k", -2}), plain + "31016b03");
  for (const auto& [body, hex] : GoldenTransactionBodies()) EXPECT_EQ(encode(body), plain + hex);
  for (const auto& [body, hex] : GoldenZnodeBodies()) EXPECT_EQ(encode(body), plain + hex);
  for (const auto& [body, hex] : GoldenSpaceBodies()) EXPECT_EQ(encode(body), plain + hex);
  EXPECT_EQ(encode(FullTxn()),
            plain +
                "03"  // transaction
                "01"  // compares
                "0103016301000105"
                "76616c7565"
                "02"  // success
                "01"
                "01"
                "0161"
                "0162"
                "0204"
                "0203"
                "06080a0c"
                "02"
                "01"
                "016b"
                "0176"
                "0e"
                "02"  // failure
                "04"
                "0000"
                "01"
                "03"
                "01"
                "0164"
                "0165"
                "00");
  EXPECT_EQ(kinds.size(), std::variant_size_v<CommandBody>) << "of every kind";
}

// FullEnvelope() and AdvanceTime, as old logs have them.
std::string CommandOfVersionOne() {
  return Unhex("010807060504030201feffffffffffffff03ac020402696404726f6f74050101046c6f636b120609");
}

TEST(CommandFormatTest, BodyThatWasEncodedAheadGivesTheSameBytesWhateverTheGuess) {
  const PutRequest put = MakePut("key", std::string(10'000, 'v'), 7);
  for (const CommandBody& body : {CommandBody(put), CommandBody(TxnRequest{{}, {put}, {}})}) {
    const std::string expected = EncodeCommand({FullEnvelope(), body});
    std::size_t corrected = 0;
    for (const std::size_t guess : {0, 1'000}) {
      const Command command{FullEnvelope(), body, EncodeBodyAhead(body, guess)};
      EXPECT_EQ(EncodeCommand(command), expected);
      EXPECT_EQ(EncodeCommand(command), expected) << "a retry encodes it again";
      corrected = command.encoded_body->envelope_bytes;
    }

    const Command command{FullEnvelope(), body, EncodeBodyAhead(body, corrected)};
    const char* const memory = command.encoded_body->bytes.data();
    const std::string encoded = EncodeCommand(command);
    EXPECT_EQ(encoded, expected);
    EXPECT_EQ(static_cast<const void*>(encoded.data()), memory);
  }
  EXPECT_EQ(EncodeBodyAhead(MakePut("key", "small", 0), 0), nullptr);
}

TEST(CommandFormatTest, VersionOneIsStillRead) {
  const Result<Command> decoded = DecodeCommand(Text(CommandOfVersionOne()));
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(decoded->envelope, FullEnvelope());
  EXPECT_TRUE(std::holds_alternative<AdvanceTime>(decoded->body));
}

// Clocks and leader, then the fields, then a zero, kind and body.
TEST(CommandFormatTest, GoldenBytesOfVersionThree) {
  const std::string clocks = "030807060504030201feffffffffffffff2c010000000000000200000000000000";
  Envelope plain;
  plain.cluster_time_ns = 0x0102030405060708;
  plain.wall_time_ns = -2;
  plain.leader = {300, ReplicaId(2)};
  EXPECT_EQ(HexBytes(EncodeCommand({plain, MakePut("key", "value", 5)})), clocks + "000100036b65790576616c75650a");
  Envelope forced = plain;
  forced.force = Force{"w", "y"};
  const Bytes with_force(EncodeCommand({forced, AdvanceTime{}}));
  EXPECT_EQ(HexBytes(with_force.view()), clocks + "0f04017701790009");
  EXPECT_EQ(DecodeCommand(with_force)->envelope, forced);
  Envelope full = FullEnvelope();
  full.leader = plain.leader;
  EXPECT_EQ(HexBytes(EncodeCommand({full, AdvanceTime{}})), clocks +
                                                                "010103"
                                                                "0302ac02"
                                                                "050104"
                                                                "07026964"
                                                                "0904726f6f74"
                                                                "0b0105"
                                                                "0d080101046c6f636b12"
                                                                "0e0106"
                                                                "0009");
}

TEST(CommandFormatTest, ANewerBuildsFieldsAreKeptOrPassedOverAsTheirIdSays) {
  Command command{FullEnvelope(), AdvanceTime{}};
  const std::string known = EncodeCommand(command);
  const std::string before_end = known.substr(0, known.size() - 2);
  const auto with = [&](std::string_view fields) { return Text(before_end + Unhex(fields) + Unhex("0009")); };
  const Result<Command> odd = DecodeCommand(with("71026869"));
  ASSERT_TRUE(odd.ok());
  EXPECT_EQ(EncodeCommand(*odd), with("71026869").view());
  const Result<Command> mixed = DecodeCommand(with("72026869710100"));
  EXPECT_EQ(mixed.status().code(), StatusCode::kDataLoss) << "ids rise";
  const Result<Command> even = DecodeCommand(with("72026869ad020100"));
  ASSERT_TRUE(even.ok());
  EXPECT_EQ(EncodeCommand(*even), with("ad020100").view());
}

TEST(CommandFormatTest, OriginIsAnOddFieldWhoseContentNeverFailsACommand) {
  Command command{{}, AdvanceTime{}};
  const std::string clocks = EncodeCommand(command).substr(0, 33);
  command.envelope.origin = Origin{"ann", "h:1"};
  const std::string golden = clocks + Unhex("110803616e6e03683a310009");
  EXPECT_EQ(EncodeCommand(command), golden);
  EXPECT_EQ(DecodeCommand(Text(golden))->envelope, command.envelope);
  const std::string first_format =
      Unhex("01") + std::string(16, '\0') + Unhex("0100000cff726f6d03616e6e03683a310000000009");
  EXPECT_EQ(DecodeCommand(Text(first_format))->envelope, command.envelope);
  for (const char* field : {"1100", "1101ff", "1103000001", "100100"})
    EXPECT_TRUE(DecodeCommand(Text(clocks + Unhex(field) + Unhex("0009"))).ok()) << field;
}

TEST(CommandFormatTest, ReasonFollowsTheAddressOfTheOrigin) {
  Command command{{}, AdvanceTime{}};
  const std::string clocks = EncodeCommand(command).substr(0, 33);
  command.envelope.origin = Origin{"ann", "h:1", "undo"};
  const std::string golden = clocks + Unhex("110d03616e6e03683a3104756e646f0009");
  EXPECT_EQ(EncodeCommand(command), golden);
  EXPECT_EQ(DecodeCommand(Text(golden))->envelope, command.envelope);
}

TEST(CommandFormatTest, AFieldThatIsNotWhatItsIdSaysIsRefused) {
  const std::string clocks = EncodeCommand({{}, AdvanceTime{}}).substr(0, 33);
  for (const char* fields : {"0300", "03020101", "0302ff", "020100", "0d0105", "0e0106030101", "03010103010109"}) {
    EXPECT_EQ(DecodeCommand(Text(clocks + Unhex(fields) + Unhex("0009"))).status().code(), StatusCode::kDataLoss)
        << fields;
  }
  EXPECT_TRUE(DecodeCommand(Text(clocks + Unhex("030101") + Unhex("0009"))).ok());
}

TEST(CommandFormatTest, ACommandWithFieldsIsStampedInPlace) {
  std::string stamped = EncodeCommand({FullEnvelope(), FullTxn()});
  Envelope expected = FullEnvelope();
  for (const consensus::Ballot leader : {consensus::Ballot{7, ReplicaId(3)}, consensus::Ballot()}) {
    StampCommand(stamped, 11, -12, leader);
    expected.cluster_time_ns = 11;
    expected.wall_time_ns = -12;
    expected.leader = leader;
    EXPECT_EQ(stamped, EncodeCommand({expected, FullTxn()}));
  }
}

// A follower of version 0.9.0 forwards such commands until it has applied the first raise of the feature level.
TEST(CommandFormatTest, VersionOneGetsAndLosesTheLeaderOfItsStamp) {
  std::string stamped = CommandOfVersionOne();
  const std::string plain = stamped;
  Envelope expected = FullEnvelope();
  for (const consensus::Ballot leader : {consensus::Ballot{7, ReplicaId(3)}, consensus::Ballot{8, ReplicaId(1)}}) {
    StampCommand(stamped, 11, -12, leader);
    expected.cluster_time_ns = 11;
    expected.wall_time_ns = -12;
    expected.leader = leader;
    EXPECT_EQ(DecodeCommand(Bytes(stamped))->envelope, expected);
  }
  StampCommand(stamped, FullEnvelope().cluster_time_ns, FullEnvelope().wall_time_ns);
  EXPECT_EQ(stamped, plain);
}

TEST(CommandFormatTest, ValuesShareTheInputsMemory) {
  const Bytes encoded(EncodeCommand({Envelope{}, MakePut("key", std::string(100, 'v'), 0)}));
  const Result<Command> command = DecodeCommand(encoded);
  const Bytes& value = std::get<PutRequest>(command->body).value;
  EXPECT_EQ(value.view(), std::string(100, 'v'));
  EXPECT_GE(value.data(), encoded.data());
  EXPECT_LE(value.data() + value.size(), encoded.data() + encoded.size());
}

TEST(CommandFormatTest, UnknownVersionsAndKindsAreToldApartFromDamage) {
  std::string encoded = EncodeCommand({Envelope{}, AdvanceTime{}});
  std::string other_version = encoded;
  other_version[0] = 4;
  EXPECT_EQ(DecodeCommand(Text(other_version)).status().code(), StatusCode::kUnimplemented);
  std::string other_kind = encoded;
  other_kind.back() = 77;
  EXPECT_EQ(DecodeCommand(Text(other_kind)).status().code(), StatusCode::kUnimplemented);
  EXPECT_EQ(DecodeCommand(Text(encoded + "x")).status().code(), StatusCode::kDataLoss);
  EXPECT_EQ(DecodeCommand(Bytes()).status().code(), StatusCode::kDataLoss);
}

TEST(CommandFormatTest, EveryPrefixIsRefused) {
  for (const std::string& encoded : {CommandOfVersionOne(), EncodeCommand({FullEnvelope(), FullTxn()})}) {
    ASSERT_TRUE(DecodeCommand(Text(encoded)).ok());
    for (std::size_t length = 0; length < encoded.size(); ++length) {
      EXPECT_FALSE(DecodeCommand(Text(encoded.substr(0, length))).ok()) << length;
    }
  }
}

TEST(CommandFormatTest, NestingIsBounded) {
  const auto nest = [](std::size_t depth) {
    auto txn = std::make_shared<const TxnRequest>();
    for (std::size_t i = 1; i < depth; ++i) {
      TxnRequest outer;
      outer.success.push_back(std::move(txn));
      txn = std::make_shared<const TxnRequest>(std::move(outer));
    }
    return Text(EncodeCommand({Envelope{}, *txn}));
  };
  EXPECT_TRUE(DecodeCommand(nest(kTxnDepthMax)).ok());
  EXPECT_EQ(DecodeCommand(nest(kTxnDepthMax + 1)).status().code(), StatusCode::kDataLoss);
  std::string bottomless = EncodeCommand({Envelope{}, TxnRequest{}});
  bottomless.resize(bottomless.size() - 3);  // back to the kind
  for (int i = 0; i < 1'000'000; ++i) bottomless += std::string("\0\1\4", 3);
  EXPECT_EQ(DecodeCommand(Text(bottomless)).status().code(), StatusCode::kDataLoss);
}

// ---- anything goes in, the same comes out; equality is that of the encoding, which loses nothing by the golden test

std::string AnyText() {
  return *rc::gen::container<std::string>(rc::gen::arbitrary<char>());
}
template <class T>
T Any() {
  return *rc::gen::arbitrary<T>();
}
PutRequest AnyPut() {
  PutRequest put = MakePut(AnyText(), AnyText(), Any<std::int64_t>());
  put.prev_kv = Any<bool>();
  put.ignore_value = Any<bool>();
  put.ignore_lease = Any<bool>();
  return put;
}
RangeRequest AnyRange() {
  RangeRequest range;
  range.key = AnyText();
  range.end = AnyText();
  range.limit = Any<std::int64_t>();
  range.revision = Any<std::int64_t>();
  range.order = static_cast<RangeRequest::SortOrder>(Any<std::uint8_t>());
  range.target = static_cast<RangeRequest::SortTarget>(Any<std::uint8_t>());
  range.keys_only = Any<bool>();
  range.count_only = Any<bool>();
  range.min_mod = Any<std::int64_t>();
  range.max_mod = Any<std::int64_t>();
  range.min_create = Any<std::int64_t>();
  range.max_create = Any<std::int64_t>();
  return range;
}
TxnRequest AnyTxn(int depth);
RequestOp AnyOp(int depth) {
  switch (*rc::gen::inRange(0, depth > 0 ? 5 : 4)) {
    case 0:
      return AnyRange();
    case 1:
      return AnyPut();
    case 2:
      return DeleteRangeRequest{AnyText(), AnyText(), Any<bool>()};
    case 3:
      return std::shared_ptr<const TxnRequest>();
    default:
      return std::make_shared<const TxnRequest>(AnyTxn(depth - 1));
  }
}
TxnRequest AnyTxn(int depth) {
  TxnRequest txn;
  for (int i = *rc::gen::inRange(0, 3); i > 0; --i) {
    txn.compares.push_back({static_cast<Compare::Result>(Any<std::uint8_t>()),
                            static_cast<Compare::Target>(Any<std::uint8_t>()), AnyText(), AnyText(),
                            Any<std::int64_t>(), AnyText()});
  }
  for (int i = *rc::gen::inRange(0, 3); i > 0; --i) txn.success.push_back(AnyOp(depth));
  for (int i = *rc::gen::inRange(0, 3); i > 0; --i) txn.failure.push_back(AnyOp(depth));
  return txn;
}
ReplicaId AnyReplica() {
  return ReplicaId(Any<std::uint64_t>());
}
CommandBody AnySessionBody() {
  const SessionId id(Any<std::uint64_t>());
  switch (*rc::gen::inRange(0, 3)) {
    case 0:
      return OpenSessionRequest{id, Any<std::uint64_t>()};
    case 1:
      return CloseSessionRequest{id};
    default:
      return RenewSessionsRequest{{id, SessionId(1)}};
  }
}
CommandBody AnyClusterBody() {
  switch (*rc::gen::inRange(0, 7)) {
    case 0:
      return RaiseFeatureLevel{Any<std::uint32_t>(), {{AnyReplica(), AnyText(), {AnyText()}}, {}}};
    case 1:
      return AddMember{AnyReplica(), {AnyText(), AnyText()}, Any<bool>()};
    case 2:
      return RemoveMember{AnyReplica()};
    case 3:
      return UpdateMember{AnyReplica(), {AnyText()}};
    case 4:
      return PromoteMember{AnyReplica()};
    case 5:
      return ReplaceMember{AnyReplica(), AnyReplica(), {AnyText()}};
    default:
      return AlarmRequest{Any<bool>(), {AnyReplica(), static_cast<AlarmType>(Any<std::uint8_t>())}};
  }
}
CommandBody AnyAuthBody() {
  switch (*rc::gen::inRange(0, 9)) {
    case 0:
      return AuthEnable{};
    case 1:
      return AddUser{AnyText(), AnyText(), Any<bool>()};
    case 2:
      return ChangePassword{AnyText(), AnyText()};
    case 3:
      return GrantRole{AnyText(), AnyText()};
    case 4:
      return AddRole{AnyText()};
    case 5:
      return GrantPermission{AnyText(), {static_cast<Permission::Type>(Any<std::uint8_t>()), AnyText(), AnyText()}};
    case 6:
      return RevokePermission{AnyText(), AnyText(), AnyText()};
    case 7:
      return AssignToken{AnyText(), AnyText(), Any<std::uint64_t>()};
    default:
      return RenewTokens{{LogIndex(Any<std::uint64_t>()), LogIndex(1)}};
  }
}
CommandBody AnyBody() {
  switch (*rc::gen::inRange(0, 13)) {
    case 12:
      return AnyAuthBody();
    case 11:
      return AnySessionBody();
    case 0:
      return AnyPut();
    case 1:
      return DeleteRangeRequest{AnyText(), AnyText(), Any<bool>()};
    case 2:
      return AnyTxn(3);
    case 3:
      return CompactRequest{Any<std::int64_t>()};
    case 4:
      return LeaseGrantRequest{Any<std::int64_t>(), Any<std::int64_t>()};
    case 5:
      return LeaseRevokeRequest{Any<std::int64_t>()};
    case 6:
      return LeaseRenewRequest{Any<std::int64_t>()};
    case 7:
      return ExpireRequest{Any<std::vector<std::int64_t>>()};
    case 8:
      return AdvanceTime{};
    case 9:
      return AnyClusterBody();
    default:
      return PublishMember{ReplicaId(Any<std::uint64_t>()), AnyText(), {AnyText()}, {AnyText(), AnyText()}};
  }
}
Envelope AnyEnvelope() {
  Envelope envelope;
  envelope.group = GroupId(Any<std::uint64_t>());
  envelope.cluster_time_ns = Any<std::uint64_t>();
  envelope.wall_time_ns = Any<std::int64_t>();
  envelope.session = SessionId(Any<std::uint64_t>());
  envelope.sequence = Any<std::uint64_t>();
  envelope.idempotency_id = AnyText();
  envelope.principal = AnyText();
  envelope.auth_revision = Any<std::uint64_t>();
  for (int i = *rc::gen::inRange(0, 3); i > 0; --i) {
    envelope.fences.push_back({Any<std::uint64_t>(), AnyText(), Any<std::int64_t>()});
  }
  envelope.trace_id = Any<std::uint64_t>();
  return envelope;
}

TEST(CommandFormatTest, AnyCommandSurvivesARoundTrip) {
  EXPECT_TRUE(rc::check([] {
    const Command command{AnyEnvelope(), AnyBody()};
    const std::string encoded = EncodeCommand(command);
    const Bytes bytes = Text(encoded);
    const Result<Command> decoded = DecodeCommand(bytes);
    RC_ASSERT(decoded.ok());
    RC_ASSERT(decoded->envelope == command.envelope);
    RC_ASSERT(decoded->body.index() == command.body.index());
    RC_ASSERT(EncodeCommand(*decoded) == encoded);
    const auto* put = std::get_if<PutRequest>(&command.body);
    RC_ASSERT(std::string(KeyOfPut(encoded)) == (put == nullptr ? "" : put->key));
  }));
}

TEST(CommandFormatTest, GarbageNeverCrashesTheDecoder) {
  EXPECT_TRUE(rc::check([] {
    std::string encoded = Any<bool>() ? EncodeCommand({AnyEnvelope(), AnyBody()}) : CommandOfVersionOne();
    for (int i = *rc::gen::inRange(1, 4); i > 0; --i) {
      encoded[*rc::gen::inRange<std::size_t>(0, encoded.size())] = Any<char>();
    }
    const Bytes bytes = Text(encoded);
    const Result<Command> decoded = DecodeCommand(bytes);
    if (decoded.ok()) EncodeCommand(*decoded);
    RC_ASSERT(KeyOfPut(encoded).size() < encoded.size());
  }));
}

}  // namespace
}  // namespace quorate::coord
