#include "frontend/consul/telemetry.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <iterator>
#include <utility>

#include "base/quantities.h"
#include "base/time_units.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::uint64_t kTelemetryIntervalSeconds = 10;
constexpr std::size_t kQuantileValuesMax = 1'024;

std::string MetricText(double value) {
  char text[32];
  return {text, std::to_chars(text, std::end(text), value).ptr};
}

// Appends the comment that starts a series, and returns the name that the series has in Prometheus.
std::string BeginPrometheusSeries(std::string_view dotted_name, const char* type, std::string* text) {
  std::string name(dotted_name);
  std::ranges::replace(name, '.', '_');
  *text += "# TYPE " + name + " " + type + "\n";
  return name;
}

// Writes the name and the labels of a Prometheus series, such as `name{key="value"}`.
void WriteSeries(Output& out, std::string_view series) {
  const std::size_t brace = std::min(series.find('{'), series.size());
  Pairs labels;
  for (std::size_t at = brace + 1, equals = 0; (equals = series.find("=\"", at)) != series.npos; at += 2) {
    std::string& value = labels.emplace_back(Pair{std::string(series.substr(at, equals - at)), {}}).value;
    for (at = equals + 2; at + 1 < series.size() && series[at] != '"'; ++at) {
      const bool escaped = series[at] == '\\';
      if (escaped) ++at;
      value += escaped && series[at] == 'n' ? '\n' : series[at];
    }
  }
  out.Text("Name", series.substr(0, brace)).Map("Labels", labels, "{}");
}

}  // namespace

void Telemetry::Count(std::string_view name, std::uint64_t events) {
  Series& series = counters_[name];
  if (events != 0) Add(series, static_cast<double>(events));
}

void Telemetry::AddDuration(std::string_view name, std::uint64_t ns) {
  const double milliseconds = static_cast<double>(ns) / kMillisecond;
  Series& series = durations_[name];
  Add(series, milliseconds);
  std::vector<double>& values = series.current.latest_values;
  if (values.size() < kQuantileValuesMax) values.emplace_back();
  values[static_cast<std::size_t>(series.current.count - 1) % kQuantileValuesMax] = milliseconds;
}

void Telemetry::Add(Series& series, double value) {
  AdvanceInterval();
  ++series.count;
  series.sum += value;
  Interval& interval = series.current;
  interval.min = interval.count == 0 ? value : std::min(interval.min, value);
  interval.max = std::max(interval.max, value);
  ++interval.count;
  interval.sum += value;
  interval.squares += value * value;
}

void Telemetry::AdvanceInterval() {
  const std::uint64_t number = clock_.MonotonicNs() / kSecond / kTelemetryIntervalSeconds;
  if (number == interval_number_) return;
  for (SeriesByName* all : {&counters_, &durations_}) {
    for (auto& [name, series] : *all) {
      series.previous = std::exchange(series.current, {});
      if (number != interval_number_ + 1) series.previous = {};
    }
  }
  interval_number_ = number;
}

std::string Telemetry::PrometheusText() const {
  std::string text;
  const auto add = [&text](const std::string& name, double value) {
    text += name + " " + (std::isnan(value) ? "NaN" : MetricText(value)) + "\n";
  };
  for (const auto& [name, value] : gauges_) add(BeginPrometheusSeries(name, "gauge", &text), value);
  for (const auto& [name, series] : counters_) add(BeginPrometheusSeries(name, "counter", &text), series.sum);
  for (const auto& [dotted_name, series] : durations_) {
    const std::string name = BeginPrometheusSeries(dotted_name, "summary", &text);
    std::vector<double> values = series.previous.latest_values;
    std::ranges::copy(series.current.latest_values, std::back_inserter(values));
    std::ranges::sort(values);
    for (const int percent : {50, 90, 99}) {
      add(name + "{quantile=\"" + MetricText(percent / 100.0) + "\"}",
          values.empty() ? NAN : values[values.size() * percent / 100]);
    }
    add(name + "_sum", series.sum);
    add(name + "_count", series.count);
  }
  return text;
}

void Telemetry::WriteIntervals(Output& out, const SeriesByName& all) {
  for (const auto& [name, series] : all) {
    const Interval& interval = series.previous;
    if (interval.count == 0) continue;
    const double mean = interval.sum / interval.count;
    const double variance = std::max(interval.squares - mean * interval.sum, 0.0) / std::max(interval.count - 1, 1.0);
    out.Object().Text("Name", name).Number("Count", static_cast<std::uint64_t>(interval.count));
    out.Raw("Rate", MetricText(interval.sum / kTelemetryIntervalSeconds)).Raw("Sum", MetricText(interval.sum));
    out.Raw("Min", MetricText(interval.min)).Raw("Max", MetricText(interval.max)).Raw("Mean", MetricText(mean));
    out.Raw("Stddev", MetricText(std::sqrt(variance))).Raw("Labels", "{}").End();
  }
}

net::HttpResponse Telemetry::Respond(const Request& request, const std::string& others) {
  AdvanceInterval();
  if (request.wants_prometheus) return {200, "text/plain; version=0.0.4; charset=utf-8", others + PrometheusText()};
  Output out;
  out.Object().Text("Timestamp", FormatTime(clock_.WallNs())).Array("Gauges");
  for (std::size_t at = 0, end = 0; (end = others.find('\n', at)) != others.npos; at = end + 1) {
    const std::size_t space = others.rfind(' ', end);
    if (others[at] == '#') continue;
    WriteSeries(out.Object(), std::string_view(others).substr(at, space - at));
    out.Raw("Value", others.substr(space + 1, end - space - 1)).End();
  }
  for (const auto& [name, value] : gauges_)
    out.Object().Text("Name", name).Raw("Labels", "{}").Raw("Value", MetricText(value)).End();
  WriteIntervals(out.End().Raw("Points", "[]").Array("Counters"), counters_);
  WriteIntervals(out.End().Array("Samples"), durations_);
  if (request.Has("pretty")) out.Indent();
  return {200, "application/json", out.Take()};
}

}  // namespace quorate::frontend::consul
