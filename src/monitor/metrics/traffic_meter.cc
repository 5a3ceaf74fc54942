#include "monitor/metrics/traffic_meter.h"

#include <algorithm>
#include <array>
#include <numeric>

#include "base/check.h"
#include "base/time_units.h"
#include "coord/space/types.h"
#include "frontend/etcd/rpc_methods.h"

namespace quorate::server {
namespace {

constexpr std::uint32_t kChooseNamedEverySeconds = 60;
constexpr std::array kClientProtocolNames{"etcd", "zookeeper", "consul"};

struct RequestType {
  std::optional<RequestKind> kind;  // Absent for administration, logins and long-lived streams.
  bool timed = true;                // False if the call waits for a lock, so that its duration is no latency.
};

// The result is indexed like RpcMethods().
std::vector<RequestType> ClassifyEtcdMethods() {
  std::vector<RequestType> types(frontend::etcd::RpcMethods().size());
  const auto classify = [&types](RequestType type, const std::string& service, const std::vector<const char*>& names) {
    for (const char* name : names) {
      const frontend::etcd::RpcMethod* method = frontend::etcd::FindRpcMethod(service + name);
      CHECK(method != nullptr);
      types[frontend::etcd::IndexOf(*method)] = type;
    }
  };
  constexpr RequestType kRead{RequestKind::kRead}, kWrite{RequestKind::kWrite}, kWait{RequestKind::kWrite, false};
  classify(kRead, "/etcdserverpb.KV/", {"Range", "RangeStream"});
  classify(kWrite, "/etcdserverpb.KV/", {"Put", "DeleteRange", "Txn", "Compact"});
  classify(kWrite, "/quorate.v1.Keys/", {"Increment"});
  classify(kRead, "/etcdserverpb.Lease/", {"LeaseTimeToLive", "LeaseLeases"});
  classify(kWrite, "/etcdserverpb.Lease/", {"LeaseGrant", "LeaseRevoke"});
  classify(kWait, "/v3lockpb.Lock/", {"Lock"});
  classify(kWrite, "/v3lockpb.Lock/", {"Unlock"});
  classify(kRead, "/v3electionpb.Election/", {"Leader"});
  classify(kWait, "/v3electionpb.Election/", {"Campaign"});
  classify(kWrite, "/v3electionpb.Election/", {"Proclaim", "Resign"});
  classify(kRead, "/quorate.v1.Transactions/", {"Get", "List"});
  classify(kWrite, "/quorate.v1.Transactions/", {"Begin", "Decide", "Abort", "Resolve", "Run", "Prepare", "Finish"});
  classify(kRead, "/quorate.v1.Locks/", {"Check", "List"});
  classify(kWait, "/quorate.v1.Locks/", {"Acquire"});
  classify(kWrite, "/quorate.v1.Locks/", {"Renew", "Release", "ReleasePartitions", "Guard", "Unguard", "Break"});
  return types;
}

RequestType ClassifyRequest(ClientProtocol protocol, std::size_t type) {
  static const std::vector<RequestType> etcd_types = ClassifyEtcdMethods();
  if (protocol == ClientProtocol::kEtcd) return etcd_types[type];
  return {type == RequestCounters::kWrite ? RequestKind::kWrite : RequestKind::kRead};
}

std::uint64_t OpenWatches(const RequestCounters& counters) {
  return static_cast<std::uint64_t>(counters.watches.load(std::memory_order_relaxed));
}

std::string ProtocolLabel(ClientProtocol protocol) {
  return std::string("protocol=\"") + kClientProtocolNames.at(static_cast<std::size_t>(protocol)) + "\"";
}

}  // namespace

// The values that share one `space` label.
struct TrafficMeter::Series {
  void AddWatches(const Space& space) {
    for (const Source& source : space.sources) watches[source.protocol] += OpenWatches(*source.counters);
  }

