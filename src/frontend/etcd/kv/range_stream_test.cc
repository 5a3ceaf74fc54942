#include <gtest/gtest.h>

#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "etcd/rpc.pb.h"
#include "frontend/etcd/testing/frontend_fixture.h"

namespace quorate::frontend::etcd {
namespace {

constexpr int kKeys = 1000;

Options SmallChunks() {
  Options options;
  options.max_request_bytes = 4'000;
  return options;
}

class RangeStreamTest : public FrontendTest {
 protected:
  RangeStreamTest() : FrontendTest(SmallChunks()) {
    for (int i = 0; i < kKeys; ++i) {
      char key[16];
      std::snprintf(key, sizeof key, "k%04d", i);
      Put(key, "value");
    }
  }
  static etcdserverpb::RangeRequest All() {
    etcdserverpb::RangeRequest request;
    request.set_key("k");
    request.set_range_end("l");
    return request;
  }
  std::unique_ptr<net::CallHandler> Begin(const etcdserverpb::RangeRequest& request, FakeCall* call) {
    auto handler = frontend_.Open("/etcdserverpb.KV/RangeStream", *call);
    handler->OnMessage(request.SerializeAsString());
    if (!call->finished.has_value()) handler->OnHalfClose();
    executor_.RunReady();
    return handler;
  }
  std::vector<etcdserverpb::RangeResponse> Stream(const etcdserverpb::RangeRequest& request) {
    FakeCall call;
    Begin(request, &call)->OnDone();
    EXPECT_TRUE(call.finished.has_value() && call.finished->ok());
    return Chunks(call);
  }
  static std::vector<etcdserverpb::RangeResponse> Chunks(const FakeCall& call) {
    std::vector<etcdserverpb::RangeResponse> chunks;
    for (const std::string& sent : call.sent) {
      etcdserverpb::RangeStreamResponse response;
      EXPECT_TRUE(response.ParseFromString(sent));
      chunks.push_back(response.range_response());
    }
    return chunks;
  }
  Status Refused(const etcdserverpb::RangeRequest& request) {
    FakeCall call;
    Begin(request, &call)->OnDone();
    EXPECT_TRUE(call.sent.empty());
    return call.finished.value_or(Status::Ok());
  }
};

TEST_F(RangeStreamTest, TheChunksMergeToWhatRangeAnswers) {
  for (const std::int64_t limit : {0, 1, 7, 10, 11, 500, kKeys, kKeys + 5}) {
    etcdserverpb::RangeRequest request = All();
    request.set_limit(limit);
    const auto whole = Call<etcdserverpb::RangeResponse>("KV/Range", request).value();
    etcdserverpb::RangeResponse merged;
    for (const auto& chunk : Stream(request)) merged.MergeFrom(chunk);
    EXPECT_EQ(merged.SerializeAsString(), whole.SerializeAsString()) << limit;
  }
}

TEST_F(RangeStreamTest, HeaderCountAndMoreAreInTheLastChunkOnly) {
  const auto chunks = Stream(All());
  ASSERT_GT(chunks.size(), 5u);
  EXPECT_EQ(chunks.front().kvs_size(), 10);
  for (std::size_t i = 0; i < chunks.size(); ++i) {
    const bool last = i + 1 == chunks.size();
    EXPECT_EQ(chunks[i].has_header(), last);
    EXPECT_EQ(chunks[i].count(), last ? kKeys : 0);
    EXPECT_FALSE(chunks[i].more());
    EXPECT_LT(chunks[i].ByteSizeLong(), 10'000u) << "chunks stay near their size";
  }
}

TEST_F(RangeStreamTest, AllChunksAreOfOneRevision) {
  FakeCall call;
  call.queued = net::kCallQueueCapBytes + 1;
  const auto handler = Begin(All(), &call);
  EXPECT_TRUE(call.sent.empty()) << "nothing is read for a client that takes nothing";
  call.queued = 0;
  handler->OnWritable();
  call.queued = net::kCallQueueCapBytes + 1;
  executor_.RunReady();
  EXPECT_EQ(call.sent.size(), 1u);
  Put("k0500", "changed");
  Delete("k0501");
  call.queued = 0;
  handler->OnWritable();
  executor_.RunReady();
  handler->OnDone();
  int values = 0;
  for (const auto& chunk : Chunks(call)) {
    for (const auto& kv : chunk.kvs()) values += kv.value() == "value" ? 1 : 0;
  }
  EXPECT_EQ(values, kKeys);
  EXPECT_EQ(Chunks(call).back().header().revision(), kKeys + 1);
}

TEST_F(RangeStreamTest, APinnedRevisionIsReadAndTheHeaderHasTheNewest) {
  etcdserverpb::RangeRequest request = All();
  request.set_revision(301);
  const auto chunks = Stream(request);
  EXPECT_EQ(chunks.back().count(), 300);
  EXPECT_EQ(chunks.back().header().revision(), kKeys + 1);
}

TEST_F(RangeStreamTest, ARevisionThatIsCompactedOnTheWayEndsTheStream) {
  FakeCall call;
  call.queued = net::kCallQueueCapBytes + 1;
  const auto handler = Begin(All(), &call);
  call.queued = 0;
  handler->OnWritable();
  call.queued = net::kCallQueueCapBytes + 1;
  executor_.RunReady();
  Put("x", "y");
  EXPECT_TRUE(Compact(kKeys + 2).ok());
  call.queued = 0;
  handler->OnWritable();
  executor_.RunReady();
  handler->OnDone();
  ExpectError(call.finished.value(), StatusCode::kOutOfRange, "etcdserver: mvcc: required revision has been compacted");
}

TEST_F(RangeStreamTest, SingleKeysCountsAndEmptyRanges) {
  etcdserverpb::RangeRequest request;
  request.set_key("k0001");
  EXPECT_EQ(Stream(request).at(0).kvs_size(), 1);
  request = All();
  request.set_count_only(true);
  const auto counted = Stream(request);
  ASSERT_EQ(counted.size(), 1u);
  EXPECT_EQ(counted[0].count(), kKeys);
  request.set_key("z");
  request.set_range_end("zz");
  const auto empty = Stream(request);
  ASSERT_EQ(empty.size(), 1u);
  EXPECT_TRUE(empty[0].has_header());
}

TEST_F(RangeStreamTest, WhatCannotBeStreamedIsUnimplementedAsInEtcd) {
  ExpectError(Refused({}), StatusCode::kInvalidArgument, "etcdserver: key is not provided");
  etcdserverpb::RangeRequest request = All();
  request.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  ExpectError(Refused(request), StatusCode::kUnimplemented, "RangeStream does not support custom sort orders");
  request.set_sort_order(etcdserverpb::RangeRequest::ASCEND);
  EXPECT_EQ(Stream(request).back().count(), kKeys);
  request.set_sort_target(etcdserverpb::RangeRequest::MOD);
  ExpectError(Refused(request), StatusCode::kUnimplemented, "RangeStream does not support custom sort orders");
  request.set_sort_order(etcdserverpb::RangeRequest::NONE);
  EXPECT_EQ(Stream(request).back().count(), kKeys);
  request.set_min_mod_revision(5);
  ExpectError(Refused(request), StatusCode::kUnimplemented, "RangeStream does not support revision filters");
  request = All();
  request.set_revision(kKeys + 100);
  ExpectError(Refused(request), StatusCode::kOutOfRange, "etcdserver: mvcc: required revision is a future revision");
}

TEST_F(RangeStreamTest, ACallThatIsCancelledReadsNoFurther) {
  FakeCall call;
  const auto handler = frontend_.Open("/etcdserverpb.KV/RangeStream", call);
  handler->OnMessage(All().SerializeAsString());
  handler->OnDone();
  executor_.RunReady();
  EXPECT_TRUE(call.sent.empty());
  EXPECT_FALSE(call.finished.has_value());
}

TEST_F(RangeStreamTest, DowngradeHasEtcdsErrors) {
  const auto ask = [this](etcdserverpb::DowngradeRequest::DowngradeAction action, const std::string& version) {
    etcdserverpb::DowngradeRequest request;
    request.set_action(action);
    request.set_version(version);
    return Call<etcdserverpb::DowngradeResponse>("Maintenance/Downgrade", request).status();
  };
  for (const auto action : {etcdserverpb::DowngradeRequest::VALIDATE, etcdserverpb::DowngradeRequest::ENABLE}) {
    for (const char* version : {"", "3", "x.y", "3.", "3.4.", "3.4.x", "3.4.0-", "v3.4"}) {
      ExpectError(ask(action, version), StatusCode::kInvalidArgument,
                  "etcdserver: wrong downgrade target version format");
    }
    for (const char* version : {"3.4", "3.4.0", "3.5.0", "3.6.0-rc.1", "9.9"}) {
      ExpectError(ask(action, version), StatusCode::kInvalidArgument, "etcdserver: invalid downgrade target version");
    }
  }
  ExpectError(ask(etcdserverpb::DowngradeRequest::CANCEL, ""), StatusCode::kFailedPrecondition,
              "etcdserver: no inflight downgrade job");
}

}  // namespace
}  // namespace quorate::frontend::etcd
