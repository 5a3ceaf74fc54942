#include "sim/workloads/consul/query_clients.h"

#include <string>

#include "base/time_units.h"
#include "frontend/consul/input.h"
#include "sim/core/history.h"

namespace quorate::sim::consul {
namespace {

constexpr std::uint64_t kWaitMsMax = 8'000;  // Short enough to expire before the accounts are checked.
constexpr std::uint64_t kPollIntervalNs = 100 * kMillisecond;

std::string FormatResponse(const ModelQuery& model_query, const std::string& body) {
  using frontend::consul::Value;
  std::string result;
  const auto add = [&result](const Value& record, const char* field) {
    result += FormatRecord(record[field].Text(), record["ModifyIndex"].Unsigned());
  };
  frontend::consul::Input input(body);
  for (const Value& item : input.root().Items()) {
    if (model_query.kind == ModelQuery::Kind::kSessions) {
      add(item, "ID");
    } else if (model_query.kind == ModelQuery::Kind::kService) {
      add(item["Node"], "Node");
      add(item["Service"], "ID");
      for (const Value& check : item["Checks"].Items()) add(check, "Status");
    } else {
      result +=
          FormatRecord({item["Key"].Text(), item["Value"].Base64(), 0, item["Session"].Text(),
                        item["LockIndex"].Unsigned(), item["CreateIndex"].Unsigned(), item["ModifyIndex"].Unsigned()});
    }
  }
  return result;
}

}  // namespace

struct QueryClients::Query {
  ModelQuery model_query;
  Index min_index = 0, wait_index = 0;
  std::uint64_t waits_until_ns = 0;  // The earliest time at which the wait may expire.
  bool responded = false;
};

void QueryClients::Read() {
  const auto query = std::make_shared<Query>(Query{random_.Pick(ModelQueries())});
  const Index newest = model().ResultsOf(query->model_query).rbegin()->first;
  const std::uint64_t wait_ms = random_.Between(1, kWaitMsMax);
  const bool stale = random_.Chance(500);
  query->min_index = stale ? 0 : newest;
  query->wait_index = random_.Chance(600) ? newest : 0;
  query->waits_until_ns = cluster_.scheduler().now() + MinRealNs(wait_ms);
  const std::string target = query->model_query.target() + Numbered("index=", query->wait_index) +
                             Numbered("&wait=", wait_ms) + (stale ? "ms&stale" : "ms");
  frontends_.Send(
      {"GET", target, ""},
      [this, query](const net::HttpResponse& response) {
        query->responded = true;
        if (response.status == 200 || response.status == 404) CheckResponse(*query, response);
      },
      [this, query](Member& member) { MonitorBlockedQuery(query, member); });
}

void QueryClients::CheckResponse(const Query& query, const net::HttpResponse& response) {
  ++responses_;
  const std::string* header = net::FindHeader(response.headers, "X-Consul-Index");
  const Index index = header == nullptr ? 0 : std::stoull(*header);
  const auto report = [&](const char* checker, const std::string& detail) {
    cluster_.monitor().Report(
        checker, query.model_query.target() + Numbered(" was answered with index ", index) + ", " + detail);
  };
  const ConsulModel::ResultHistory& results = model().ResultsOf(query.model_query);
  if (!results.contains(index)) return report("consul-index", "at which the result did not change");
  const std::string result = FormatResponse(query.model_query, response.body);
  if (result != results.at(index)) return report("consul-index", "as: " + result + "; expected: " + results.at(index));
  if (index < query.min_index) return report("consul-index", Numbered("but was sent at index ", query.min_index));
  if (index <= query.wait_index && cluster_.scheduler().now() < query.waits_until_ns)
    report("consul-blocking", "before its wait time was over and without a change");
}

// Polls in the member's own tasks, which keep their order across a pause, so a pause causes no false report.
void QueryClients::MonitorBlockedQuery(const std::shared_ptr<Query>& query, Member& member) {
  const Index member_index = model().IndexAt(query->model_query, static_cast<Index>(member.machine().revision()));
  cluster_.scheduler().After(kPollIntervalNs, member.process(), [this, query, member_index, &member] {
    // When its wait has expired, a query passes a read barrier, which takes as long as the member lacks a leader.
    if (query->responded || cluster_.scheduler().now() >= query->waits_until_ns) return;
    if (member_index <= query->wait_index) return MonitorBlockedQuery(query, member);
    cluster_.monitor().Report("consul-blocking", query->model_query.target() + Numbered("index=", query->wait_index) +
                                                     Numbered(" stays blocked on member ", member.id().value) +
                                                     Numbered(", which has ", member_index));
  });
}

}  // namespace quorate::sim::consul
