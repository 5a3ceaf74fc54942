// The ways around etcd's permissions that were published, each tried as it was published and in its variations.
#include <gtest/gtest.h>

#include <memory>

#include "frontend/etcd/testing/auth_fixture.h"

namespace quorate::frontend::etcd {
namespace {

const std::string kOpen(1, '\0');

class AuthBypassTest : public AuthFixture {
 protected:
  using Txn = etcdserverpb::TxnRequest;

  std::string TxnAs(const std::string& token, const Txn& txn) {
    const Status status = CallAs<etcdserverpb::TxnResponse>(token, "KV/Txn", txn).status();
    return status.ok() ? "ok" : status.message();
  }
  // `inner` as what a transaction does, `depth` transactions deep, in the branch that is taken or in the other.
  static Txn Wrapped(const Txn& inner, int depth, bool taken) {
    Txn txn = inner;
    for (; depth > 0; --depth) {
      Txn outer;
      auto* branch = taken ? outer.mutable_success() : outer.mutable_failure();
      *branch->Add()->mutable_request_txn() = txn;
      txn = std::move(outer);
    }
    return txn;
  }
  void ExpectDeniedAtAnyDepth(const Txn& inner) {
    for (const int depth : {0, 1, 2, 20}) {
      for (const bool taken : {true, false}) {
        EXPECT_EQ(TxnAs(ann_, Wrapped(inner, depth, taken)), kDenied) << depth << taken;
        EXPECT_EQ(TxnAs("", Wrapped(inner, depth, taken)), kNobody);
        EXPECT_EQ(TxnAs(root_, Wrapped(inner, depth, taken)), "ok");
      }
    }
  }
  etcdserverpb::WatchResponse WatchAs(const std::string& token, const std::string& key, const std::string& end) {
    FakeCall call;
    if (!token.empty()) call.headers["token"] = token;
    const auto handler = frontend_.Open("/etcdserverpb.Watch/Watch", call);
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key(key);
    request.mutable_create_request()->set_range_end(end);
    handler->OnMessage(request.SerializeAsString());
    executor_.RunReady();
    handler->OnDone();
    etcdserverpb::WatchResponse response;
    EXPECT_EQ(call.sent.size(), 1u);
    EXPECT_TRUE(!call.sent.empty() && response.ParseFromString(call.sent.front()));
    return response;
  }
  std::string Watched(const etcdserverpb::WatchResponse& response) {
    if (!response.canceled()) return "ok";
    EXPECT_TRUE(response.created());
    EXPECT_EQ(response.watch_id(), -1);
    return response.cancel_reason();
  }
  template <class Answer>
  std::string SaidToNobody(const std::string& method, const google::protobuf::MessageLite& request) {
    const Status status = CallAs<Answer>("", method, request).status();
    return status.ok() ? "ok" : status.message();
  }

