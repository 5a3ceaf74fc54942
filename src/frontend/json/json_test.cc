// The JSON of messages both ways. What is said about malformed input is etcd 3.4's, as its gateway says it.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/json_string.h"
#include "etcd/rpc.pb.h"
#include "frontend/json/reader.h"
#include "frontend/json/scanner.h"
#include "frontend/json/writer.h"

namespace quorate::frontend::json {
namespace {

template <class Message>
std::string Read(std::string_view text, Message* message) {
  Document document{text, {}};
  std::size_t at = 0;
  std::string error;
  switch (ScanNext(&document, &at, &error)) {
    case Scanned::kNothing:
      return "EOF";
    case Scanned::kError:
      return error;
    case Scanned::kValue:
      return ReadMessage(document, message, &error) ? "" : error;
  }
  return "";
}

std::string RangeError(std::string_view text) {
  etcdserverpb::RangeRequest request;
  return Read(text, &request);
}

etcdserverpb::RangeRequest Range(std::string_view text) {
  etcdserverpb::RangeRequest request;
  EXPECT_EQ(Read(text, &request), "") << text;
  return request;
}

std::string Written(const google::protobuf::Message& message) {
  std::string out;
  AppendMessage(message, &out);
  return out;
}

TEST(JsonReader, TakesBothSpellingsStringsForNumbersAndEnumeratorsByNameAndNumber) {
  etcdserverpb::RangeRequest request =
      Range(R"({"key":"Zm9v","range_end":"AA==","limit":"12","revision":-3,"sort_order":"DESCEND",)"
            R"("sortTarget":2,"serializable":true,"minModRevision":" 7 "})");
  EXPECT_EQ(request.key(), "foo");
  EXPECT_EQ(request.range_end(), std::string(1, '\0'));
  EXPECT_EQ(request.limit(), 12);
  EXPECT_EQ(request.revision(), -3);
  EXPECT_EQ(request.sort_order(), etcdserverpb::RangeRequest::DESCEND);
  EXPECT_EQ(request.sort_target(), etcdserverpb::RangeRequest::CREATE);
  EXPECT_TRUE(request.serializable());
  EXPECT_EQ(request.min_mod_revision(), 7);
  EXPECT_EQ(Range(R"({"rangeEnd":"YQ==","range_end":"Yg=="})").range_end(), "a") << "camelCase goes first";
  EXPECT_EQ(Range(R"({"key":"YQ==","key":"Yg=="})").key(), "b") << "the last one counts";
}

TEST(JsonReader, PassesOverUnknownFieldsAndNull) {
  EXPECT_EQ(Range(R"({"foo":[{"bar":[[],{}]}],"Key":"YQ==","key":null,"limit":null,"sort_order":null})").ByteSizeLong(),
            0u);
  EXPECT_EQ(Range("null").ByteSizeLong(), 0u);
  EXPECT_EQ(Range(R"({"key":"\u005am9v"})").key(), "foo");
  EXPECT_EQ(Range(R"({"\u006bey":"Zm9v"})").key(), "foo");
  EXPECT_EQ(Range(R"({"key":[102,111,111]})").key(), "foo");
  EXPECT_EQ(Range(R"({"key":"Zm9v\n"})").key(), "foo");
}

TEST(JsonReader, OneofsAndNestedMessages) {
  etcdserverpb::TxnRequest request;
  EXPECT_EQ(Read(R"({"compare":[{"key":"YQ==","target":"VERSION","version":"0"}],)"
                 R"("success":[{"request_txn":{"success":[{"requestPut":{"key":"Yg=="}}]}},{}]})",
                 &request),
            "");
  ASSERT_EQ(request.compare_size(), 1);
  EXPECT_TRUE(request.compare(0).target_union_case() == etcdserverpb::Compare::kVersion);
  ASSERT_EQ(request.success_size(), 2);
  EXPECT_EQ(request.success(0).request_txn().success(0).request_put().key(), "b");
  EXPECT_EQ(request.success(1).request_case(), etcdserverpb::RequestOp::REQUEST_NOT_SET);
}

TEST(JsonReader, SaysWhatIsWrongAsEtcdDoes) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"", "EOF"},
      {"  ", "EOF"},
      {"xx", "invalid character 'x' looking for beginning of value"},
      {R"({"key":)", "unexpected EOF"},
      {R"({"key":"Zm9v",})", "invalid character '}' looking for beginning of object key string"},
      {R"({"key" "Zm9v"})", "invalid character '\"' after object key"},
      {R"({key:"Zm9v"})", "invalid character 'k' looking for beginning of object key string"},
      {R"({"limit":01})", "invalid character '1' after object key:value pair"},
      {R"({"limit":+1})", "invalid character '+' looking for beginning of value"},
      {R"({"limit":1.})", "invalid character '}' after decimal point in numeric literal"},
      {R"({"limit":-})", "invalid character '}' in numeric literal"},
      {R"({"limit":1e})", "invalid character '}' in exponent of numeric literal"},
      {R"({"limit":tru})", "invalid character '}' in literal true (expecting 'e')"},
      {R"({"limit":nul)", "unexpected EOF"},
      {R"({"limit":"\x"})", "invalid character 'x' in string escape code"},
      {R"({"limit":"\u12"})", R"(invalid character '"' in \u hexadecimal character escape)"},
      {"{\"key\":\"\n\"}", R"(invalid character '\n' in string literal)"},
      {"{\xff", "invalid character '\xc3\xbf' looking for beginning of object key string"},
      {R"({"a":[1 2]})", "invalid character '2' after array element"},
      {"[1,2", "unexpected EOF"},
      {"[]", "json: cannot unmarshal array into Go value of type map[string]json.RawMessage"},
      {"5", "json: cannot unmarshal number into Go value of type map[string]json.RawMessage"},
      {"true", "json: cannot unmarshal bool into Go value of type map[string]json.RawMessage"},
      {R"({"key":"Zm9"})", "illegal base64 data at input byte 0"},
      {R"({"key":"Zm-_"})", "illegal base64 data at input byte 2"},
      {R"({"key":"Zm9v=="})", "illegal base64 data at input byte 4"},
      {R"({"key":"Zg=x"})", "illegal base64 data at input byte 2"},
      {R"({"key":"Zg==x"})", "illegal base64 data at input byte 4"},
      {R"({"key":5})", "json: cannot unmarshal number into Go value of type []uint8"},
      {R"({"key":["Zm9v"]})", "json: cannot unmarshal string into Go value of type uint8"},
      {R"({"key":[256]})", "json: cannot unmarshal number 256 into Go value of type uint8"},
      {R"({"limit":"a"})", "invalid character 'a' looking for beginning of value"},
      {R"({"limit":"1x"})", "invalid character 'x' after top-level value"},
      {R"({"limit":""})", "unexpected end of JSON input"},
      {R"({"limit":"1."})", "unexpected end of JSON input"},
      {R"({"limit":1.5})", "json: cannot unmarshal number 1.5 into Go value of type int64"},
      {R"({"limit":99999999999999999999})",
       "json: cannot unmarshal number 99999999999999999999 into Go value of type int64"},
      {R"({"limit":true})", "json: cannot unmarshal bool into Go value of type int64"},
      {R"({"serializable":"true"})", "json: cannot unmarshal string into Go value of type bool"},
      {R"({"serializable":1})", "json: cannot unmarshal number into Go value of type bool"},
      {R"({"sort_order":"X"})", R"(unknown value "X" for enum etcdserverpb.RangeRequest_SortOrder)"},
      {R"({"sort_order":1.5})",
       "json: cannot unmarshal number 1.5 into Go value of type etcdserverpb.RangeRequest_SortOrder"},
  };
  for (const auto& [text, error] : cases) EXPECT_EQ(RangeError(text), error) << text;
  etcdserverpb::TxnRequest txn;
  EXPECT_EQ(Read(R"({"compare":{}})", &txn), "json: cannot unmarshal object into Go value of type []json.RawMessage");
}

