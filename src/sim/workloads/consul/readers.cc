#include "sim/workloads/consul/readers.h"

#include <string>

#include "frontend/consul/input.h"
#include "sim/core/history.h"

namespace quorate::sim::consul {
namespace {

constexpr std::uint64_t kWaitMsMax = 8'000;  // ends before the accounts are looked at
constexpr std::uint64_t kPollIntervalNs = 100 * kMillisecond;

std::string WordsOf(const Question& question, const std::string& body) {
  using frontend::consul::Value;
  std::string words;
  const auto add = [&words](const Value& record, const char* what) {
    words += WordOf(record[what].Text(), record["ModifyIndex"].Unsigned());
  };
  frontend::consul::Input input(body);
  for (const Value& item : input.root().Items()) {
    if (question.of == Question::Of::kSessions) {
      add(item, "ID");
    } else if (question.of == Question::Of::kService) {
      add(item["Node"], "Node");
      add(item["Service"], "ID");
      for (const Value& check : item["Checks"].Items()) add(check, "Status");
    } else {
      words += WordOf({item["Key"].Text(), item["Value"].Base64(), 0, item["Session"].Text(),
                       item["LockIndex"].Unsigned(), item["CreateIndex"].Unsigned(), item["ModifyIndex"].Unsigned()});
    }
  }
  return words;
}

}  // namespace

struct Readers::Query {
  Question question;
  Index least = 0, after = 0;
  std::uint64_t waits_until_ns = 0;  // at least
  bool responded = false;
};

void Readers::Read() {
  const auto query = std::make_shared<Query>(Query{random_.Pick(Questions())});
  const Index newest = model().ResultsOf(query->question).rbegin()->first;
  const std::uint64_t wait_ms = random_.Between(1, kWaitMsMax);
  const bool stale = random_.Chance(500);
  query->least = stale ? 0 : newest;
  query->after = random_.Chance(600) ? newest : 0;
  query->waits_until_ns = cluster_.scheduler().now() + AtLeast(wait_ms);
  const std::string target = query->question.target() + Numbered("index=", query->after) + Numbered("&wait=", wait_ms) +
                             (stale ? "ms&stale" : "ms");
  ports_.Send(
      {"GET", target, ""},
      [this, query](const net::HttpResponse& response) {
        query->responded = true;
        if (response.status == 200 || response.status == 404) CheckResponse(*query, response);
      },
      [this, query](Member& member) { WatchOver(query, member); });
}

void Readers::CheckResponse(const Query& query, const net::HttpResponse& response) {
  ++responses_;
  const std::string* header = net::FindHeader(response.headers, "X-Consul-Index");
  const Index index = header == nullptr ? 0 : std::stoull(*header);
  const auto wrong = [&](const char* checker, const std::string& how) {
    cluster_.monitor().Report(checker,
                              query.question.target() + Numbered(" was answered with index ", index) + ", " + how);
  };
  const ConsulModel::ResultHistory& results = model().ResultsOf(query.question);
  if (!results.contains(index)) return wrong("consul-index", "which did not change it");
  const std::string words = WordsOf(query.question, response.body);
  if (words != results.at(index)) return wrong("consul-index", "as: " + words + "; right: " + results.at(index));
  if (index < query.least) return wrong("consul-index", Numbered("and was asked at ", query.least));
  if (index <= query.after && cluster_.scheduler().now() < query.waits_until_ns)
    wrong("consul-blocking", "before its time and without news");
}

// In the member's own tasks, which keep their order when it stands still.
void Readers::WatchOver(const std::shared_ptr<Query>& query, Member& member) {
  const Index has = model().IndexAt(query->question, static_cast<Index>(member.machine().revision()));
  cluster_.scheduler().After(kPollIntervalNs, member.process(), [this, query, has, &member] {
    if (query->responded) return;
    if (has <= query->after) return WatchOver(query, member);
    cluster_.monitor().Report("consul-blocking", query->question.target() + Numbered("index=", query->after) +
                                                     Numbered(" stays blocked on member ", member.id().value) +
                                                     Numbered(", which has ", has));
  });
}

}  // namespace quorate::sim::consul
