// Pins the wire format of forwarded messages, and checks that the decoder rejects malformed input.
#include "spaces/forwarding/wire_codec.h"

#include <gtest/gtest.h>

#include "base/testing/golden_bytes.h"
#include "coord/errors.h"

namespace quorate::spaces::forwarding {
namespace {

// Checks that `value` encodes to `hex` and round-trips, that every truncation is rejected, and that every single-byte
// change is either rejected or decodes to a value that round-trips.
template <class Value>
void ExpectOnWire(const Value& value, std::string_view hex, const Value& blank = {}) {
  const auto round_trip = [&blank](const std::string& bytes) {
    const Bytes message(bytes);
    Value decoded = blank;
    return WireCodec(message).Get(&decoded) ? HexBytes(Encode(decoded)) : "refused";
  };
  const std::string bytes = Encode(value);
  EXPECT_EQ(HexBytes(bytes), hex);
  EXPECT_EQ(round_trip(bytes), hex);
  for (std::size_t offset = 0; offset < bytes.size(); ++offset) {
    EXPECT_EQ(round_trip(bytes.substr(0, offset)), "refused");
    for (int byte = 0; byte < 256; ++byte) {
      const std::string reencoded = round_trip(std::string(bytes).replace(offset, 1, 1, static_cast<char>(byte)));
      EXPECT_TRUE(reencoded == "refused" || round_trip(Unhex(reencoded)) == reencoded) << reencoded;
    }
  }
}

// Checks the encoding and one round trip. ExpectOnWire takes quadratic time, so it suits only a few short values.
template <class Value>
void ExpectPinned(const Value& value, const std::string& hex, Value decoded = {}) {
  const Bytes message(Encode(value));
  EXPECT_EQ(HexBytes(message), hex);
  EXPECT_TRUE(WireCodec(message).Get(&decoded)) << hex;
  EXPECT_EQ(HexBytes(Encode(decoded)), hex);
}

TEST(WireCodecTest, MessagesMatchPinnedBytesAndRejectTruncation) {
  const store::KeyValue kv{Bytes("k"), Bytes("v"), 1, 2, 3, 4};
  ExpectOnWire(Status(StatusCode::kUnavailable, "no", Reason{53}), "0e35026e6f");
  ExpectOnWire(coord::RequestContext{0, coord::TokenCredential{LogIndex(5), "d"}, 9}, "0205016409");
  coord::ClusterView view{{}, 0, {}, ReplicaId(1), 2, LogIndex(3), LogIndex(4), false, {}, 0, 0, 5, true, 6};
  ExpectOnWire(view, "010203040a0106");
  view.history = 7;
  ExpectOnWire(view, "010203040a030607");
  ExpectOnWire(coord::WatchRequest{"a", "b", 3, true}, "0161016206010000");
  ExpectOnWire(coord::WatchEvent{{store::Event::Type::kDelete, kv}, {}}, "01016b01760204060800");
  ExpectOnWire<coord::Query>(coord::RangeQuery{{"a", "b", 1, 2}, {3, 4}, true},
                             "00016101620204000000000000000003040100");
  ExpectOnWire<coord::Query>(coord::UserQuery{"u"}, "090175");
  ExpectOnWire<coord::Query>(coord::RoleQuery{"r"}, "0a0172");
  ExpectOnWire<coord::Query>(coord::PasswordQuery{"u"}, "0c0175");
  ExpectOnWire<coord::Query>(coord::MayReadQuery{"a", "b"}, "0d01610162");
  ExpectOnWire<coord::Query>(coord::TokenQuery{"l", 3}, "0e016c06");
  ExpectOnWire<coord::Query>(coord::AwaitTicket{"l", 7, true}, "10016c0701");
  ExpectOnWire<coord::Query>(coord::PartQuery{"p"}, "130170");
  ExpectOnWire(coord::Answer{3, coord::RangeAnswer{{{kv}, true, 2}, "r"}}, "0601016b01760204060801040172",
               EmptyAnswerFor(0));
  ExpectOnWire(coord::Answer{3, coord::AuthState{true, 2}}, "060102", EmptyAnswerFor(8));
  ExpectOnWire(coord::Answer{3, coord::PasswordInfo{2, coord::UserRecord{"h", true, {"r"}}}}, "060201016801010172",
               EmptyAnswerFor(12));
  ExpectOnWire(coord::Answer{3, coord::TokenInfo{true, false, 2}}, "06010004", EmptyAnswerFor(14));
  coord::CommandOutcome blank;
  blank.kind = coord::CommandBody(coord::TxnRequest()).index();
  coord::CommandOutcome outcome = blank;
  outcome.index = LogIndex(8);
  outcome.body = coord::TxnResponse{true, {coord::PutResponse{kv}, std::make_shared<const coord::TxnResponse>()}};
  ExpectOnWire(outcome, "00080001020101016b017602040608030000", blank);
}

TEST(WireCodecTest, QueriesAndTheirAnswersMatchPinnedBytes) {
  const auto expect = [](const coord::Query& query, const std::string& query_hex, const coord::AnswerBody& body,
                         const std::string& body_hex) {
    ExpectPinned(query, query_hex);
    ExpectPinned(coord::Answer{3, body}, "06" + body_hex, EmptyAnswerFor(query.index()));
  };
  const auto nested = std::make_shared<const coord::TxnResponse>(coord::TxnResponse{true, {}});
  expect(coord::TxnQuery{{}, true}, "0100000001", coord::TxnResponse{false, {nested}}, "0001030100");
  expect(coord::StatusQuery(), "07", coord::StatusInfo{9, {}, {"p"}, {}, coord::Contents{1, 2, 3, 4, 5, 6, 7, 8}},
         "090001017000010102030405060708");
  expect(coord::HashQuery{2}, "0304", coord::HashKv{1, 2, 3}, "010406");
  expect(coord::LeaseQuery{2, true}, "040401", std::optional(coord::LeaseInfo{1, 2, 3, {"k"}}), "0102040601016b");
  expect(coord::MembersQuery(), "06", std::vector{coord::MemberInfo{ReplicaId(2), "n", {"p"}, {"c"}, true}},
         "0102016e01017001016301");
  expect(coord::NamesQuery{coord::NamesQuery::Type::kRoles}, "0b01", coord::Names{"r"}, "010172");
  const coord::LockIncident incident{coord::LockIncident::Kind::kDeadlock, "l", "d", "a", "r", "u", 4};
  expect(coord::LocksQuery{"l", "p", "a", 2, 3, true}, "0f016c01700161020301",
         coord::LockList{{{"l", 1, 3, 4, {}, {}, {"g"}}}, true, {incident}},
         "01016c0203040000010167010105016c016401610172017508");
  expect(coord::CancelAwaitTicket{7, 8}, "110708", {}, "");
  const coord::Command put{{}, coord::PutRequest{"k", Bytes("v")}};
  expect(coord::SizeQuery{std::make_shared<const coord::CommandBody>(put.body)}, "0201" + HexBytes(Encode(put)),
         std::uint64_t{9}, "09");
  ExpectPinned(coord::RequestContext{0, coord::Identity{"u", 5}, 9}, "0001750509");
}

TEST(WireCodecTest, OutcomesMatchPinnedBytes) {
  const auto expect = [](const coord::CommandBody& command, const coord::ResponseBody& body, const std::string& hex) {
    coord::CommandOutcome blank;
    blank.kind = command.index();
    coord::CommandOutcome outcome = blank;
    outcome.body = body;
    ExpectPinned(outcome, "000000" + hex, blank);
    outcome.status = Status(StatusCode::kUnavailable, "");
    ExpectPinned(outcome, "0e00000000", blank);
  };
  expect(coord::DeleteRangeRequest(), coord::DeleteRangeResponse{2, {}}, "0400");
  expect(coord::LeaseGrantRequest(), coord::LeaseGrantResponse{1, 2}, "0204");
  expect(coord::LeaseRenewRequest(), coord::LeaseRenewResponse{3}, "06");
  expect(coord::RenewSessionsRequest(), coord::RenewSessionsResponse{{SessionId(5)}}, "0105");
  expect(coord::RaiseFeatureLevel(), coord::RaiseFeatureLevelResponse{7}, "07");
  expect(coord::AddMember(), coord::MembersResponse(), "00");
  expect(coord::AlarmRequest(), coord::AlarmResponse{{{ReplicaId(2), coord::AlarmType::kNoSpace}}}, "010201");
  expect(coord::AssignToken(), coord::AssignTokenResponse{LogIndex(8)}, "08");
  expect(coord::ReleaseLock(), coord::LocksChanged{2}, "02");
  expect(coord::WriteZnodes(), coord::ZnodesWritten(), "0000");
  expect(coord::OpenZnodeSession(), coord::ZnodeSessionAttached{3}, "03");
  expect(coord::ReapZnodes(), coord::ZnodesChanged{4}, "04");
  expect(coord::ChangeConsul(), coord::ConsulChanged{"o"}, "016f");
}

TEST(WireCodecTest, ValuesAreAcceptedUpToTheirLimits) {
  const auto accepts = [](auto value, const std::string& hex) {
    const Bytes message(Unhex(hex));
    return WireCodec(message).Get(&value);
  };
  EXPECT_TRUE(accepts(Status(), "10ffff0300"));
  EXPECT_FALSE(accepts(Status(), "11ffff0300"));
  EXPECT_FALSE(accepts(Status(), "1080800400"));
  EXPECT_FALSE(accepts(coord::Command(), "01ff"));
  EXPECT_FALSE(accepts(coord::Query(), "1600"));
  std::string nested;
  for (std::size_t depth = 2; depth < coord::kTxnDepthMax; ++depth) nested += "010103";
  const coord::Answer txn{0, coord::TxnResponse()};
  EXPECT_TRUE(accepts(txn, "00" + nested + "0102030000030000")) << "two transactions at the deepest level";
  EXPECT_FALSE(accepts(txn, "00" + nested + "0101030101030000"));
}

TEST(WireCodecTest, ReasonsKeepTheirNumbers) {
  EXPECT_EQ(static_cast<int>(Reason::kTimedOut), 47);
  EXPECT_EQ(static_cast<int>(Reason::kFenced), 64);
  EXPECT_EQ(static_cast<int>(Reason::kFleetChanged), 67);
}

TEST(WireCodecTest, RejectsInvalidQueriesAndDeepNesting) {
  coord::Query query = coord::TxnQuery{{{}, {coord::PutRequest()}, {}}};
  const std::string unused_tag = Unhex("120101");
  for (const std::string& bytes : {Encode(query), unused_tag}) {
    const Bytes message(bytes);
    EXPECT_FALSE(WireCodec(message).Get(&query));
  }
  std::string nested = "00";
  for (int depth = 0; depth < 100'000; ++depth) nested += "010103";
  const Bytes message(Unhex(nested + "0000"));
  coord::Answer answer = EmptyAnswerFor(coord::Query(coord::TxnQuery()).index());
  EXPECT_FALSE(WireCodec(message).Get(&answer));
}

}  // namespace
}  // namespace quorate::spaces::forwarding
