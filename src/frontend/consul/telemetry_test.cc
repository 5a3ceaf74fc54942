#include "frontend/consul/telemetry.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "base/time_units.h"
#include "frontend/consul/input.h"

namespace quorate::frontend::consul {
namespace {

class ConsulTelemetryTest : public testing::Test, public env::Clock {
 protected:
  std::uint64_t MonotonicNs() const override { return now_ns; }
  std::int64_t WallNs() const override { return 0; }

  std::string Json(const char* list, const std::string& others = {}) {
    return std::string(Input(telemetry.Respond({}, others).body)[list].raw());
  }
  std::string Prometheus() {
    Request request;
    request.wants_prometheus = true;
    return telemetry.Respond(request).body;
  }

  std::uint64_t now_ns = 0;
  Telemetry telemetry{*this};
};

TEST_F(ConsulTelemetryTest, OtherSeriesInJsonHaveOneGaugePerSampleAndNoComments) {
  EXPECT_EQ(Json("Gauges", "# TYPE a gauge\na 1\nb 2.5\n"),
            R"([{"Name":"a","Labels":{},"Value":1},{"Name":"b","Labels":{},"Value":2.5}])");
}

TEST_F(ConsulTelemetryTest, OtherSeriesInJsonHaveTheirLabelsApartFromTheName) {
  const std::string series = R"(a{x="",y="b=\"c, d\"\\\n}"} 1)";
  const std::string expected = R"([{"Name":"a","Labels":{"x":"","y":"b=\"c, d\"\\\n}"},"Value":1}])";
  EXPECT_EQ(Json("Gauges", series + "\n"), expected);
}

TEST_F(ConsulTelemetryTest, OldSamplesLeaveJsonAndTheQuantilesButStayInTheTotals) {
  for (const int ms : {6, 2, 4}) telemetry.AddDuration("a.b", ms * kMillisecond);
  now_ns += 10 * kSecond;
  EXPECT_EQ(Json("Samples"),
            R"([{"Name":"a.b","Count":3,"Rate":1.2,"Sum":12,"Min":2,"Max":6,"Mean":4,"Stddev":2,"Labels":{}}])");
  EXPECT_THAT(Prometheus(), testing::HasSubstr("a_b{quantile=\"0.5\"} 4\na_b{quantile=\"0.9\"} 6\n"));
  now_ns += 10 * kSecond;
  EXPECT_EQ(Json("Samples"), "[]");
  EXPECT_THAT(Prometheus(), testing::EndsWith("} NaN\na_b_sum 12\na_b_count 3\n"));
}

}  // namespace
}  // namespace quorate::frontend::consul