  const std::string ann_ = Token("ann");
  const std::string root_ = Token("root");
};

TEST_F(AuthBypassTest, CVE_2026_33343_WhatIsNestedInATransactionIsCheckedLikeTheRest) {
  Txn put;
  put.add_success()->mutable_request_put()->set_key("secret");
  ExpectDeniedAtAnyDepth(put);
  Txn range;
  range.add_success()->mutable_request_range()->set_key("secret");
  ExpectDeniedAtAnyDepth(range);
  Txn erase;
  erase.add_failure()->mutable_request_delete_range()->set_key("a/");
  erase.mutable_failure(0)->mutable_request_delete_range()->set_range_end("b");
  ExpectDeniedAtAnyDepth(erase);
  Txn compare;
  compare.add_compare()->set_key("secret");
  ExpectDeniedAtAnyDepth(compare);
  compare.mutable_compare(0)->set_key("r");
  compare.mutable_compare(0)->set_range_end("t");
  ExpectDeniedAtAnyDepth(compare);
  Txn allowed;
  allowed.add_success()->mutable_request_put()->set_key("a/1");
  EXPECT_EQ(TxnAs(ann_, Wrapped(allowed, 3, true)), "ok");
}

TEST_F(AuthBypassTest, CVE_2026_33413_NoEndpointAnswersWithoutAToken) {
  using namespace etcdserverpb;  // NOLINT(google-build-using-namespace): a dozen of its messages
  EXPECT_EQ(SaidToNobody<MemberListResponse>("Cluster/MemberList", MemberListRequest()), kNobody);
  AlarmRequest alarm;
  EXPECT_EQ(SaidToNobody<AlarmResponse>("Maintenance/Alarm", alarm), kNobody);
  alarm.set_action(AlarmRequest::ACTIVATE);
  alarm.set_alarm(NOSPACE);
  EXPECT_EQ(SaidToNobody<AlarmResponse>("Maintenance/Alarm", alarm), kNobody);
  ExpectError(CallAs<AlarmResponse>(ann_, "Maintenance/Alarm", alarm).status(), StatusCode::kPermissionDenied, kDenied);
  alarm.set_action(AlarmRequest::DEACTIVATE);
  ExpectError(CallAs<AlarmResponse>(ann_, "Maintenance/Alarm", alarm).status(), StatusCode::kPermissionDenied, kDenied);
  LeaseGrantRequest grant;
  grant.set_ttl(60);
  EXPECT_EQ(SaidToNobody<LeaseGrantResponse>("Lease/LeaseGrant", grant), kNobody);
  CompactionRequest compact;
  compact.set_revision(1);
  EXPECT_EQ(SaidToNobody<CompactionResponse>("KV/Compact", compact), kNobody);
  ExpectError(CallAs<CompactionResponse>(ann_, "KV/Compact", compact).status(), StatusCode::kPermissionDenied, kDenied);
  EXPECT_EQ(SaidToNobody<StatusResponse>("Maintenance/Status", StatusRequest()), kNobody);
  EXPECT_EQ(SaidToNobody<LeaseLeasesResponse>("Lease/LeaseLeases", LeaseLeasesRequest()), kNobody);
  EXPECT_EQ(SaidToNobody<LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", LeaseTimeToLiveRequest()), kNobody);
  EXPECT_EQ(SaidToNobody<TxnResponse>("KV/Txn", TxnRequest()), kNobody) << "even an empty one tells the revision";
  EXPECT_TRUE(CallAs<MemberListResponse>(ann_, "Cluster/MemberList", MemberListRequest()).ok());
  EXPECT_TRUE(CallAs<StatusResponse>(ann_, "Maintenance/Status", StatusRequest()).ok());
}

TEST_F(AuthBypassTest, PR21681_APreviousValueInANestedPutIsRead) {
  Txn put;  // w may be written, and not read
  put.add_success()->mutable_request_put()->set_key("w");
  EXPECT_EQ(TxnAs(ann_, Wrapped(put, 2, true)), "ok");
  put.mutable_success(0)->mutable_request_put()->set_prev_kv(true);
  ExpectDeniedAtAnyDepth(put);
  Txn erase;
  erase.add_success()->mutable_request_delete_range()->set_key("w");
  EXPECT_EQ(TxnAs(ann_, Wrapped(erase, 2, true)), "ok");
  erase.mutable_success(0)->mutable_request_delete_range()->set_prev_kv(true);
  ExpectDeniedAtAnyDepth(erase);
}

TEST_F(AuthBypassTest, PR21685_ALeaseInANestedPutBringsItsOtherKeysAlong) {
  Change(coord::LeaseGrantRequest{7, 600});
  Txn put;
  put.add_success()->mutable_request_put()->set_key("a/1");
  put.mutable_success(0)->mutable_request_put()->set_lease(7);
  EXPECT_EQ(TxnAs(ann_, Wrapped(put, 2, true)), "ok");
  etcdserverpb::PutRequest others;
  others.set_key("secret");
  others.set_lease(7);
  ASSERT_TRUE(CallAs<etcdserverpb::PutResponse>(root_, "KV/Put", others).ok());
  ExpectDeniedAtAnyDepth(put);
}

TEST_F(AuthBypassTest, GHSA_xg4h_6gfc_h4m8_APointPermissionIsNoOpenWatch) {
  Change(coord::AddRole{"point"});
  Grant("point", coord::Permission::Type::kReadWrite, "a", "");
  Change(coord::AddUser{"pat", Hashed("patpw"), false});
  Change(coord::GrantRole{"pat", "point"});
  const std::string pat = Token("pat");
  const std::string denied = std::string("rpc error: code = PermissionDenied desc = ") + kDenied;
  EXPECT_EQ(Watched(WatchAs(pat, "a", "")), "ok");
  EXPECT_EQ(Watched(WatchAs(pat, "a", kOpen)), denied);
  EXPECT_EQ(Watched(WatchAs(pat, "a", "b")), denied);
  EXPECT_EQ(Watched(WatchAs(pat, "", "")), denied);
  EXPECT_EQ(Watched(WatchAs(pat, "", kOpen)), denied);
  EXPECT_EQ(GetAs(pat, "a", kOpen).message(), kDenied);
  EXPECT_EQ(Watched(WatchAs(ann_, "a/", kOpen)), denied) << "nor is a range";
  EXPECT_EQ(Watched(WatchAs(ann_, "a/", "a0")), "ok");
  EXPECT_EQ(Watched(WatchAs(root_, "", kOpen)), "ok");
  EXPECT_EQ(Watched(WatchAs("", "a", "")), std::string("rpc error: code = InvalidArgument desc = ") + kNobody);
  EXPECT_EQ(Watched(WatchAs("nonsense", "a", "")),
            std::string("rpc error: code = Unauthenticated desc = ") + kBadToken);
}

}  // namespace
}  // namespace quorate::frontend::etcd
