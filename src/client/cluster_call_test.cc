// Tests the rules of ClusterCall and ClusterConnection through their blocking layer.
#include <gtest/gtest.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "client/etcd_client.h"
#include "net/server/test_server.h"

namespace quorate::client {
namespace {

// A member whose `respond` runs on the server's thread for each request. A call that it does not finish stays open.
struct ScriptedMember : net::GrpcService {
  using Respond = std::function<void(std::string_view request, net::ServerCall& call)>;

  struct Handler : net::CallHandler {
    Handler(ScriptedMember& owner, net::ServerCall& opened) : member(owner), call(opened) {}
    void OnMessage(std::string_view message) override {
      ++member.requests;
      member.respond(message, call);
    }
    void OnHalfClose() override {}
    void OnDone() override {}
    ScriptedMember& member;
    net::ServerCall& call;
  };

  explicit ScriptedMember(Respond script, std::optional<bool> trailer = {})
      : respond(std::move(script)), may_have_run(trailer) {}
  std::unique_ptr<net::CallHandler> Open(std::string_view, net::ServerCall& call) override {
    return std::make_unique<Handler>(*this, call);
  }
  std::optional<bool> MayHaveRun(const Status&) const override { return may_have_run; }
  Endpoint endpoint() { return {"127.0.0.1", server.port()}; }
  int CountRequests() {
    return server.Run([this] { return requests; });
  }

  const Respond respond;
  const std::optional<bool> may_have_run;
  int requests = 0;
  net::TestServer server{this};
};

void Echo(std::string_view request, net::ServerCall& call) {
  call.Send(std::string(request));
  call.Finish(Status::Ok());
}

TEST(ClusterCallTest, RequestIsRepeatedOnlyIfThatIsSafeAndForOneRound) {
  using enum EtcdClient::Effect;
  struct Case {
    Status error;
    std::optional<bool> may_have_run;
    EtcdClient::Effect effect;
    bool is_repeated;
  };
  const Case cases[] = {
      {Status::Unavailable("going down"), false, kWrite, true},
      {Status::Unavailable("going down"), true, kWrite, false},
      {Status::Unavailable("going down"), std::nullopt, kWrite, false},
      {Status::Unavailable("going down"), true, kRead, true},
      {Status::Unavailable("etcdserver: not ready"), std::nullopt, kWrite, true},
      {Status::InvalidArgument("malformed"), std::nullopt, kRead, false},
  };
  for (const Case& test : cases) {
    const auto refuse = [&test](std::string_view, net::ServerCall& call) { call.Finish(test.error); };
    ScriptedMember first(refuse, test.may_have_run), second(refuse, test.may_have_run);
    EtcdClient client({first.endpoint(), second.endpoint()}, {.timeout_ns = kMinute});
    const Status status =
        client.Call<etcdserverpb::PutResponse>(path::kPut, etcdserverpb::PutRequest(), test.effect).status();

    SCOPED_TRACE(&test - cases);
    EXPECT_TRUE(status.message().starts_with(test.error.message())) << status.message();
    EXPECT_EQ(client.effect_unknown(), test.effect == kWrite && !test.is_repeated);
    EXPECT_EQ(first.CountRequests(), 1);
    EXPECT_EQ(second.CountRequests(), test.is_repeated ? 1 : 0);
  }
}

TEST(ClusterCallTest, WriteSearchesForALeaderBeyondOneRound) {
  int refusals = 0;
  const auto refuse = [](std::string_view, net::ServerCall& call) {
    call.Finish(Status::Unavailable("etcdserver: no leader"));
  };
  ScriptedMember cut_off(refuse), electing([&](std::string_view request, net::ServerCall& call) {
    if (++refusals < 3) {
      refuse(request, call);
    } else {
      Echo(request, call);
    }
  });
  EtcdClient client({cut_off.endpoint(), electing.endpoint()}, {.timeout_ns = kMinute});
  EXPECT_TRUE(client.Put({}).ok());
  EXPECT_EQ(client.current(), electing.endpoint());
}

TEST(ClusterCallTest, WatchLeavesAMemberThatFailsItsProbe) {
  ScriptedMember frozen([](std::string_view, net::ServerCall&) {});
  ScriptedMember healthy([](std::string_view, net::ServerCall& call) { call.Send(""); });
  EtcdClient client({frozen.endpoint(), healthy.endpoint()},
                    {.timeout_ns = kMinute, .connect_timeout_ns = 100 * kMillisecond});
  EXPECT_TRUE(client.Watch({}, [](const etcdserverpb::WatchResponse&) { return false; }).ok());
  EXPECT_EQ(client.current(), healthy.endpoint());
}

TEST(ClusterCallTest, CallAllSendsEveryRequestBeforeItWaitsAndKeepsTheOrder) {
  std::vector<std::pair<std::string, net::ServerCall*>> held;
  ScriptedMember member([&held](std::string_view request, net::ServerCall& call) {
    held.emplace_back(request, &call);
    if (held.size() < EtcdClient::kPipelineDepth) return;
    held.front().second->Finish(Status::NotFound("the first one"));
    for (; held.size() > 1; held.pop_back()) Echo(held.back().first, *held.back().second);
  });
  std::vector<etcdserverpb::RangeRequest> requests(EtcdClient::kPipelineDepth);
  for (std::size_t i = 0; i < requests.size(); ++i) requests[i].set_key(std::to_string(i));

  EtcdClient client({member.endpoint()}, {.timeout_ns = kMinute});
  const auto echoes = client.CallAll<etcdserverpb::RangeRequest>(path::kRange, requests, EtcdClient::Effect::kRead);
  ASSERT_EQ(echoes.size(), requests.size());
  EXPECT_EQ(echoes[0].status(), Status::NotFound("the first one"));
  for (std::size_t i = 1; i < requests.size(); ++i) EXPECT_EQ(echoes[i].value().key(), requests[i].key());
}

}  // namespace
}  // namespace quorate::client
