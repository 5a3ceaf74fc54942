#include "frontend/etcd/kv/long_ranges.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "frontend/etcd/testing/frontend_fixture.h"

namespace quorate::frontend::etcd {
namespace {

constexpr int kKeys = 3'500;  // four parts

class LongRangesTest : public FrontendTest {
 protected:
  LongRangesTest() {
    for (int first = 0; first < kKeys; first += 100) {
      coord::TxnRequest txn;
      for (int i = first; i < first + 100; ++i)
        txn.success.emplace_back(coord::PutRequest{.key = KeyOf(i), .value = Bytes("v")});
      backend_.Propose({}, coord::Command{{}, std::move(txn)}, [](const auto&) {});
    }
    executor_.RunReady();
  }
  static std::string KeyOf(int i) {
    char key[16];
    std::snprintf(key, sizeof key, "k%04d", i);
    return key;
  }
  static etcdserverpb::RangeRequest All() {
    etcdserverpb::RangeRequest request;
    request.set_key("k");
    request.set_range_end("l");
    return request;
  }
  // Asked and not yet answered: the executor's turns are the caller's.
  std::unique_ptr<net::CallHandler> Ask(FakeCall* call, const etcdserverpb::RangeRequest& request = All()) {
    auto handler = frontend_.Open("/etcdserverpb.KV/Range", *call);
    handler->OnMessage(request.SerializeAsString());
    return handler;
  }
  // Runs turns until the call has its first part, of which the reserved bytes tell.
  void RunFirstPart(const FakeCall& call) {
    while (call.reserved == 0) ASSERT_TRUE(executor_.RunOne());
  }
  static etcdserverpb::RangeResponse AnswerOf(const FakeCall& call) {
    etcdserverpb::RangeResponse answer;
    EXPECT_TRUE(call.finished.has_value() && call.finished->ok());
    EXPECT_EQ(call.sent.size(), 1u);
    EXPECT_TRUE(call.sent.empty() || answer.ParseFromString(call.sent.front()));
    return answer;
  }
  int TurnsOf(const etcdserverpb::RangeRequest& request, etcdserverpb::RangeResponse* answer) {
    FakeCall call;
    const auto handler = Ask(&call, request);
    int turns = 0;
    while (executor_.RunOne()) ++turns;
    handler->OnDone();
    *answer = AnswerOf(call);
    return turns;
  }
};

TEST_F(LongRangesTest, TheAnswerIsThatOfOneReadAndTakesSeveralTurns) {
  for (const std::int64_t limit : {0, 1, 999, 1'000, 1'001, 2'500, kKeys, kKeys + 1}) {
    etcdserverpb::RangeRequest request = All();
    request.set_limit(limit);
    request.set_keys_only(limit % 2 == 1);
    etcdserverpb::RangeResponse in_parts;
    EXPECT_GT(TurnsOf(request, &in_parts), limit == 0 ? 3 : 1) << limit;
    // A sorted range is read in one piece. All versions are equal, so the order stays.
    request.set_sort_target(etcdserverpb::RangeRequest::VERSION);
    request.set_sort_order(etcdserverpb::RangeRequest::ASCEND);
    etcdserverpb::RangeResponse whole;
    TurnsOf(request, &whole);
    EXPECT_EQ(in_parts.SerializeAsString(), whole.SerializeAsString()) << limit;
  }
}

TEST_F(LongRangesTest, FilteredRangeHasMoreOnlyIfAnotherKeyMatches) {
  Put(KeyOf(7), "new");
  Put(KeyOf(2'000), "new");
  for (const std::int64_t limit : {0, 1, 2, 3}) {
    etcdserverpb::RangeRequest request = All();
    request.set_min_mod_revision(backend_.machine().revision() - 1);
    request.set_limit(limit);
    etcdserverpb::RangeResponse answer;
    TurnsOf(request, &answer);
    EXPECT_EQ(answer.kvs_size(), limit == 1 ? 1 : 2);
    EXPECT_EQ(answer.more(), limit == 1);
    EXPECT_EQ(answer.count(), kKeys);
  }
}

TEST_F(LongRangesTest, LongSortedRangesAreAnsweredOnePerTurn) {
  const int keys = static_cast<int>(LongRanges::kShortWhole.keys) + 1;
  coord::TxnRequest more;
  for (int i = kKeys; i < keys; ++i) more.success.emplace_back(coord::PutRequest{.key = KeyOf(i), .value = Bytes("v")});
  backend_.Propose({}, coord::Command{{}, std::move(more)}, [](const auto&) {});
  executor_.RunReady();
  etcdserverpb::RangeRequest request = All();
  request.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  request.set_limit(1);
  request.set_serializable(true);
  std::deque<FakeCall> calls(2 * LongRanges::kAtOnce);
  std::vector<std::unique_ptr<net::CallHandler>> handlers;
  for (FakeCall& call : calls) handlers.push_back(Ask(&call, request));
  const auto answered = [&] {
    return std::ranges::count_if(calls, [](const FakeCall& call) { return call.finished.has_value(); });
  };
  EXPECT_EQ(answered(), 0);
  // A group on another thread returns its answers in batches, of at most those that are under way.
  const std::ptrdiff_t per_turn = GroupIsApart() ? LongRanges::kAtOnce : 1;
  for (auto before = answered(); executor_.RunOne(); before = answered()) EXPECT_LE(answered(), before + per_turn);
  for (const FakeCall& call : calls) {
    const etcdserverpb::RangeResponse answer = AnswerOf(call);
    ASSERT_EQ(answer.kvs_size(), 1);
    EXPECT_EQ(answer.kvs(0).key(), KeyOf(keys - 1));
    EXPECT_EQ(answer.count(), keys);
    EXPECT_TRUE(answer.more());
  }
  for (const auto& handler : handlers) handler->OnDone();
}

TEST_F(LongRangesTest, WritesOnTheWayAreNotInIt) {
  FakeCall call;
  const auto handler = Ask(&call);
  RunFirstPart(call);
  Put(KeyOf(kKeys - 1), "changed");
  Delete(KeyOf(kKeys - 2));
  executor_.RunReady();
  handler->OnDone();
  const etcdserverpb::RangeResponse answer = AnswerOf(call);
  EXPECT_EQ(answer.kvs_size(), kKeys);
  EXPECT_EQ(answer.kvs(kKeys - 1).value(), "v");
  EXPECT_EQ(answer.header().revision(), 1 + kKeys / 100);
}

TEST_F(LongRangesTest, OneThatIsCompactedOnTheWayKeepsItsRevision) {
  FakeCall call;
  const auto handler = Ask(&call);
  RunFirstPart(call);
  backend_.Propose({}, coord::Command{{}, coord::PutRequest{.key = KeyOf(0), .value = Bytes("changed")}},
                   [](const auto&) {});
  const Revision newest = backend_.machine().revision();
  backend_.Propose({}, coord::Command{{}, coord::CompactRequest{newest}}, [](const auto&) {});
  executor_.RunReady();
  handler->OnDone();
  const etcdserverpb::RangeResponse answer = AnswerOf(call);
  ASSERT_EQ(answer.kvs_size(), kKeys);
  EXPECT_EQ(answer.kvs(0).value(), "v");
  EXPECT_EQ(answer.header().revision(), newest - 1);
}

TEST_F(LongRangesTest, WhoGoesAwayEndsItsReadingAndOthersHaveTheirTurn) {
  std::vector<std::unique_ptr<FakeCall>> calls;
  std::vector<std::unique_ptr<net::CallHandler>> handlers;
  for (std::size_t i = 0; i < 3 * LongRanges::kAtOnce; ++i) {
    calls.push_back(std::make_unique<FakeCall>());
    handlers.push_back(Ask(calls.back().get()));
  }
  RunFirstPart(*calls[0]);
  std::size_t begun = 0;
  for (int turn = 0; turn < 8; ++turn) executor_.RunOne();
  for (const auto& call : calls) begun += call->reserved > 0 ? 1 : 0;
  EXPECT_LE(begun, LongRanges::kAtOnce);
  for (std::size_t i = 0; i + 1 < calls.size(); ++i) {
    if (!calls[i]->finished) handlers[i]->OnDone();
  }
  executor_.RunReady();
  EXPECT_EQ(AnswerOf(*calls.back()).kvs_size(), kKeys);
  handlers.back()->OnDone();
}

}  // namespace
}  // namespace quorate::frontend::etcd
