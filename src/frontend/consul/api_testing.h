// TestApi runs the API over a real state machine, without sockets or threads. Tests only. Not thread-safe.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "frontend/consul/api.h"
#include "host/member_testing.h"
#include "requests/request.h"

namespace quorate::frontend::consul {

struct TestExchange final : net::HttpExchange {
  void Respond(net::HttpResponse response) override {
    EXPECT_FALSE(result) << "answered twice";
    result = std::move(response);
    if (description) description->Respond(StatusCode::kOk);
  }
  void Begin(const net::HttpResponse& head) override { streamed = head; }
  void Write(std::string piece) override { streamed.body += piece; }
  void End() override { Respond(std::move(streamed)); }
  std::size_t queued_bytes() const override { return has_capacity ? 0 : streamed.body.size(); }
  bool HasRoom(net::AnswerSize size) const override {
    return has_capacity || (small_responses_always_fit && size == net::AnswerSize::kSmall);
  }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override { on_capacity = std::move(start); }
  void Reserve(std::size_t bytes) override { reserved += bytes; }
  std::string peer() const override { return "192.0.2.1:4711"; }
  requests::Request* request() override { return description ? &*description : nullptr; }
  bool WhenDraining(std::function<void()>&& end) override {
    on_drain = std::move(end);
    return !draining;
  }

  bool has_capacity = true, small_responses_always_fit = false, draining = false;
  std::size_t reserved = 0;
  std::function<void()> on_capacity, on_drain;
  net::HttpResponse streamed;
  std::optional<net::HttpResponse> result;
  std::optional<requests::Request> description;
  std::unique_ptr<net::HttpHandler> handler;
};

class TestApi {
 public:
  static constexpr char kMaster[] = "master";

  using Configure = std::function<void(Options&, ApiContext&)>;

  // Unless `configure` changes that, ACLs are enabled, and deny by default.
  explicit TestApi(const Configure& configure, std::uint32_t level = coord::kFeatureLevelMax)
      : member(level), api(MakeApi(configure)) {
    member.executor.RunDue();
  }
  explicit TestApi(std::uint32_t level = coord::kFeatureLevelMax) : TestApi(nullptr, level) {}

  const Store& store() const { return member.machine->consul().store(); }
  // Applies `operations` as a log entry.
  Outcome Apply(const Operations& operations) {
    const auto outcome = member.group.ApplyCommand(coord::EncodeCommand({{}, EncodeOperations(operations)}));
    return DecodeOutcome(std::get<coord::ConsulChanged>(static_cast<coord::CommandOutcome&>(*outcome).body));
  }
  // Starts a request. `line` is the method, a space, and the target after "/v1/".
  void Open(TestExchange* exchange, const std::string& line, std::string body = {},
            const std::string& token = kMaster) {
    const std::size_t space = line.find(' ');
    net::HttpRequest request{
        line.substr(0, space), "/v1/" + line.substr(space + 1), std::move(body), {{"x-consul-token", token}}};
    exchange->handler = api.OpenHttp(request, *exchange);
  }
  // Runs the event loop and the background tasks until both are idle.
  void RunUntilIdle() {
    for (member.executor.RunDue(); !background.empty(); member.executor.RunDue()) RunBackgroundTask();
  }
  void RunBackgroundTask() {
    const std::function<void()> task = std::move(background.front());
    background.pop_front();
    task();
  }
  // Returns status 0 if the request got no answer.
  net::HttpResponse RoundTrip(const std::string& line, std::string body = {}, const std::string& token = kMaster) {
    TestExchange exchange;
    if (client != nullptr) exchange.description.emplace().Begin(*client);
    Open(&exchange, line, std::move(body), token);
    RunUntilIdle();
    return std::move(exchange.result).value_or(net::HttpResponse{0});
  }

  struct SteppingClock final : env::Clock {
    std::uint64_t MonotonicNs() const override { return now_ns += step_ns; }
    std::int64_t WallNs() const override { return wall_ns; }
    std::int64_t wall_ns = 0;
    mutable std::uint64_t now_ns = 0;
    std::uint64_t step_ns = 0;  // Added each time the clock is read.
  };
  struct CountingRandom final : env::Random {
    std::uint64_t Next() override { return ++draws * 0x9e3779b97f4a7c15; }
    std::uint64_t draws = 0;
  };

  requests::Client* client = nullptr;  // If set, RoundTrip makes its requests.
  host::TestMember member;
  host::GroupBackend backend{WithoutQuota(),        member.group,    *member.machine, member.initializer,
                             member.catch_up_state, member.executor, member.clock,    member.hooks.problems,
                             member.guards,         member.downloads};
  SteppingClock clock;
  CountingRandom random;
  std::deque<std::function<void()>> background;
  Api api;

 private:
  Api MakeApi(const Configure& configure) {
    Options options;
    options.node = "n1";
    options.txn_operations_max = 65'536;
    options.acl.enabled = true;
    options.acl.default_allow = false;
    options.acl.master_token = kMaster;
    ApiContext context{backend, member.machine->consul(), member.executor, clock, random};
    context.run_in_background = [this](RenderQueue, std::function<void()> task) {
      background.push_back(std::move(task));
    };
    if (configure) configure(options, context);
    return {std::move(options), std::move(context)};
  }
  static host::HostOptions WithoutQuota() {
    host::HostOptions options = host::ThreeMemberOptions();
    options.quota_bytes = std::int64_t{1} << 40;
    return options;
  }
};

// Returns `count` copies of `pattern`, in which # stands for the number of the copy.
inline Strings Numbered(std::size_t count, std::string_view pattern) {
  Strings strings(count);
  for (std::size_t number = 0; number < count; ++number) {
    for (const char ch : pattern) ch == '#' ? strings[number] += std::to_string(number) : strings[number] += ch;
  }
  return strings;
}

inline std::string Repeated(std::size_t count, std::string_view pattern, std::string_view separator = ",") {
  std::string joined;
  for (const std::string& text : Numbered(count, pattern)) joined.append(joined.empty() ? "" : separator).append(text);
  return joined;
}

// Returns metadata with `count` pairs, sorted by name.
inline Pairs NumberedPairs(std::size_t count) {
  Pairs pairs;
  for (std::string& name : Numbered(count, "m#")) pairs.push_back({std::move(name), "v"});
  std::ranges::sort(pairs, {}, &Pair::name);
  return pairs;
}

}  // namespace quorate::frontend::consul
