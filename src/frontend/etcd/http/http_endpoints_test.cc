#include "frontend/etcd/http/http_endpoints.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/version.h"
#include "frontend/etcd/testing/frontend_fixture.h"

namespace quorate::frontend::etcd {
namespace {

class HttpEndpointsTest : public FrontendTest {
 protected:
  net::HttpResponse Get(const std::string& target, const std::string& method = "GET") {
    std::optional<net::HttpResponse> answer;
    frontend_.Handle({.method = method, .target = target, .body = ""}, [&](net::HttpResponse response) {
      EXPECT_FALSE(answer.has_value());
      answer = std::move(response);
    });
    executor_.RunReady();
    return answer.value();
  }
};

TEST_F(HttpEndpointsTest, HealthAsksTheCluster) {
  const net::HttpResponse answer = Get("/health");
  EXPECT_EQ(answer.status, 200);
  EXPECT_EQ(answer.body, R"({"health":"true","reason":""})");
  EXPECT_EQ(backend_.barriers, 1);
  EXPECT_EQ(Get("/health?exclude=NOSPACE").status, 200);
}

TEST_F(HttpEndpointsTest, HealthWithoutALeaderOrAnAnswerIs503WithTheReason) {
  backend_.refuse_with = Status::Unavailable("etcdserver: request timed out");
  net::HttpResponse answer = Get("/health");
  EXPECT_EQ(answer.status, 503);
  EXPECT_EQ(answer.body, "{\"health\":\"false\",\"reason\":\"RANGE ERROR:etcdserver: request timed out\"}\n");
  backend_.view()->leader = ReplicaId();
  answer = Get("/health?serializable=false");
  EXPECT_EQ(answer.status, 503);
  EXPECT_EQ(answer.body, "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}\n");
}

TEST_F(HttpEndpointsTest, SerializableHealthIsThisMembersAlone) {
  backend_.view()->leader = ReplicaId();
  EXPECT_EQ(Get("/health?serializable=true").status, 200);
  EXPECT_EQ(Get("/health?exclude=NOSPACE&serializable=true").status, 200);
  EXPECT_EQ(backend_.barriers, 0);
}

TEST_F(HttpEndpointsTest, VersionIsEtcds) {
  const net::HttpResponse answer = Get("/version");
  EXPECT_EQ(answer.status, 200);
  EXPECT_EQ(answer.content_type, "application/json");
  EXPECT_EQ(answer.body, R"({"etcdserver":"3.5.30","etcdcluster":"3.5.0","storage":"3.5.0","quorate":")" +
                             std::string(quorate::Version()) + R"(","commit":")" + std::string(Commit()) + "\"}");
}

TEST_F(HttpEndpointsTest, OtherPathsAndMethodsAreRefused) {
  EXPECT_EQ(Get("/").status, 404);
  EXPECT_EQ(Get("/healthy").status, 404);
  EXPECT_EQ(Get("").status, 404);
  EXPECT_EQ(Get("/v3/kv/range", "POST").status, 404);
  EXPECT_EQ(Get("/health", "POST").status, 405);
  EXPECT_EQ(Get("/version", "PUT").status, 405);
}

TEST_F(HttpEndpointsTest, AnotherSpellingOfAPathIsSentOnToIt) {
  for (const auto& [asked, location] : std::map<std::string, std::string>{{"/v3", "/v3/"},
                                                                          {"/./v3", "/v3/"},
                                                                          {"//v3/kv/range", "/v3/kv/range"},
                                                                          {"/v3/./kv/range?a=b", "/v3/kv/range?a=b"},
                                                                          {"/v3/kv/../../version", "/version"},
                                                                          {"/../", "/"}}) {
    const net::HttpResponse answer = Get(asked);
    EXPECT_EQ(answer.status, 301) << asked;
    ASSERT_FALSE(answer.headers.empty()) << asked;
    EXPECT_EQ(answer.headers.front(), std::make_pair(std::string("Location"), location));
    EXPECT_EQ(answer.body, "<a href=\"" + location + "\">Moved Permanently</a>.\n\n");
  }
}

TEST_F(HttpEndpointsTest, NothingOfTheAskedPathIsMarkupOfTheAnswer) {
  EXPECT_EQ(Get("//a?b=\"><script>&c='").body,
            "<a href=\"/a?b=&#34;&gt;&lt;script&gt;&amp;c=&#39;\">Moved Permanently</a>.\n\n");
}

TEST_F(HttpEndpointsTest, LivezAsksThisMemberAlone) {
  backend_.view()->leader = ReplicaId();
  backend_.refuse_with = Status::Unavailable("etcdserver: leader changed");
  EXPECT_EQ(Get("/livez").status, 200);
  EXPECT_EQ(Get("/livez").body, "ok\n");
  EXPECT_EQ(Get("/livez?verbose").body, "[+]serializable_read ok\nok\n");
  EXPECT_EQ(Get("/livez/serializable_read?verbose").body, "[+]serializable_read ok\nok\n");
  EXPECT_EQ(Get("/livez?exclude=serializable_read&verbose=").body, "ok\n");
  EXPECT_EQ(Get("/livez/linearizable_read").status, 404);
  EXPECT_EQ(backend_.barriers, 0);
  EXPECT_EQ(Get("/livez", "POST").status, 405);
}

TEST_F(HttpEndpointsTest, ReadyzAsksTheClusterAndSaysWhatFailed) {
  EXPECT_EQ(Get("/readyz").body, "ok\n");
  EXPECT_EQ(Get("/readyz?verbose").body,
            "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\nok\n");
  backend_.refuse_with = Status::Unavailable("etcdserver: leader changed");
  const net::HttpResponse failed = Get("/readyz");
  EXPECT_EQ(failed.status, 503);
  EXPECT_EQ(failed.body,
            "[+]data_corruption ok\n[+]serializable_read ok\n"
            "[-]linearizable_read failed: etcdserver: leader changed\n[+]non_learner ok\n\n");
  EXPECT_EQ(Get("/readyz/linearizable_read").status, 503);
  EXPECT_EQ(Get("/readyz/data_corruption").body, "ok\n");
  EXPECT_EQ(Get("/readyz?exclude=linearizable_read&exclude=nothing").status, 200);
  backend_.view()->self_is_learner = true;
  EXPECT_EQ(Get("/readyz/non_learner").status, 503);
  EXPECT_EQ(Get("/readyz/").status, 404);
  EXPECT_EQ(Get("/readyz/data_corruption", "PUT").status, 405);
}

TEST_F(HttpEndpointsTest, AnAlarmForWantOfSpaceIsNoMatterOfReadyzAndCorruptionIs) {
  backend_.RaiseFeatureLevel({});
  const auto raise = [this](coord::AlarmType type) {
    coord::AlarmRequest request;
    request.activate = true;
    request.alarm = {ReplicaId(1), type};
    backend_.Propose({}, coord::Command{{}, request}, [](const auto&) {});
    executor_.RunReady();
  };
  raise(coord::AlarmType::kNoSpace);
  EXPECT_EQ(Get("/readyz").status, 200);
  EXPECT_EQ(Get("/health").status, 503);
  raise(coord::AlarmType::kCorrupt);
  EXPECT_EQ(Get("/readyz").status, 503);
  EXPECT_EQ(Get("/readyz/data_corruption").body, "[-]data_corruption failed: alarm activated: CORRUPT\n\n");
  EXPECT_EQ(Get("/livez").status, 200);
}

// This member may be the last to hear that there is one, or that it is over.
TEST_F(HttpEndpointsTest, AlarmsAreThoseBehindTheReadBarrier) {
  backend_.RaiseFeatureLevel({});
  for (const std::string path : {"/health", "/readyz"}) {
    for (const bool activate : {true, false}) {
      coord::AlarmRequest request{activate, {ReplicaId(1), coord::AlarmType::kCorrupt}};
      std::optional<int> status;
      frontend_.Handle({.method = "GET", .target = path, .body = ""},
                       [&](const net::HttpResponse& response) { status = response.status; });
      EXPECT_EQ(status, std::nullopt);
      backend_.Propose({}, coord::Command{{}, request}, [](const auto&) {});
      executor_.RunReady();
      EXPECT_EQ(status, activate ? 503 : 200) << path;
    }
  }
}

TEST_F(HttpEndpointsTest, WhatHealthAnswersIsCounted) {
  Get("/health");
  backend_.view()->leader = ReplicaId();
  Get("/health");
  Get("/health?serializable=true");
  Get("/livez");
  EXPECT_EQ(frontend_.health_answers().healthy, 2u);
  EXPECT_EQ(frontend_.health_answers().unhealthy, 1u);
}

TEST_F(HttpEndpointsTest, MetricsAreThereWhenTheServerHasThem) {
  EXPECT_EQ(Get("/metrics").status, 404);
  frontend_.ServeMetrics([] { return std::string("etcd_server_has_leader 1\n"); });
  const net::HttpResponse answer = Get("/metrics");
  EXPECT_EQ(answer.body, "etcd_server_has_leader 1\n");
  EXPECT_EQ(answer.content_type, "text/plain; version=0.0.4; charset=utf-8");
}

}  // namespace
}  // namespace quorate::frontend::etcd