TEST(JsonReader, NestingIsBounded) {
  std::string deep;
  for (int i = 0; i < 20'000; ++i) deep += R"({"x":)";
  EXPECT_EQ(RangeError(deep), "invalid character '{' exceeded max depth");
  etcdserverpb::TxnRequest txn;
  std::string nested;
  for (int i = 0; i < 1'000; ++i) nested += R"({"success":[{"request_txn":)";
  nested += "{}";
  for (int i = 0; i < 1'000; ++i) nested += "}]}";
  EXPECT_EQ(Read(nested, &txn), "exceeded max depth");
}

TEST(JsonReader, ValuesFollowEachOther) {
  Document document{R"( {"key":"YQ=="} {"key":"Yg=="}5 x)", {}};
  std::size_t at = 0;
  std::string error;
  for (const std::string key : {"a", "b"}) {
    ASSERT_EQ(ScanNext(&document, &at, &error), Scanned::kValue);
    etcdserverpb::RangeRequest request;
    EXPECT_TRUE(ReadMessage(document, &request, &error));
    EXPECT_EQ(request.key(), key);
  }
  EXPECT_EQ(ScanNext(&document, &at, &error), Scanned::kValue);
  EXPECT_EQ(ScanNext(&document, &at, &error), Scanned::kError);
}

TEST(JsonReader, NoInputIsRefusedByACrash) {
  std::uint64_t seed = 1;
  const auto next = [&seed](std::uint64_t below) {
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (seed >> 33) % below;
  };
  const std::string good = R"({"compare":[{"key":"Zm9v","target":"MOD","mod_revision":"5"}],)"
                           R"("success":[{"request_put":{"key":"\u00e4\ud83d\ude00","value":"AA=="}}]})";
  for (int i = 0; i < 20'000; ++i) {
    std::string text = good;
    for (std::uint64_t changes = 1 + next(4); changes > 0; --changes) {
      text[next(text.size())] = "{}[]\",:\\u0123dDxn \xff"[next(19)];
    }
    if (next(3) == 0) text.resize(next(text.size()));
    etcdserverpb::TxnRequest request;
    static_cast<void>(Read(text, &request));
  }
}

TEST(JsonWriter, LeavesOutZeroesAndQuotesLargeNumbers) {
  etcdserverpb::RangeResponse response;
  EXPECT_EQ(Written(response), "{}");
  response.mutable_header()->set_cluster_id(18'000'000'000'000'000'000u);
  mvccpb::KeyValue* kv = response.add_kvs();
  kv->set_key("foo");
  kv->set_version(1);
  response.add_kvs();
  response.set_more(true);
  EXPECT_EQ(Written(response),
            R"({"header":{"cluster_id":"18000000000000000000"},"kvs":[{"key":"Zm9v","version":"1"},{}],"more":true})");
  etcdserverpb::AlarmResponse alarms;
  alarms.mutable_header();
  alarms.add_alarms()->set_alarm(etcdserverpb::NOSPACE);
  alarms.add_alarms()->set_alarm(static_cast<etcdserverpb::AlarmType>(9));
  EXPECT_EQ(Written(alarms), R"({"header":{},"alarms":[{"alarm":"NOSPACE"},{"alarm":9}]})");
}

TEST(JsonWriter, EscapesStringsAsGoDoes) {
  std::string out;
  AppendJsonString("<&>\"\\\n\r\t\b\x01\x7f \xc3\xa9 \xe2\x80\xa8 \xf0\x9f\x98\x80 \xff", JsonEscaping::kGo, &out);
  EXPECT_EQ(out,
            "\"\\u003c\\u0026\\u003e\\\"\\\\\\n\\r\\t\\u0008\\u0001\x7f \xc3\xa9 \\u2028 \xf0\x9f\x98\x80 \\ufffd\"");
}

TEST(Json, EveryByteStringComesBackThroughBase64) {
  for (std::size_t length = 0; length < 70; ++length) {
    etcdserverpb::PutRequest put;
    for (std::size_t i = 0; i < length; ++i) put.mutable_key()->push_back(static_cast<char>(i * 37 + length));
    etcdserverpb::PutRequest back;
    EXPECT_EQ(Read(Written(put), &back), "");
    EXPECT_EQ(back.key(), put.key());
  }
}

}  // namespace
}  // namespace quorate::frontend::json
