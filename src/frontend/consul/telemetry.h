// Telemetry keeps the metrics that have Consul's names, and writes the response to /v1/agent/metrics. Not thread-safe.
//
// As in Consul, Prometheus's format has running totals, and JSON describes the last complete interval of ten seconds.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "env/clock.h"
#include "frontend/consul/output.h"
#include "frontend/consul/request.h"
#include "net/http/http_server.h"

namespace quorate::frontend::consul {

class Telemetry {
 public:
  explicit Telemetry(const env::Clock& clock) : clock_(clock) {}

  // Each name is a string literal with dots, such as "consul.raft.apply".
  void SetGauge(std::string_view name, double value) { gauges_[name] = value; }
  void Count(std::string_view name, std::uint64_t events = 1);  // Zero events only create the counter.
  void AddDuration(std::string_view name, std::uint64_t ns);

  // `others` has further series in Prometheus's format. JSON lists them as gauges.
  net::HttpResponse Respond(const Request& request, const std::string& others = {});

 private:
  struct Interval {
    double count = 0, sum = 0, squares = 0, min = 0, max = 0;
    std::vector<double> latest_values;  // For quantiles.
  };
  struct Series {
    double count = 0, sum = 0;
    Interval current, previous;
  };
  using SeriesByName = std::map<std::string_view, Series>;

  void AdvanceInterval();
  void Add(Series& series, double value);
  std::string PrometheusText() const;
  static void WriteIntervals(Output& out, const SeriesByName& all);

  const env::Clock& clock_;
  std::uint64_t interval_number_ = 0;
  std::map<std::string_view, double> gauges_;
  SeriesByName counters_, durations_;
};

}  // namespace quorate::frontend::consul
