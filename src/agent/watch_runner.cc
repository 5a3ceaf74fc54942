#include "agent/watch_runner.h"

#include <algorithm>
#include <cstdint>

#include "agent/watch_input.h"
#include "base/log.h"
#include "base/time_units.h"
#include "net/http/header_fields.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

// The wait is short, because only the timeout reveals a server that has vanished.
constexpr char kWatchWait[] = "wait=60s";
constexpr std::uint64_t kWatchTimeoutNs = 75 * kSecond;
constexpr std::uint64_t kWatchRetryNs = 2 * kSecond, kWatchPauseNs = 50 * kMillisecond;

bool IsSameWatch(const WatchDefinition& a, const WatchDefinition& b) {
  return a.query == b.query && a.command == b.command && a.http == b.http;
}

bool BlocksOnHash(const WatchDefinition& watch) {
  return watch.type == "agent_service";
}

}  // namespace

void WatchRunner::Set(const std::vector<WatchDefinition>& definitions) {
  std::list<Watch> added;
  for (const WatchDefinition& definition : definitions) {
    Watch& watch = added.emplace_back(definition, executor_);
    const auto former = std::ranges::find_if(
        watches_, [&](const Watch& other) { return !other.replaced && IsSameWatch(other.definition, definition); });
    if (former != watches_.end()) watch.last_event = former->last_event;
    Query(watch);
  }
  for (Watch& watch : watches_) {
    servers_.Cancel(watch.query);
    watch.replaced = true;
  }
  watches_.remove_if([](const Watch& watch) { return watch.handler == nullptr; });
  watches_.splice(watches_.end(), added);
}

void WatchRunner::Query(Watch& watch) {
  // A handler from before a reload must not overwrite the output of its successor.
  const auto is_predecessor = [&watch](const Watch& other) {
    return other.handler != nullptr && IsSameWatch(other.definition, watch.definition);
  };
  if (watch.input.empty() && std::ranges::any_of(watches_, is_predecessor)) {
    watch.timer.Set(kWatchPauseNs, [this, &watch] { Query(watch); });
    return;
  }
  const WatchDefinition& definition = watch.definition;
  std::string target = "/v1/" + definition.query + kWatchWait;
  if (!watch.version.empty()) target += (BlocksOnHash(definition) ? "&hash=" : "&index=") + watch.version;
  const std::string& token = definition.token.empty() ? tokens_.for_clients() : definition.token;
  watch.query = servers_.Send({{"GET", target, "", {{"x-consul-token", token}}}, kWatchTimeoutNs},
                              [this, &watch](Result<net::HttpReply> reply) { OnReply(watch, std::move(reply)); });
}

void WatchRunner::OnReply(Watch& watch, Result<net::HttpReply> reply) {
  const WatchDefinition& definition = watch.definition;
  const char* header = BlocksOnHash(definition) ? "x-consul-contenthash" : "x-consul-index";
  const std::string* version = reply.ok() ? net::FindHeader(reply->headers, header) : nullptr;
  watch.version = version == nullptr ? "" : *version;
  const bool no_keys = version != nullptr && reply->status == 404 && definition.type.starts_with("key");
  const Result<std::string> body = no_keys ? std::string("null") : BodyOf(std::move(reply));
  const std::string error = body.status().message();
  if (std::exchange(watch.last_error, error) != error && !body.ok())
    LogWarn(Printable(definition.place + ": the watch's query has failed, and is retried: " + error));
  if (!body.ok()) {
    watch.version.clear();
    watch.timer.Set(kWatchRetryNs, [this, &watch] { Query(watch); });
    return;
  }
  const bool of_events = definition.type == "event";
  std::string input = of_events ? TakeNewEvents(*body, &watch.last_event) : WatchInputOf(definition.type, *body);
  if (!watch.input.empty() && (of_events ? input == "[]" : input == watch.input)) {
    watch.timer.Set(kWatchPauseNs, [this, &watch] { Query(watch); });
    return;
  }
  watch.input = std::move(input);
  RunHandler(watch, BlocksOnHash(definition) ? "0" : watch.version);
}

void WatchRunner::RunHandler(Watch& watch, const std::string& index) {
  const auto done = [this, &watch](const server::consul::CheckResult& result) {
    const std::string subject = Printable(watch.definition.place) + ": the watch's handler ";
    // The output may quote a secret value.
    if (result.status != coord::consul::kPassing) LogWarn(subject + "has failed. The log level debug shows its output");
    LogDebug(subject + "has ended: " + Printable(result.output));
    watch.handler.reset();
    if (!watch.replaced) Query(watch);
  };
  std::string input = watch.input + "\n";
  if (!watch.definition.command.empty()) {
    watch.handler = scripts_.Run({watch.definition.command, input, "CONSUL_INDEX=" + index}, done);
    return;
  }
  coord::consul::CheckDefinition request = watch.definition.http;
  request.body = std::move(input);
  // The last two replace the defaults of a health check.
  for (const coord::consul::Pair& field : coord::consul::Pairs{{"content-type", "application/json"},
                                                               {"x-consul-index", index},
                                                               {"accept", "*/*"},
                                                               {"user-agent", "Consul Watch"}}) {
    if (std::ranges::count(request.header, field.name, &coord::consul::Pair::name) == 0)
      request.header.push_back(field);
  }
  watch.handler = http_.Start(request, done);
}

}  // namespace quorate::cli::consul
