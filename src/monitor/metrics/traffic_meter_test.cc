#include "monitor/metrics/traffic_meter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <thread>

#include "base/time_units.h"
#include "coord/space/types.h"
#include "frontend/etcd/rpc_methods.h"

namespace quorate::server {
namespace {

using testing::HasSubstr;
using testing::Not;

TEST(DurationsTest, APercentileIsNeverBelowTheTrueOneAndAtMostAQuarterAbove) {
  for (std::uint64_t us = 1; us < 3'000'000; us += us / 7 + 1) {
    Durations durations;
    ++durations.buckets[Durations::BucketOf(us * 1000)];
    EXPECT_GT(durations.PercentileUs(99), us - 1) << us;
    EXPECT_LE(durations.PercentileUs(50), us + us / 4 + 1) << us;
  }
  EXPECT_EQ(Durations().PercentileUs(99), 0U);
}

struct TrafficMeterTest : testing::Test {
  static GroupId Space(std::size_t number) { return GroupId(100 + number); }
  static std::string WritesOf(const std::string& space) {
    return "\nquorate_requests_total{kind=\"write\",protocol=\"consul\",space=\"" + space + "\"} ";
  }
  // Counts writes in the space "s<number>", through a frontend that stops afterwards.
  void Write(std::size_t number, int count, std::uint64_t duration_ns = kMillisecond) {
    const auto counters = meter.NewCounters(Space(number), "s" + std::to_string(number), ClientProtocol::kConsul);
    for (int i = 0; i < count; ++i) counters->Get(RequestCounters::kWrite).CountEnd(StatusCode::kOk, duration_ns);
  }
  void FillNamedSpaces() {
    for (std::size_t number = 0; number < TrafficMeter::kNamedSpacesMax; ++number) Write(number, 10);
    meter.Tick(kSecond);
  }

