#include "sim/workloads/consul/frontends.h"

#include <list>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "frontend/consul/api.h"
#include "sim/core/history.h"

namespace quorate::sim::consul {
namespace {

struct Exchange final : net::HttpExchange {
  void Respond(net::HttpResponse response) override {
    CHECK(on_response != nullptr) << "a request is answered twice";
    std::exchange(on_response, nullptr)(response);
  }
  void Begin(const net::HttpResponse&) override { CHECK(false) << "no client requests a streamed response"; }
  void Write(std::string) override {}
  void End() override {}
  std::size_t queued_bytes() const override { return 0; }
  bool HasRoom(net::AnswerSize) const override { return true; }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override { start(); }
  void Reserve(std::size_t) override {}
  std::string peer() const override { return "192.0.2.1:4711"; }

  Frontends::ResponseCallback on_response;
  std::unique_ptr<net::HttpHandler> handler;
};

}  // namespace

struct Frontends::Frontend {
  Frontend(frontend::consul::Options options, frontend::consul::ApiContext context)
      : api(std::move(options), std::move(context)) {}

  frontend::consul::Api api;
  std::list<Exchange> exchanges;
};

void Frontends::Send(const net::HttpRequest& request, const ResponseCallback& on_response,
                     const std::function<void(Member&)>& on_blocked) {
  const std::vector<Member*> members = cluster_.WithStanding(Standing::kMember);
  Member* member = members.empty() ? nullptr : random_.Pick(members);
  if (member == nullptr || !member->running()) return;
  cluster_.scheduler().After(random_.Below(kMillisecond), member->process(), [=, this] {
    Frontend& instance = FrontendOf(*member);
    const auto exchange = instance.exchanges.emplace(instance.exchanges.end());
    exchange->on_response = [=, &instance](const net::HttpResponse& response) {
      if (on_response) on_response(response);
      member->executor().Post([exchange, &instance] {
        exchange->handler->OnDone();
        instance.exchanges.erase(exchange);
      });
    };
    net::HttpRequest api_request{request.method, "/v1/" + request.target, request.body};
    const std::size_t blocked_before = instance.api.blocked_count();
    exchange->handler = instance.api.OpenHttp(api_request, *exchange);
    CHECK(exchange->handler != nullptr) << "no route for " << request.target;
    if (on_blocked && instance.api.blocked_count() > blocked_before) on_blocked(*member);
  });
}

Frontends::Frontend& Frontends::FrontendOf(Member& member) {
  if (const std::shared_ptr<Frontend> existing = frontends_[member.id()].lock()) return *existing;
  frontend::consul::Options options;
  options.node = Numbered("member", member.id().value);
  options.session_ttl_min_ns = kSecond;
  const auto instance = std::make_shared<Frontend>(
      std::move(options), frontend::consul::ApiContext{member.backend(), member.machine().consul(), member.executor(),
                                                       member.clock(), random_});
  frontends_[member.id()] = instance;
  member.Keep(instance);
  return *instance;
}

Accounts Frontends::AccountsOf(ReplicaId member) const {
  const std::shared_ptr<Frontend> instance = frontends_.contains(member) ? frontends_.at(member).lock() : nullptr;
  if (instance == nullptr) return {};
  return {{"blocked queries", instance->api.blocked_count()},
          {"requests of Consul's clients", instance->exchanges.size()}};
}

}  // namespace quorate::sim::consul
