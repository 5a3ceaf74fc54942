// Exposition: Prometheus's text format 0.0.4, written by hand: docs/dev/design/000-decisions.md says why.
//
// Used by metrics.cc and etcd_metrics.cc. Thread rule: the owner's.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time_histogram.h"

namespace quorate::server {

class Exposition {
 public:
  void Gauge(std::string_view name, std::string_view help, double value) { Add(name, help, "gauge", value); }
  void Counter(std::string_view name, std::string_view help, double value) { Add(name, help, "counter", value); }
  void Counters(std::string_view name, std::string_view help, std::string_view label,
                const std::vector<std::pair<std::string_view, double>>& values) {
    Head(name, help, "counter");
    for (const auto& [which, value] : values) {
      Sample(name, std::string(label).append("=\"").append(which).append("\""), value);
    }
  }
  void Histogram(std::string_view name, std::string_view help, const TimeHistogram& times) {
    Head(name, help, "histogram");
    Samples(name, "", times);
  }
  void Head(std::string_view name, std::string_view help, std::string_view type) {
    text_.append("# HELP ").append(name).append(" ").append(help);
    text_.append("\n# TYPE ").append(name).append(" ").append(type).append("\n");
  }
  // `labels` as they stand between the braces.
  void Sample(std::string_view name, std::string_view labels, double value) {
    text_.append(name);
    if (!labels.empty()) text_.append("{").append(labels).append("}");
    text_.append(" ").append(Number(value)).append("\n");
  }
  void Samples(std::string_view name, const std::string& labels, const TimeHistogram& times) {
    SamplesOfAll(name, labels, {&times, 1});
  }
  // As one. REQUIRES one at least, and the same bounds.
  void SamplesOfAll(std::string_view name, const std::string& labels, std::span<const TimeHistogram> parts) {
    double seconds = 0;
    std::vector<std::uint64_t> counts(parts.front().counts().size());
    for (const TimeHistogram& part : parts) {
      seconds += part.sum_seconds();
      for (std::size_t i = 0; i < counts.size(); ++i) counts[i] += part.counts()[i];
    }
    Buckets(name, labels, parts.front().bounds(), counts, seconds);
  }
  // Writes one histogram. `counts` is not cumulative, and has one more element than `bounds`.
  void Buckets(std::string_view name, const std::string& labels, std::span<const double> bounds,
               std::span<const std::uint64_t> counts, double sum) {
    const std::string bucket = std::string(name) + "_bucket";
    const std::string before = std::string(labels).append(labels.empty() ? "le=\"" : ",le=\"");
    std::uint64_t total = 0;
    for (std::size_t i = 0; i < counts.size(); ++i) {
      total += counts[i];
      const std::string bound = i < bounds.size() ? Number(bounds[i]) : "+Inf";
      Sample(bucket, std::string(before).append(bound).append("\""), static_cast<double>(total));
    }
    Sample(std::string(name) + "_sum", labels, sum);
    Sample(std::string(name) + "_count", labels, static_cast<double>(total));
  }
  std::string Take() { return std::move(text_); }

 private:
  void Add(std::string_view name, std::string_view help, std::string_view type, double value) {
    Head(name, help, type);
    Sample(name, "", value);
  }
  static std::string Number(double value) {
    char number[32];
    const auto [end, error] = std::to_chars(number, number + sizeof number, value);
    static_cast<void>(error);
    return {number, end};
  }

  std::string text_;
};

}  // namespace quorate::server