  TrafficMeter meter{0};
};

TEST_F(TrafficMeterTest, ASecondAppearsOnceItIsOverAndIdleSecondsAreEmpty) {
  Write(1, 90);
  Write(1, 10, 100 * kMillisecond);
  Write(2, 5);
  EXPECT_EQ(meter.Tick(999 * kMillisecond), kMillisecond);
  EXPECT_TRUE(meter.Seconds({}).empty());
  meter.Tick(kSecond);
  meter.Tick(3 * kSecond);
  const std::vector<TrafficHistory::Second> seconds = meter.Seconds(Space(1));
  ASSERT_EQ(seconds.size(), 3U);
  EXPECT_EQ(seconds[0].writes.succeeded, 100U);
  EXPECT_LT(seconds[0].writes.p50_us, 2'000U);
  EXPECT_GE(seconds[0].writes.p99_us, 100'000U);
  EXPECT_EQ(seconds[1], TrafficHistory::Second());
  EXPECT_EQ(meter.Seconds({})[0].writes.succeeded, 105U);
  EXPECT_EQ(meter.Seconds(Space(3)), std::vector<TrafficHistory::Second>(3));
}

TEST_F(TrafficMeterTest, TheHistoryKeepsTheLastTenMinutes) {
  for (int second = 1; second <= 1'000; ++second) {
    Write(1, second);
    meter.Tick(second * kSecond);
  }
  const std::vector<TrafficHistory::Second> seconds = meter.Seconds({});
  ASSERT_EQ(seconds.size(), TrafficHistory::kSecondsKept);
  EXPECT_EQ(seconds.front().writes.succeeded, 401U);
  EXPECT_EQ(seconds.back().writes.succeeded, 1'000U);
  meter.Tick(1'000'000 * kSecond);
  EXPECT_EQ(meter.Seconds({}), std::vector<TrafficHistory::Second>(TrafficHistory::kSecondsKept));
}

TEST_F(TrafficMeterTest, SpacesBeyondTheLimitAreSummedAndABusyOneReplacesAQuietOne) {
  FillNamedSpaces();
  Write(50, 20);
  Write(51, 21);
  EXPECT_THAT(meter.Metrics(true), HasSubstr(WritesOf("_others") + "41\n"));
  meter.Tick(60 * kSecond);
  Write(50, 1);
  Write(51, 3);
  const std::string metrics = meter.Metrics(true);
  EXPECT_THAT(metrics, HasSubstr(WritesOf("_others") + "42\n"));
  EXPECT_THAT(metrics, HasSubstr(WritesOf("s51") + "3\n"));
  std::size_t still_named = 0;
  for (std::size_t number = 0; number < TrafficMeter::kNamedSpacesMax; ++number)
    still_named += metrics.find(WritesOf("s" + std::to_string(number)) + "10\n") != std::string::npos ? 1 : 0;
  EXPECT_EQ(still_named, TrafficMeter::kNamedSpacesMax - 1);
}

TEST_F(TrafficMeterTest, ADeletedSpaceFreesItsNameAndNoCounterFalls) {
  FillNamedSpaces();
  Write(0, 1);
  Write(50, 7);
  meter.Metrics(true);
  meter.RemoveDeletedSpaces([](GroupId group) { return group != Space(0) && group != Space(50); });
  Write(51, 2);
  const std::string metrics = meter.Metrics(true);
  EXPECT_THAT(metrics, Not(HasSubstr("\"s0\"")));
  EXPECT_THAT(metrics, HasSubstr(WritesOf("_others") + "7\n"));
  EXPECT_THAT(metrics, HasSubstr(WritesOf("s51") + "2\n"));
  const std::string without_names = meter.Metrics(false);
  EXPECT_THAT(without_names, HasSubstr(WritesOf("_others") + "210\n"));
  EXPECT_THAT(without_names, Not(HasSubstr("space=\"s")));
}

TEST_F(TrafficMeterTest, TheHistogramHasTheLatenciesButNotTheWaitsForLocks) {
  const auto counters = meter.NewCounters(coord::kSystemGroup, "default", ClientProtocol::kEtcd);
  const auto end = [&](const char* path, StatusCode code, std::uint64_t ns) {
    counters->Get(frontend::etcd::IndexOf(*frontend::etcd::FindRpcMethod(path))).CountEnd(code, ns);
  };
  end("/etcdserverpb.KV/Put", StatusCode::kOk, 1'023'000);
  end("/etcdserverpb.KV/Put", StatusCode::kUnavailable, 1'025'000);
  end("/v3lockpb.Lock/Lock", StatusCode::kOk, 60 * kSecond);
  end("/etcdserverpb.Maintenance/Status", StatusCode::kOk, kMillisecond);
  const std::string metrics = meter.Metrics(true);
  const std::string labels = R"({kind="write",protocol="etcd",space="default")";
  EXPECT_THAT(metrics, HasSubstr("quorate_requests_total" + labels + "} 3\n"));
  EXPECT_THAT(metrics, HasSubstr("quorate_requests_failed_total" + labels + "} 1\n"));
  EXPECT_THAT(metrics, HasSubstr("_bucket" + labels + ",le=\"0.000512\"} 0\n"));
  EXPECT_THAT(metrics, HasSubstr("_bucket" + labels + ",le=\"0.001024\"} 1\n"));
  EXPECT_THAT(metrics, HasSubstr("_bucket" + labels + ",le=\"0.002048\"} 2\n"));
  EXPECT_THAT(metrics, HasSubstr("_count" + labels + "} 2\n"));
  EXPECT_THAT(metrics, HasSubstr("quorate_requests_total{kind=\"read\",protocol=\"etcd\",space=\"default\"} 0\n"));
}

TEST_F(TrafficMeterTest, NoRequestIsLostWhileOtherThreadsCount) {
  {
    const auto counters = meter.NewCounters(Space(1), "s1", ClientProtocol::kConsul);
    const auto count = [counters] {
      for (int i = 0; i < 10'001; ++i) counters->Get(RequestCounters::kWrite).CountEnd(StatusCode::kOk, kMillisecond);
    };
    const std::jthread first(count), second(count);
    for (std::uint64_t tick = 1; tick < 500; ++tick) meter.Tick(tick * kSecond);
  }
  const std::string metrics = meter.Metrics(true);
  EXPECT_THAT(metrics, HasSubstr(WritesOf("s1") + "20002\n"));
  EXPECT_THAT(metrics, HasSubstr("_count{kind=\"write\",protocol=\"consul\",space=\"s1\"} 20002\n"));
}

}  // namespace
}  // namespace quorate::server