  const Totals* totals = nullptr;
  std::map<ClientProtocol, std::uint64_t> watches = {};
};

std::shared_ptr<RequestCounters> TrafficMeter::NewCounters(GroupId group, std::string_view name,
                                                           ClientProtocol protocol) {
  const std::size_t types =
      protocol == ClientProtocol::kEtcd ? frontend::etcd::RpcMethods().size() : RequestCounters::kWrite + 1;
  Space& space = spaces_[group];
  space.name = name;
  // Series that exist before the first request let Prometheus see the first increase.
  for (const RequestKind kind : {RequestKind::kRead, RequestKind::kWrite}) space.totals.try_emplace({protocol, kind});
  return space.sources.emplace_back(Source{protocol, std::make_shared<RequestCounters>(types, space.name)}).counters;
}

void TrafficMeter::RemoveDeletedSpaces(const std::function<bool(GroupId)>& exists) {
  for (auto at = spaces_.begin(); at != spaces_.end();) {
    auto& [group, space] = *at;
    if (group == coord::kSystemGroup || exists(group)) {
      ++at;
      continue;
    }
    Collect(group, space);
    named_count_ -= space.named_totals ? 1 : 0;
    at = spaces_.erase(at);
  }
}

void TrafficMeter::Collect(GroupId group, Space& space) {
  std::erase_if(space.sources, [&](const Source& source) {
    const bool dropped = source.counters.use_count() == 1;  // Checked first, so that no count can follow the last Take.
    for (std::size_t index = 0; index < source.counters->types(); ++index) {
      RequestCounter* counter = source.counters->Find(index);
      std::optional<RequestCounts> counts = counter == nullptr ? std::nullopt : counter->Take();
      if (!counts) continue;
      if (source.protocol == ClientProtocol::kEtcd)
        space.methods[std::string(frontend::etcd::RpcMethods()[index].path)].Add(*counts);
      const RequestType type = ClassifyRequest(source.protocol, index);
      if (!type.timed) counts->durations = {};
      if (type.kind) Record(group, space, source.protocol, *type.kind, *counts);
    }
    return dropped;
  });
}

void TrafficMeter::Record(GroupId group, Space& space, ClientProtocol protocol, RequestKind kind,
                          const RequestCounts& counts) {
  const std::uint64_t ended = std::accumulate(counts.ended.begin(), counts.ended.end(), std::uint64_t{0});
  const std::uint64_t succeeded = counts.ended[static_cast<std::size_t>(StatusCode::kOk)];
  history_.Add(kind, succeeded, ended - succeeded, counts.durations);
  space.history.Add(kind, succeeded, ended - succeeded, counts.durations);
  space.totals[{protocol, kind}].Add(counts);
  if (group == coord::kSystemGroup) return;
  space.recent_requests += ended;
  if (!space.named_totals && named_count_ < kNamedSpacesMax) {
    space.named_totals.emplace();
    ++named_count_;
  }
  (space.named_totals ? *space.named_totals : unnamed_totals_)[{protocol, kind}].Add(counts);
  non_default_totals_[{protocol, kind}].Add(counts);
}

std::uint64_t TrafficMeter::Tick(std::uint64_t now_ns) {
  const auto seconds = static_cast<std::uint32_t>((now_ns - start_ns_) / kSecond);
  if (seconds > seconds_ended_) {
    std::uint64_t all_watches = 0;
    for (auto& [group, space] : spaces_) {
      Collect(group, space);
      std::uint64_t watches = 0;
      for (const Source& source : space.sources) watches += OpenWatches(*source.counters);
      space.history.EndSecond(seconds - 1, watches);
      all_watches += watches;
    }
    history_.EndSecond(seconds - 1, all_watches);
    if (seconds / kChooseNamedEverySeconds > seconds_ended_ / kChooseNamedEverySeconds) ChooseNamedSpaces();
    seconds_ended_ = seconds;
  }
  return kSecond - (now_ns - start_ns_) % kSecond;
}

void TrafficMeter::ChooseNamedSpaces() {
  std::vector<Space*> candidates;
  for (auto& [group, space] : spaces_) {
    if (space.named_totals || space.recent_requests > 0) candidates.push_back(&space);
  }
  std::ranges::sort(candidates, std::greater(), [](const Space* space) {
    const bool named = space->named_totals.has_value();
    return std::pair(space->recent_requests * (named ? 2 : 1), named);
  });
  named_count_ = std::min(candidates.size(), kNamedSpacesMax);
  for (std::size_t i = 0; i < candidates.size(); ++i) {
    Space& space = *candidates[i];
    space.recent_requests = 0;
    if (i >= named_count_) space.named_totals.reset();
    if (i < named_count_ && !space.named_totals) space.named_totals.emplace();
  }
}

std::vector<TrafficHistory::Second> TrafficMeter::Seconds(std::optional<GroupId> group) const {
  if (!group) return history_.SecondsBefore(seconds_ended_);
  const auto found = spaces_.find(*group);
  if (found == spaces_.end()) return TrafficHistory().SecondsBefore(seconds_ended_);
  return found->second.history.SecondsBefore(seconds_ended_);
}

std::string TrafficMeter::Metrics(bool by_name) {
  std::map<std::string, Series> by_labels;
  Series& others = by_labels[",space=\"_others\""] = {by_name ? &unnamed_totals_ : &non_default_totals_};
  for (auto& [group, space] : spaces_) {
    Collect(group, space);
    const Totals* own = by_name && space.named_totals ? &*space.named_totals : nullptr;
    if (group == coord::kSystemGroup) own = &space.totals;
    (own == nullptr ? others : by_labels[",space=\"" + space.name + "\""] = {own}).AddWatches(space);
  }
  Exposition out;
  Render(by_labels, &out);
  return out.Take();
}

void TrafficMeter::AddSpaceMetrics(GroupId group, Exposition* out) {
  const auto found = spaces_.find(group);
  if (found == spaces_.end()) return;
  Collect(group, found->second);
  Series series{&found->second.totals};
  series.AddWatches(found->second);
  Render({{"", series}}, out);
}

TrafficMeter::MethodTotals TrafficMeter::EtcdMethodTotals(GroupId group) {
  const auto found = spaces_.find(group);
  if (found == spaces_.end()) return {};
  Collect(group, found->second);
  return found->second.methods;
}

// Each key of `by_labels` is appended to the other labels of its series.
void TrafficMeter::Render(const std::map<std::string, Series>& by_labels, Exposition* out) {
  std::vector<std::pair<std::string, const RequestTotals*>> rows;
  for (const auto& [space_label, series] : by_labels) {
    for (const auto& [key, totals] : *series.totals) {
      const char* kind_label = key.second == RequestKind::kWrite ? "kind=\"write\"," : "kind=\"read\",";
      rows.emplace_back(kind_label + ProtocolLabel(key.first) + space_label, &totals);
    }
  }
  out->Head("quorate_requests_total", "Reads and writes that this node has answered, including failed ones.",
            "counter");
  for (const auto& [labels, totals] : rows)
    out->Sample("quorate_requests_total", labels, static_cast<double>(totals->all_ended()));
  out->Head("quorate_requests_failed_total", "Reads and writes that were refused, timed out or were cancelled.",
            "counter");
  for (const auto& [labels, totals] : rows)
    out->Sample("quorate_requests_failed_total", labels, static_cast<double>(totals->failed()));
  out->Head("quorate_request_duration_seconds",
            "Latency of reads and writes, without lock acquisitions and blocking queries that waited.", "histogram");
  for (const auto& [labels, totals] : rows) totals->AddHistogram("quorate_request_duration_seconds", labels, out);
  out->Head("quorate_client_watches", "Watches and blocking queries that clients have open at this node.", "gauge");
  for (const auto& [space_label, series] : by_labels) {
    for (const auto& [protocol, watches] : series.watches)
      out->Sample("quorate_client_watches", ProtocolLabel(protocol) + space_label, static_cast<double>(watches));
  }
}

}  // namespace quorate::server
