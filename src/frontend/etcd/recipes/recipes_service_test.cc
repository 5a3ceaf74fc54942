#include "frontend/etcd/recipes/recipes_service.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "etcd/v3election.pb.h"
#include "etcd/v3lock.pb.h"
#include "frontend/etcd/testing/frontend_fixture.h"

namespace quorate::frontend::etcd {
namespace {

// A call that may wait.
struct Pending {
  FakeCall call;
  std::unique_ptr<net::CallHandler> handler;
  template <class Answer>
  Answer Got() const {
    EXPECT_TRUE(call.finished.has_value() && call.finished->ok() && call.sent.size() == 1);
    Answer answer;
    if (!call.sent.empty()) answer.ParseFromString(call.sent.front());
    return answer;
  }
  bool waits() const { return !call.finished.has_value(); }
  void Go() { std::exchange(handler, nullptr)->OnDone(); }
};

class LockServiceTest : public FrontendTest {
 protected:
  std::unique_ptr<Pending> Begin(const std::string& path, const google::protobuf::MessageLite& request) {
    auto pending = std::make_unique<Pending>();
    pending->handler = frontend_.Open(path, pending->call);
    pending->handler->OnMessage(request.SerializeAsString());
    if (!pending->call.finished.has_value()) pending->handler->OnHalfClose();
    executor_.RunReady();
    return pending;
  }
  template <class Answer>
  Result<Answer> Ask(const std::string& path, const google::protobuf::MessageLite& request) {
    const auto pending = Begin(path, request);
    EXPECT_FALSE(pending->waits());
    const Status status = pending->call.finished.value_or(Status::Ok());
    const Answer answer = status.ok() ? pending->Got<Answer>() : Answer();
    pending->Go();
    if (!status.ok()) return status;
    return answer;
  }
  std::unique_ptr<Pending> Lock(const std::string& name, std::int64_t lease = 0) {
    v3lockpb::LockRequest request;
    request.set_name(name);
    request.set_lease(lease);
    return Begin("/v3lockpb.Lock/Lock", request);
  }
  Result<v3lockpb::UnlockResponse> Unlock(const std::string& key) {
    v3lockpb::UnlockRequest request;
    request.set_key(key);
    return Ask<v3lockpb::UnlockResponse>("/v3lockpb.Lock/Unlock", request);
  }
  std::unique_ptr<Pending> Campaign(const std::string& value, std::int64_t lease = 0) {
    v3electionpb::CampaignRequest request;
    request.set_name("e");
    request.set_value(value);
    request.set_lease(lease);
    return Begin("/v3electionpb.Election/Campaign", request);
  }
  Result<v3electionpb::LeaderResponse> Leader() {
    v3electionpb::LeaderRequest request;
    request.set_name("e");
    return Ask<v3electionpb::LeaderResponse>("/v3electionpb.Election/Leader", request);
  }
  Result<v3electionpb::ResignResponse> Resign(const v3electionpb::LeaderKey& leader) {
    v3electionpb::ResignRequest request;
    *request.mutable_leader() = leader;
    return Ask<v3electionpb::ResignResponse>("/v3electionpb.Election/Resign", request);
  }
  Result<v3electionpb::ProclaimResponse> Proclaim(const v3electionpb::LeaderKey& leader, const std::string& value) {
    v3electionpb::ProclaimRequest request;
    *request.mutable_leader() = leader;
    request.set_value(value);
    return Ask<v3electionpb::ProclaimResponse>("/v3electionpb.Election/Proclaim", request);
  }
  std::int64_t Lease(std::int64_t id, std::int64_t ttl = 1000) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(ttl);
    return Call<etcdserverpb::LeaseGrantResponse>("Lease/LeaseGrant", request).value().id();
  }
  std::vector<std::string> Keys() {
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(1, '\0'));
    request.set_range_end(std::string(1, '\0'));
    const auto range = Call<etcdserverpb::RangeResponse>("KV/Range", request).value();
    std::vector<std::string> keys;
    for (const auto& kv : range.kvs()) keys.push_back(kv.key());
    return keys;
  }
  std::vector<std::int64_t> Leases() { return backend_.machine().Leases(); }
};

