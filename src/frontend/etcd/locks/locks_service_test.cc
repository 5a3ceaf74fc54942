// Tests what happens to a ticket when its RPC ends, which states a Hold stream reports, and the fence metadata.
#include <gmock/gmock.h>

#include "base/time_units.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/testing/frontend_fixture.h"
#include "quorate/locks.pb.h"

namespace quorate::frontend::etcd {
namespace {

class LocksServiceTest : public FrontendTest {
 protected:
  // Destroying a ClientCall disconnects its client.
  struct ClientCall {
    v1::Ticket last_ticket() const {
      v1::TicketResponse response;
      EXPECT_TRUE(!call.sent.empty() && response.ParseFromString(call.sent.back()));
      return response.ticket();
    }
    FakeCall call;
    std::unique_ptr<net::CallHandler> handler;
  };
  static constexpr std::int64_t kLease = 7'000;

  LocksServiceTest() {
    backend_.RaiseFeatureLevel({}, coord::kLocksLevel);
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(kLease);
    grant.set_ttl(600);
    EXPECT_TRUE(Call<etcdserverpb::LeaseGrantResponse>("Lease/LeaseGrant", grant).ok());
  }
  std::unique_ptr<ClientCall> StartCall(const std::string& method, const google::protobuf::MessageLite& request) {
    auto client = std::make_unique<ClientCall>();
    client->handler = frontend_.Open("/quorate.v1.Locks/" + method, client->call);
    client->handler->OnMessage(request.SerializeAsString());
    executor_.RunReady();
    return client;
  }
  static v1::AcquireRequest WithTtl() {
    v1::AcquireRequest request;
    request.set_name("a=b,c");
    request.set_ttl_ms(4'000);
    return request;
  }
  static v1::AcquireRequest WithLease(std::uint64_t call) {
    v1::AcquireRequest request = WithTtl();
    request.clear_ttl_ms();
    request.set_session(kLease);
    request.set_call(call);
    return request;
  }
  void AdvanceSeconds(int seconds) {
    for (; seconds > 0; --seconds) {
      executor_.Advance(kSecond);
      backend_.Tick();
      executor_.RunReady();
    }
  }
  // `client` must be the latest call, because a wait's listener id is the last random number that the frontend drew.
  void FailWait(const ClientCall& client) {
    const coord::CancelAwaitTicket wait{client.last_ticket().ticket(), random_.Next() - 1};
    backend_.Post([this, wait] { backend_.machine().locks().CancelAwait(wait); });
    executor_.RunReady();
  }
  std::size_t TicketCount() {
    executor_.RunReady();
    return backend_.machine().locks().holders() + backend_.machine().locks().waiters();
  }
};

TEST_F(LocksServiceTest, OpenCallsKeepHolderAndWaitersAliveBeyondTtl) {
  auto holder = StartCall("Hold", WithTtl());
  const auto plain = StartCall("Acquire", WithTtl()), stream = StartCall("Hold", WithTtl());
  AdvanceSeconds(20);
  EXPECT_TRUE(plain->call.sent.empty());
  EXPECT_EQ(stream->last_ticket().state(), v1::Ticket::WAITING);
  const std::int64_t first = holder->last_ticket().token();
  holder.reset();
  EXPECT_EQ(TicketCount(), 2u);
  EXPECT_GT(plain->last_ticket().token(), first);
  EXPECT_EQ(plain->call.finished, Status::Ok());
  AdvanceSeconds(4);  // The server does not renew a ticket after Acquire has returned.
  EXPECT_EQ(stream->last_ticket().state(), v1::Ticket::HELD);
}

TEST_F(LocksServiceTest, FailedRenewalsReportInDoubtThenLostBeforeTtlExpires) {
  const auto holder = StartCall("Hold", WithTtl());
  backend_.HoldAnswers();
  AdvanceSeconds(2);
  EXPECT_EQ(holder->last_ticket().state(), v1::Ticket::IN_DOUBT);
  backend_.ReleaseAnswers();
  EXPECT_EQ(TicketCount(), 1u);
  EXPECT_EQ(holder->last_ticket().state(), v1::Ticket::HELD);
  backend_.refuse_with = Status::Unavailable("cut off");
  AdvanceSeconds(3);
  ASSERT_TRUE(holder->call.finished.has_value());
  EXPECT_EQ(holder->call.finished->code(), StatusCode::kNotFound);
  backend_.refuse_with = {};
  backend_.Tick();
  EXPECT_EQ(TicketCount(), 1u);
  AdvanceSeconds(1);
  EXPECT_EQ(TicketCount(), 0u);
}

TEST_F(LocksServiceTest, DisconnectWithdrawsTicketUnlessAcquireIsRetryable) {
  const auto holder = StartCall("Hold", WithLease(1));
  StartCall("Acquire", WithTtl());
  StartCall("Acquire", WithLease(0));
  StartCall("Hold", WithLease(2));
  EXPECT_EQ(TicketCount(), 1u);
  backend_.HoldAnswers();
  StartCall("Acquire", WithLease(0));  // The client disconnects before the proposal completes.
  backend_.ReleaseAnswers();
  EXPECT_EQ(TicketCount(), 1u);
  StartCall("Acquire", WithLease(3));
  StartCall("Acquire", WithLease(3));
  EXPECT_EQ(TicketCount(), 2u);
}

TEST_F(LocksServiceTest, LeaderLossFailsWaitersAndWithdrawsTheirTicketsLater) {
  StartCall("Acquire", WithLease(1));
  const auto waiter = StartCall("Acquire", WithLease(0));
  backend_.view()->leader = {};
  backend_.refuse_with = Status::Unavailable("cut off");
  AdvanceSeconds(5);
  EXPECT_EQ(waiter->call.finished, NoLeader());
  backend_.refuse_with = {};
  AdvanceSeconds(1);
  EXPECT_EQ(TicketCount(), 1u);
}

TEST_F(LocksServiceTest, FailedWaitOfQueuedTicketReportsUnknownOutcome) {
  StartCall("Acquire", WithLease(1));
  const auto waiter = StartCall("Hold", WithLease(2));
  FailWait(*waiter);
  ASSERT_TRUE(waiter->call.finished.has_value());
  EXPECT_EQ(waiter->call.finished->code(), StatusCode::kUnavailable);
  EXPECT_FALSE(MayHaveRun(*waiter->call.finished).has_value());
}

TEST_F(LocksServiceTest, FailedWaitOfHolderKeepsTheLockUntilItsTtlExpires) {
  const auto holder = StartCall("Hold", WithTtl());
  FailWait(*holder);
  ASSERT_TRUE(holder->call.finished.has_value());
  EXPECT_EQ(TicketCount(), 1u);
  AdvanceSeconds(5);
  EXPECT_EQ(TicketCount(), 0u);
}

TEST_F(LocksServiceTest, BreakNotifiesHolderAndAwaitEndCallers) {
  const auto holder = StartCall("Hold", WithTtl());
  v1::TicketRequest ticket;
  ticket.set_name(WithTtl().name());
  ticket.set_ticket(holder->last_ticket().ticket());
  const auto observer = StartCall("AwaitEnd", ticket);
  StartCall("AwaitEnd", ticket);
  EXPECT_FALSE(observer->call.finished.has_value());
  v1::BreakRequest break_request;
  break_request.set_name(ticket.name());
  break_request.set_why("it hangs");
  StartCall("Break", break_request);
  EXPECT_THAT(holder->call.finished.value().message(), testing::HasSubstr("it hangs"));
  EXPECT_THAT(observer->call.sent.at(0), testing::HasSubstr("it hangs"));
}

TEST_F(LocksServiceTest, InvalidAcquireRequestIsNotProposed) {
  std::vector<v1::AcquireRequest> bad(10, WithTtl());
  bad[0].set_name(std::string(1 << 20, 'n'));
  bad[1].clear_name();
  bad[2].set_owner(std::string(257, 'o'));
  bad[3].set_ttl_ms(0);
  bad[4].set_ttl_ms(100ULL * 365 * 86'400'000);
  bad[5].set_session(kLease);
  bad[6].set_call(1);
  bad[7].set_mode(static_cast<v1::LockMode>(256));
  bad[8].set_mode(v1::SEMAPHORE);
  bad[9].set_places(2);
  const int before = backend_.proposals;
  for (const v1::AcquireRequest& request : bad) {
    EXPECT_THAT(StartCall("Acquire", request)->call.finished.value().message(), testing::StartsWith("quorate: "));
  }
  EXPECT_EQ(backend_.proposals, before);
}

TEST_F(LocksServiceTest, FenceHeaderIsEnforcedAndMalformedOneIsRefused) {
  const std::string token = std::to_string(StartCall("Acquire", WithTtl())->last_ticket().token());
  const auto put = [this](const std::string& fence) {
    etcdserverpb::PutRequest request;
    request.set_key("k");
    FakeCall call;
    call.headers["quorate-fence"] = fence;
    return CallOn<etcdserverpb::PutResponse>(&call, "KV/Put", request.SerializeAsString()).status().code();
  };
  EXPECT_EQ(put(token), StatusCode::kOk);
  EXPECT_EQ(put(" a=b%2Cc = " + token + " , " + token), StatusCode::kOk);
  EXPECT_EQ(put("other=" + token), StatusCode::kFailedPrecondition);
  EXPECT_EQ(put(token + ",1"), StatusCode::kFailedPrecondition);
  for (const char* fence : {"", "x", "0", "-3", "3x", "=3", "a=", "3,", "99999999999999999999"}) {
    EXPECT_EQ(put(fence), StatusCode::kInvalidArgument) << fence;
  }
}

}  // namespace
}  // namespace quorate::frontend::etcd
