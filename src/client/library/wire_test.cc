#include "client/library/wire.h"

#include <gtest/gtest.h>

#include "base/codec.h"
#include "client/cluster_connection.h"
#include "etcd/rpc.pb.h"
#include "quorate/keys.pb.h"
#include "quorate/transactions.pb.h"

// Tests the library's hand-written codec against the code that protoc generates.
namespace quorate::client {
namespace {

template <class Message>
std::string ParseToDebugString(const std::string& bytes) {
  Message message;
  EXPECT_TRUE(message.ParseFromString(bytes));
  EXPECT_EQ(message.SerializeAsString().size(), bytes.size());  // No unknown or duplicate fields.
  return message.ShortDebugString();
}

TEST(Wire, EncodedRequestsParseWithProtobuf) {
  Get get{Keys::Prefix("a/")};
  get.limit = 5;
  get.revision = 7;
  get.sort = SortBy::kModRevision;
  get.descending = get.keys_only = get.serializable = get.count_only = true;
  get.min_mod_revision = 1;
  get.max_mod_revision = 2;
  get.min_create_revision = 3;
  get.max_create_revision = 4;
  EXPECT_EQ(
      ParseToDebugString<etcdserverpb::RangeRequest>(Encode(get)),
      "key: \"a/\" range_end: \"a0\" limit: 5 revision: 7 sort_order: DESCEND sort_target: MOD serializable: true "
      "keys_only: true count_only: true min_mod_revision: 1 max_mod_revision: 2 min_create_revision: 3 "
      "max_create_revision: 4");
  EXPECT_EQ(ParseToDebugString<etcdserverpb::RangeRequest>(Encode(Get{Keys::All()})),
            "key: \"\\000\" range_end: \"\\000\"");
  EXPECT_EQ(
      ParseToDebugString<etcdserverpb::PutRequest>(Encode(Put{"k", std::string("\0\xff", 2), -1, true, true, true})),
      "key: \"k\" value: \"\\000\\377\" lease: -1 prev_kv: true ignore_value: true ignore_lease: true");
  EXPECT_EQ(ParseToDebugString<etcdserverpb::DeleteRangeRequest>(Encode(Delete{Keys::Range("a", "c"), true})),
            "key: \"a\" range_end: \"c\" prev_kv: true");
  EXPECT_EQ(ParseToDebugString<etcdserverpb::CompactionRequest>(Encode(Compact{9, true})),
            "revision: 9 physical: true");
  EXPECT_EQ(ParseToDebugString<etcdserverpb::LeaseGrantRequest>(Encode(GrantLease{std::chrono::seconds(3), 4})),
            "TTL: 3 ID: 4");
  EXPECT_EQ(ParseToDebugString<etcdserverpb::LeaseTimeToLiveRequest>(Encode(LookUpLease{4, true})), "ID: 4 keys: true");
  EXPECT_EQ(ParseToDebugString<etcdserverpb::AuthenticateRequest>(EncodeAuthenticateRequest("a", "b")),
            "name: \"a\" password: \"b\"");
  EXPECT_EQ(ParseToDebugString<etcdserverpb::WatchRequest>(Encode(Watch{"k", 3, true, true, true})),
            "create_request { key: \"k\" start_revision: 3 progress_notify: true filters: NOPUT filters: NODELETE "
            "prev_kv: true report_history: true }");
}

// The ledger stores a digest of this encoding, so every client must produce the same bytes.
TEST(Wire, EncodedDecideRequestParsesWithProtobuf) {
  const Txn txn = Txn().If(Value("a") == "b").Then(Put{"c", "d"});
  EXPECT_EQ(ParseToDebugString<v1::DecideRequest>(EncodeDecideRequest(txn)),
            "compare { target: VALUE key: \"a\" value: \"b\" } "
            "success { request_put { key: \"c\" value: \"d\" } }");
}

TEST(Wire, EncodedTxnParsesWithProtobuf) {
  const Txn txn = Txn()
                      .If(Value("a") == "", Version("b") > 0, CreateRevision("c") != 3, ModRevision("d") < 4,
                          LeaseOf(Keys::Prefix("e")) == 5, Missing("f"))
                      .Then(Put{"a", "b"}, Get{"c"}, Delete{"d"}, Txn().Then(Get{"e"}))
                      .Else(Get{"f"});
  EXPECT_EQ(ParseToDebugString<etcdserverpb::TxnRequest>(Encode(txn)),
            "compare { target: VALUE key: \"a\" value: \"\" } "
            "compare { result: GREATER key: \"b\" version: 0 } "
            "compare { result: NOT_EQUAL target: CREATE key: \"c\" create_revision: 3 } "
            "compare { result: LESS target: MOD key: \"d\" mod_revision: 4 } "
            "compare { target: LEASE key: \"e\" lease: 5 range_end: \"f\" } "
            "compare { key: \"f\" version: 0 } "
            "success { request_put { key: \"a\" value: \"b\" } } success { request_range { key: \"c\" } } "
            "success { request_delete_range { key: \"d\" } } "
            "success { request_txn { success { request_range { key: \"e\" } } } } "
            "failure { request_range { key: \"f\" } }");
}

mvccpb::KeyValue Item(const std::string& key) {
  mvccpb::KeyValue item;
  item.set_key(key);
  item.set_value("value of " + key);
  item.set_create_revision(1);
  item.set_mod_revision(2);
  item.set_version(3);
  item.set_lease(-4);
  return item;
}

void ExpectItem(const KeyValue& item, const std::string& key) {
  EXPECT_EQ(item.key, key);
  EXPECT_EQ(item.value, "value of " + key);
  EXPECT_EQ(item.create_revision, 1);
  EXPECT_EQ(item.mod_revision, 2);
  EXPECT_EQ(item.version, 3);
  EXPECT_EQ(item.lease, -4);
}

TEST(Wire, DecodesTxnResponseWrittenByProtobuf) {
  etcdserverpb::TxnResponse response;
  response.mutable_header()->set_revision(8);
  response.mutable_header()->set_cluster_id(~0ULL);
  response.set_succeeded(true);
  auto* const range = response.add_responses()->mutable_response_range();
  *range->add_kvs() = Item("a");
  range->set_count(9);
  range->set_more(true);
  *response.add_responses()->mutable_response_put()->mutable_prev_kv() = Item("b");
  auto* const erased = response.add_responses()->mutable_response_delete_range();
  erased->set_deleted(1);
  *erased->add_prev_kvs() = Item("c");
  response.add_responses()->mutable_response_txn()->set_succeeded(true);
  Committed committed;
  ASSERT_TRUE(Decode(response.SerializeAsString(), &committed));
  EXPECT_TRUE(committed.succeeded);
  EXPECT_EQ(committed.revision, 8);
  ExpectItem(committed.at<Found>(0).items.at(0), "a");
  EXPECT_EQ(committed.at<Found>(0).count, 9);
  EXPECT_TRUE(committed.at<Found>(0).more);
  ExpectItem(committed.at<Written>(1).previous.value(), "b");
  EXPECT_EQ(committed.at<Deleted>(2).count, 1);
  ExpectItem(committed.at<Deleted>(2).previous.at(0), "c");
  EXPECT_TRUE(committed.at<Committed>(3).succeeded);
  EXPECT_THROW((void)committed.at<Found>(1), std::bad_variant_access);
  EXPECT_THROW((void)committed.at<Found>(4), std::out_of_range);
}

TEST(Wire, DecodesWatchResponseWrittenByProtobuf) {
  etcdserverpb::WatchResponse response;
  auto* const event = response.add_events();
  event->set_type(mvccpb::Event::DELETE);
  *event->mutable_kv() = Item("a");
  *event->mutable_prev_kv() = Item("b");
  response.set_canceled(true);
  response.set_compact_revision(6);
  response.set_cancel_reason("why");
  WatchMessage news;
  ASSERT_TRUE(Decode(response.SerializeAsString(), &news));
  EXPECT_TRUE(news.changes.events.at(0).deleted);
  ExpectItem(news.changes.events.at(0).item, "a");
  ExpectItem(news.changes.events.at(0).previous.value(), "b");
  EXPECT_TRUE(news.canceled);
  EXPECT_EQ(news.compacted_revision, 6);
  EXPECT_EQ(news.reason, "why");
}

TEST(Wire, CreatedWatchResponseNamesItsClusterAndHistory) {
  etcdserverpb::WatchResponse response;
  response.set_created(true);
  response.mutable_header()->set_cluster_id(7);
  response.set_history_id(UINT64_MAX);
  WatchMessage created;
  ASSERT_TRUE(Decode(response.SerializeAsString(), &created));
  EXPECT_EQ(created.cluster, 7u);
  EXPECT_EQ(created.history, UINT64_MAX);
}

TEST(Wire, IncrementCarriesNegativeNumbers) {
  EXPECT_EQ(ParseToDebugString<v1::IncrementRequest>(Encode(Increment{"k", -3})), "key: \"k\" by: -3");

  v1::IncrementResponse response;
  response.mutable_header()->set_revision(7);
  response.set_value(INT64_MIN);
  Incremented incremented;
  ASSERT_TRUE(Decode(response.SerializeAsString(), &incremented));
  EXPECT_EQ(incremented.value, INT64_MIN);
  EXPECT_EQ(incremented.revision, 7);
}

TEST(Wire, TruncatedOrTooDeeplyNestedMessageIsRejected) {
  etcdserverpb::RangeResponse response;
  *response.add_kvs() = Item("a");
  const std::string encoded = response.SerializeAsString();
  Found found;
  for (std::size_t size = 1; size < encoded.size(); ++size)
    EXPECT_FALSE(Decode(encoded.substr(0, size), &found)) << size;
  Committed committed;
  std::string nested;
  for (int depth = 0; depth < 150; ++depth) {
    EXPECT_EQ(Decode(nested, &committed), depth <= 100) << depth;
    Writer step;  // TxnResponse.responses[].response_txn
    step.PutVarint(4 << 3 | 2);
    step.PutBytes(nested);
    Writer answer;
    answer.PutVarint(3 << 3 | 2);
    answer.PutBytes(step.str());
    nested = std::move(answer).Take();
  }
}

}  // namespace
}  // namespace quorate::client