TEST_F(LockServiceTest, AFreeLockIsTakenUnderTheLeasesName) {
  Lease(0x1f);
  const auto lock = Lock("l", 0x1f);
  const auto held = lock->Got<v3lockpb::LockResponse>();
  EXPECT_EQ(held.key(), "l/1f");
  EXPECT_EQ(held.header().revision(), 2);
  lock->Go();
  EXPECT_EQ(Keys(), std::vector<std::string>{"l/1f"}) << "it stays held after the call";
  const auto again = Lock("l", 0x1f);
  EXPECT_EQ(again->Got<v3lockpb::LockResponse>().key(), "l/1f") << "who holds it already holds it";
  EXPECT_TRUE(Unlock("l/1f").ok());
  EXPECT_TRUE(Keys().empty());
}

TEST_F(LockServiceTest, WaitersGetItInTheOrderInWhichTheyCame) {
  for (int i = 1; i <= 3; ++i) Lease(i);
  Lock("l", 3)->Go();
  const auto second = Lock("l", 1);
  const auto third = Lock("l", 2);
  EXPECT_TRUE(second->waits());
  EXPECT_TRUE(third->waits());
  EXPECT_EQ(backend_.machine().watches().size(), 2u) << "each watches its predecessor alone";
  EXPECT_TRUE(Unlock("l/3").ok());
  executor_.RunReady();
  EXPECT_EQ(second->Got<v3lockpb::LockResponse>().header().revision(), 5);
  EXPECT_TRUE(third->waits());
  second->Go();
  Delete("l/1");
  executor_.RunReady();
  EXPECT_EQ(third->Got<v3lockpb::LockResponse>().key(), "l/2");
  third->Go();
  EXPECT_EQ(backend_.machine().watches().size(), 0u);
}

TEST_F(LockServiceTest, AWaiterThatGoesAwayTakesItsKeyAlongAndTheNextWaitsForTheHolder) {
  for (int i = 1; i <= 3; ++i) Lease(i);
  Lock("l", 1)->Go();
  const auto second = Lock("l", 2);
  const auto third = Lock("l", 3);
  second->Go();
  executor_.RunReady();
  EXPECT_EQ(Keys(), (std::vector<std::string>{"l/1", "l/3"}));
  EXPECT_TRUE(third->waits());
  Delete("l/1");
  executor_.RunReady();
  EXPECT_FALSE(third->waits());
  third->Go();
}

TEST_F(LockServiceTest, AWaiterThatGoesAwayWhileItsKeyIsBeingWrittenLeavesNoneBehind) {
  Lease(1);
  backend_.HoldAnswers();
  const auto lock = Lock("l", 1);
  lock->Go();
  backend_.ReleaseAnswers();
  executor_.RunReady();
  EXPECT_TRUE(Keys().empty());
  backend_.HoldAnswers();
  const auto own = Lock("l");
  own->Go();
  backend_.ReleaseAnswers();
  executor_.RunReady();
  EXPECT_EQ(Leases(), std::vector<std::int64_t>{1});
}

TEST_F(LockServiceTest, WithoutALeaseItGetsOneThatLivesAsLongAsItWaitsAndAMinuteAfter) {
  Lease(1);
  Lock("l", 1)->Go();
  const auto waiter = Lock("l");
  ASSERT_EQ(Leases().size(), 2u);
  for (int i = 0; i < 30; ++i) {
    executor_.Advance(10 * kSecond);
    backend_.Tick();
    executor_.RunReady();
  }
  EXPECT_TRUE(waiter->waits());
  EXPECT_EQ(Leases().size(), 2u) << "kept alive beyond its sixty seconds";
  Delete("l/1");
  executor_.RunReady();
  const std::string key = waiter->Got<v3lockpb::LockResponse>().key();
  waiter->Go();
  EXPECT_EQ(Keys(), std::vector<std::string>{key});
  for (int i = 0; i < 7; ++i) {
    executor_.Advance(10 * kSecond);
    backend_.Tick();
    executor_.RunReady();
  }
  EXPECT_TRUE(Keys().empty());
  EXPECT_EQ(executor_.timers(), 0u);
}

