#include "sim/workloads/consul/ports.h"

#include <list>
#include <string>
#include <utility>
#include <vector>

#include "frontend/consul/api.h"
#include "sim/core/history.h"

namespace quorate::sim::consul {
namespace {

struct Exchange final : net::HttpExchange {
  void Respond(net::HttpResponse response) override {
    CHECK(on_response != nullptr) << "a request is answered twice";
    std::exchange(on_response, nullptr)(response);
  }
  void Begin(const net::HttpResponse&) override { CHECK(false) << "no client asks for an answer in pieces"; }
  void Write(std::string) override {}
  void End() override {}
  std::size_t queued_bytes() const override { return 0; }
  bool HasRoom(net::AnswerSize) const override { return true; }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override { start(); }
  void Reserve(std::size_t) override {}
  std::string peer() const override { return "192.0.2.1:4711"; }

  Ports::ResponseCallback on_response;
  std::unique_ptr<net::HttpHandler> handler;
};

}  // namespace

struct Ports::Port {
  Port(frontend::consul::Options options, frontend::consul::ApiContext context)
      : api(std::move(options), std::move(context)) {}

  frontend::consul::Api api;
  std::list<Exchange> open;
};

void Ports::Send(const net::HttpRequest& request, const ResponseCallback& on_response,
                const std::function<void(Member&)>& blocked) {
  const std::vector<Member*> members = cluster_.WithStanding(Standing::kMember);
  Member* member = members.empty() ? nullptr : random_.Pick(members);
  if (member == nullptr || !member->running()) return;
  cluster_.scheduler().After(random_.Below(kMillisecond), member->process(), [=, this] {
    Port& port = PortOf(*member);
    const auto exchange = port.open.emplace(port.open.end());
    exchange->on_response = [=, &port](const net::HttpResponse& response) {
      if (on_response) on_response(response);
      member->executor().Post([exchange, &port] {
        exchange->handler->OnDone();
        port.open.erase(exchange);
      });
    };
    net::HttpRequest arrived{request.method, "/v1/" + request.target, request.body};
    const std::size_t blocked_before = port.api.blocked();
    exchange->handler = port.api.OpenHttp(arrived, *exchange);
    CHECK(exchange->handler != nullptr) << "no route for " << request.target;
    if (blocked && port.api.blocked() > blocked_before) blocked(*member);
  });
}

Ports::Port& Ports::PortOf(Member& member) {
  if (const std::shared_ptr<Port> running = ports_[member.id()].lock()) return *running;
  frontend::consul::Options options;
  options.node = Numbered("member", member.id().value);
  options.session_ttl_min_ns = kSecond;
  const auto port = std::make_shared<Port>(
      std::move(options), frontend::consul::ApiContext{member.backend(), member.machine().consul(), member.executor(),
                                                         member.clock(), random_});
  ports_[member.id()] = port;
  member.Keep(port);
  return *port;
}

Accounts Ports::AccountsOf(ReplicaId member) const {
  const std::shared_ptr<Port> port = ports_.contains(member) ? ports_.at(member).lock() : nullptr;
  if (port == nullptr) return {};
  return {{"blocked queries", port->api.blocked()}, {"requests of Consul's clients", port->open.size()}};
}

}  // namespace quorate::sim::consul
