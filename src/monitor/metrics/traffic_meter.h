// TrafficMeter collects the request counts of all frontends on this node, by space and protocol. It keeps totals for
// /metrics, and a TrafficHistory for the status page.
//
// Problem: a cluster may have thousands of spaces, but the number of metric series must stay small, and a counter must
// never fall.
//
// Rule: `default` and at most kNamedSpacesMax other spaces are "named", and have their own series. Requests to any
// other space are added to the series "_others". A space becomes named with its first request if there is a vacancy.
// Once a minute, a space replaces a named one if it had more than twice as many requests. Counts never move between
// series: a newly named space starts at zero, and the series of a replaced or deleted space end. Each request therefore
// raises exactly one series, and the sum of their rates is the node's request rate.
//
// Runs on the main thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "monitor/metrics/exposition.h"
#include "monitor/metrics/request_totals.h"
#include "monitor/metrics/traffic_history.h"
#include "requests/request_counters.h"

namespace quorate::server {

enum class ClientProtocol : std::uint8_t { kEtcd, kZooKeeper, kConsul };

class TrafficMeter {
 public:
  static constexpr std::size_t kNamedSpacesMax = 20;
  using MethodTotals = std::map<std::string, RequestTotals>;  // Keyed by the gRPC path.

  explicit TrafficMeter(std::uint64_t now_ns) : start_ns_(now_ns) {}

  // Returns new counters for a frontend of the space. Their counts stay in the totals after the frontend has dropped
  // them. Threads may share counters, but separate ones avoid contention.
  std::shared_ptr<RequestCounters> NewCounters(GroupId group, std::string_view name, ClientProtocol protocol);
  // Forgets the spaces for which `exists` returns false. Their past requests stay in the node's history.
  void RemoveDeletedSpaces(const std::function<bool(GroupId)>& exists);
  // Ends the current second if it is over. Returns the delay after which Tick should be called again.
  std::uint64_t Tick(std::uint64_t now_ns);

  // Returns the finished seconds of one space, or of all spaces, oldest first.
  std::vector<TrafficHistory::Second> Seconds(std::optional<GroupId> group) const;
  // Renders the series of all spaces. Unless `by_name` is set, only `default` is named.
  std::string Metrics(bool by_name);
  // Adds the series of one space, without the label `space`.
  void AddSpaceMetrics(GroupId group, Exposition* out);
  MethodTotals EtcdMethodTotals(GroupId group);

 private:
  using Totals = std::map<std::pair<ClientProtocol, RequestKind>, RequestTotals>;
  struct Source {
    ClientProtocol protocol;
    std::shared_ptr<RequestCounters> counters;
  };
  struct Space {
    std::string name;
    std::vector<Source> sources;
    Totals totals;
    std::optional<Totals> named_totals;  // Since it became named. Absent for `default` and for unnamed spaces.
    MethodTotals methods;
    TrafficHistory history;
    std::uint64_t recent_requests = 0;  // Since the last ChooseNamedSpaces.
  };
  struct Series;

  void Collect(GroupId group, Space& space);
  void Record(GroupId group, Space& space, ClientProtocol protocol, RequestKind kind, const RequestCounts& counts);
  void ChooseNamedSpaces();
  static void Render(const std::map<std::string, Series>& by_labels, Exposition* out);

  const std::uint64_t start_ns_;
  std::uint32_t seconds_ended_ = 0;
  std::map<GroupId, Space> spaces_;
  std::size_t named_count_ = 0;
  Totals unnamed_totals_;      // The requests to spaces that were not named at the time.
  Totals non_default_totals_;  // The requests to all spaces but `default`.
  TrafficHistory history_;
};

}  // namespace quorate::server