TEST_F(LockServiceTest, WhoseLeaseEndedWhileItWaitedHoldsNothing) {
  Lease(1);
  Lease(2);
  Lock("l", 1)->Go();
  const auto waiter = Lock("l", 2);
  Delete("l/2");
  Delete("l/1");
  executor_.RunReady();
  ASSERT_FALSE(waiter->waits());
  ExpectError(*waiter->call.finished, StatusCode::kUnknown, "mutex: session is expired");
  waiter->Go();
}

TEST_F(LockServiceTest, AHolderWhoseKeyIsCompactedAwayWhileItIsLookedForIsLookedForAnew) {
  Lease(1);
  Lease(2);
  Lock("l", 1)->Go();
  const auto waiter = Lock("l", 2);
  Put("x", "y");
  EXPECT_TRUE(Compact(4).ok());
  Delete("l/1");
  executor_.RunReady();
  EXPECT_FALSE(waiter->waits());
  waiter->Go();
}

TEST_F(LockServiceTest, ErrorsAreEtcdsWithTheCodeUnknown) {
  const auto lock = Lock("l", 5);
  ExpectError(*lock->call.finished, StatusCode::kUnknown, "etcdserver: requested lease not found");
  lock->Go();
  ExpectError(Unlock("").status(), StatusCode::kUnknown, "etcdserver: key is not provided");
  ExpectError(Leader().status(), StatusCode::kUnknown, "election: no leader");
  v3electionpb::ProclaimRequest proclaim;
  ExpectError(Ask<v3electionpb::ProclaimResponse>("/v3electionpb.Election/Proclaim", proclaim).status(),
              StatusCode::kUnknown, "\"leader\" field must be provided");
  v3electionpb::ResignRequest resign;
  ExpectError(Ask<v3electionpb::ResignResponse>("/v3electionpb.Election/Resign", resign).status(), StatusCode::kUnknown,
              "\"leader\" field must be provided");
  v3electionpb::LeaderKey nobody;
  nobody.set_name("e");
  nobody.set_key("e/1");
  nobody.set_rev(5);
  ExpectError(Proclaim(nobody, "x").status(), StatusCode::kUnknown, "election: not leader");
  EXPECT_TRUE(Resign(nobody).ok()) << "who does not lead has nothing to give up";
}

TEST_F(LockServiceTest, ACandidateLeadsProclaimsAndResigns) {
  Lease(0x2a);
  const auto campaign = Campaign("one", 0x2a);
  const auto won = campaign->Got<v3electionpb::CampaignResponse>();
  campaign->Go();
  EXPECT_EQ(won.leader().name(), "e");
  EXPECT_EQ(won.leader().key(), "e/2a");
  EXPECT_EQ(won.leader().rev(), 2);
  EXPECT_EQ(won.leader().lease(), 0x2a);
  EXPECT_EQ(Leader().value().kv().value(), "one");
  EXPECT_TRUE(Proclaim(won.leader(), "two").ok());
  EXPECT_EQ(Leader().value().kv().value(), "two");
  EXPECT_EQ(Leader().value().kv().lease(), 0x2a);
  EXPECT_TRUE(Resign(won.leader()).ok());
  ExpectError(Leader().status(), StatusCode::kUnknown, "election: no leader");
  ExpectError(Proclaim(won.leader(), "three").status(), StatusCode::kUnknown, "election: not leader");
}

TEST_F(LockServiceTest, ACandidateWaitsForTheLeaderAndMayChangeItsMind) {
  Lease(1);
  Lease(2);
  const auto first = Campaign("one", 1);
  const auto leader = first->Got<v3electionpb::CampaignResponse>().leader();
  first->Go();
  const auto second = Campaign("two", 2);
  EXPECT_TRUE(second->waits());
  const auto other_value = Campaign("zwei", 2);
  EXPECT_TRUE(other_value->waits());
  EXPECT_TRUE(Resign(leader).ok());
  executor_.RunReady();
  EXPECT_EQ(second->Got<v3electionpb::CampaignResponse>().leader().rev(),
            other_value->Got<v3electionpb::CampaignResponse>().leader().rev());
  EXPECT_EQ(Leader().value().kv().value(), "zwei");
  second->Go();
  other_value->Go();
}

