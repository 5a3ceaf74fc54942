// Compares the table rows, and a command stamped with its leader, with golden bytes. Both formats are stored on disk.
#include <gtest/gtest.h>

#include "base/testing/golden_bytes.h"
#include "base/time_units.h"
#include "coord/machine_test_util.h"

namespace quorate::coord {
namespace {

constexpr ReplicaId kGoldenMember(0x0102030405060708);

TEST(CoordBytes, CommandOfVersionTwoIsStillRead) {
  Command command{{}, MachineHarness::MakePut("key", "value", 5)};
  command.envelope.trace_id = 300;
  std::string encoded = EncodeCommand(command);
  StampCommand(encoded, 11, -12, {300, ReplicaId(2)});
  const std::string_view golden =
      "020b00000000000000f4ffffffffffffff2c01000000000000020000000000000001000000000000ac020100036b65790576616c75650a";
  const Result<Command> decoded = DecodeCommand(Bytes(Unhex(golden)));
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(decoded->envelope.leader, (consensus::Ballot{300, ReplicaId(2)}));
  EXPECT_EQ(EncodeCommand(*decoded), encoded);
}

// Applies commands that write to the tables which the golden rows below cover.
void FillEveryTable(MachineHarness& m) {
  const auto apply = [&m](CommandBody body) {
    const CommandOutcome outcome = m.Apply(std::move(body));
    EXPECT_TRUE(outcome.status.ok()) << outcome.status.message();
  };
  const SessionId session(300);
  m.time_ns = 7 * kSecond;
  apply(RaiseFeatureLevel{4, {{kGoldenMember, "n1", {"http://p1"}}, {ReplicaId(2), "n2", {"http://p2"}}}});
  apply(PublishMember{kGoldenMember, "n1", {"http://p1"}, {"http://c1", "http://d1"}});
  apply(AddMember{ReplicaId(4), {"http://p4"}, true});
  apply(RemoveMember{ReplicaId(4)});
  apply(AddMember{ReplicaId(3), {"http://p3"}, true});
  apply(AlarmRequest{true, {kGoldenMember, AlarmType::kCorrupt}});
  apply(AlarmRequest{false, {kGoldenMember, AlarmType::kCorrupt}});
  apply(LeaseGrantRequest{-300, 60});
  apply(MachineHarness::MakePut("leased", "value", -300));
  apply(OpenSessionRequest{session, 1'500});
  EXPECT_TRUE(m.ApplyIn(session, 1, MachineHarness::MakePut("in a session", "value")).status.ok());
  apply(MachineHarness::MakePut("large", std::string(129, 'x')));
  apply(MachineHarness::MakePut("small", "first"));
  apply(MachineHarness::MakePut("small", "second"));
  apply(DeleteRangeRequest{"small", "", false});
  apply(CompactRequest{3});
  apply(AddRole{"root"});
  apply(AddRole{"reader"});
  apply(GrantPermission{"reader", {Permission::Type::kReadWrite, "a", "b"}});
  apply(GrantPermission{"reader", {Permission::Type::kRead, "c", ""}});
  apply(AddUser{"root", "hash", false});
  apply(AddUser{"nobody", "", true});
  apply(GrantRole{"root", "root"});
  apply(AlarmRequest{true, {kGoldenMember, AlarmType::kNoSpace}});
  apply(AuthEnable{});
  Command assign{{}, AssignToken{"root", "digest", 300'000}};
  assign.envelope.auth_revision = 8;
  EXPECT_TRUE(m.ApplyEncoded(Bytes(EncodeCommand(assign))).status.ok());
  std::string late = EncodeCommand({{}, AdvanceTime{}});
  StampCommand(late, 8 * kSecond, 0, {300, ReplicaId(2)});
  EXPECT_TRUE(m.ApplyEncoded(Bytes(std::move(late))).status.ok());
}

TEST(CoordBytes, RowsOfEveryTableMatchGoldenBytes) {
  MachineHarness m;
  FillEveryTable(m);
  std::vector<std::string> rows;
  for (const replica::SnapshotRow& row : m.Rows(*m->OpenSnapshot(), 1 << 20)) {
    rows.push_back(std::to_string(row.table) + " " + HexBytes(row.key) + " " + HexBytes(row.value));
  }
  const std::vector<std::string> golden{
      "0 7374617465 010f79bd142e65bb6c00000000000000000603",
      "1 61757468 010108",
      "1 636f6d706163745f7265766973696f6e 0000000000000003",
      "1 666561747572655f6c6576656c 0104000000",
      "5 000000000000012c 0102dc0b00b5a3fa0100000001",
      "5 fffffffffffffed4 01017800de82990f000000",
      "6 fffffffffffffed46c6561736564 ",
      "10 0000000000000002 0200026e320109687474703a2f2f703200",
      "10 0000000000000003 0201000109687474703a2f2f703300",
      "10 0000000000000004 0202000000",
      "10 0102030405060708 0200026e310109687474703a2f2f70310209687474703a2f2f633109687474703a2f2f6431",
      "11 636c75737465725f74696d65 010050d6dc01000000",
      "11 636c75737465725f74696d655f6c6561646572 012c010000000000000200000000000000",
      "12 010203040506070801 01",
      "13 6e6f626f6479 01000100",
      "13 726f6f74 010468617368000104726f6f74",
      "14 726561646572 0102020161016200016300",
      "14 726f6f74 0100",
      "15 000000000000001a 0104726f6f7406646967657374e0a712003ea07a47000000",
      "32 00000000000000020000000000000000 010002066c65617365640001d70476616c7565",
      "32 00000000000000030000000000000000 0100030c696e20612073657373696f6e00010076616c7565",
      "32 00000000000000040000000000000000 010204056c61726765000100374e29248101",
      "32 00000000000000050000000000000000 01000505736d616c6c0001006669727374",
      "32 00000000000000060000000000000000 01000605736d616c6c0102007365636f6e64",
      "32 00000000000000070000000000000000 01010705736d616c6c",
      "33 00000000000000040000000000000000 " + HexBytes(std::string(129, 'x')),
  };
  EXPECT_EQ(rows, golden);
}

}  // namespace
}  // namespace quorate::coord