TEST_F(LockServiceTest, ObserversSeeEveryLeaderAndWhatItProclaims) {
  v3electionpb::LeaderRequest request;
  request.set_name("e");
  const auto observer = Begin("/v3electionpb.Election/Observe", request);
  EXPECT_TRUE(observer->call.sent.empty());
  Lease(1);
  Lease(2);
  const auto first = Campaign("one", 1);
  const auto leader = first->Got<v3electionpb::CampaignResponse>().leader();
  first->Go();
  const auto second = Campaign("two", 2);
  EXPECT_TRUE(Proclaim(leader, "uno").ok());
  executor_.RunReady();
  EXPECT_TRUE(Resign(leader).ok());
  executor_.RunReady();
  second->Go();
  std::vector<std::string> values;
  for (const std::string& message : observer->call.sent) {
    v3electionpb::LeaderResponse response;
    response.ParseFromString(message);
    values.push_back(response.kv().value());
    EXPECT_EQ(response.header().member_id(), 0xAu);
  }
  EXPECT_EQ(values, (std::vector<std::string>{"one", "uno", "two"}));
  EXPECT_TRUE(observer->waits());
  observer->Go();
  executor_.RunReady();
  EXPECT_EQ(backend_.machine().watches().size(), 0u);
}

TEST_F(LockServiceTest, AnObserverThatReadsSlowlyIsToldTheLastOnly) {
  v3electionpb::LeaderRequest request;
  request.set_name("e");
  const auto observer = Begin("/v3electionpb.Election/Observe", request);
  Lease(1);
  const auto first = Campaign("0", 1);
  const auto leader = first->Got<v3electionpb::CampaignResponse>().leader();
  first->Go();
  observer->call.queued = net::kCallQueueCapBytes + 1;
  for (int i = 1; i < 10; ++i) EXPECT_TRUE(Proclaim(leader, std::to_string(i)).ok());
  executor_.RunReady();
  EXPECT_EQ(observer->call.sent.size(), 1u);
  observer->call.queued = 0;
  observer->handler->OnWritable();
  ASSERT_EQ(observer->call.sent.size(), 2u);
  v3electionpb::LeaderResponse last;
  last.ParseFromString(observer->call.sent.back());
  EXPECT_EQ(last.kv().value(), "9");

  // An update that fits before OnWritable replaces the one that was held back.
  observer->call.queued = net::kCallQueueCapBytes + 1;
  EXPECT_TRUE(Proclaim(leader, "held back").ok());
  executor_.RunReady();
  observer->call.queued = net::kCallQueueCapBytes;
  EXPECT_TRUE(Proclaim(leader, "newest").ok());
  executor_.RunReady();
  observer->handler->OnWritable();
  last.ParseFromString(observer->call.sent.back());
  EXPECT_EQ(last.kv().value(), "newest");
  observer->Go();
}

TEST_F(LockServiceTest, TheInnerCallsAreMadeInTheCallersName) {
  std::vector<std::string> seen;
  RecipesService service(executor_, [&](std::string_view path, net::ServerCall& call) {
    seen.push_back(std::string(path) + " " + call.metadata("token").value_or("none"));
    return frontend_.Open(path, call);
  });
  FakeCall call;
  call.headers["token"] = "abc.1";
  v3lockpb::LockRequest request;
  request.set_name("l");
  const auto handler = service.OpenLock(call);
  handler->OnMessage(request.SerializeAsString());
  executor_.RunReady();
  handler->OnDone();
  EXPECT_EQ(seen, (std::vector<std::string>{"/etcdserverpb.Lease/LeaseGrant abc.1", "/etcdserverpb.KV/Txn abc.1"}));
  EXPECT_EQ(service.acquisitions(), 0u);
}

}  // namespace
}  // namespace quorate::frontend::etcd
