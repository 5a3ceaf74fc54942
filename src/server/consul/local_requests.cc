#include "server/consul/local_requests.h"

#include <utility>

#include "base/limits/refusals.h"

namespace quorate::server::consul {
namespace {

// A local request has no socket whose buffer limits its response, so the number of requests is limited instead.
constexpr std::size_t kLocalRequestsMax = 16;

}  // namespace

// Collects the response of one request.
class LocalRequests::Exchange final : public net::HttpExchange {
 public:
  Exchange(LocalRequests& owner, std::uint64_t id, std::string peer, Done done)
      : owner_(owner), id_(id), peer_(std::move(peer)), done_(std::move(done)) {}
  ~Exchange() override {
    if (handler != nullptr) handler->OnDone();
    Respond({.status = 503, .body = "the Consul service of this space has stopped; a write may have happened"});
  }

  void Respond(net::HttpResponse response) override {
    if (!done_) return;
    owner_.executor_.Post(owner_.lifetime_.Guard([&owner = owner_, id = id_] { owner.running_.erase(id); }));
    owner_.executor_.Post([done = std::exchange(done_, nullptr), response = std::move(response)]() mutable {
      done(std::move(response));
    });
  }
  void Begin(const net::HttpResponse& head) override { streamed_ = head; }
  void Write(std::string piece) override { streamed_.body += piece; }
  void End() override { Respond(std::move(streamed_)); }
  std::size_t queued_bytes() const override { return 0; }
  bool HasRoom(net::AnswerSize) const override { return true; }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override { start(); }
  void Reserve(std::size_t) override {}
  std::string peer() const override { return peer_; }

  std::unique_ptr<net::HttpHandler> handler;

 private:
  LocalRequests& owner_;
  const std::uint64_t id_;
  const std::string peer_;
  Done done_;
  net::HttpResponse streamed_;
};

LocalRequests::LocalRequests(frontend::consul::Api& api, env::Executor& executor) : api_(api), executor_(executor) {}

LocalRequests::~LocalRequests() {
  running_.clear();  // The exchanges still need lifetime_.
}

void LocalRequests::Start(net::HttpRequest request, const std::string& peer,
                          const frontend::consul::ConsoleCaller& caller, Done done) {
  const std::uint64_t id = ++last_id_;
  Exchange& exchange = *(running_[id] = std::make_unique<Exchange>(*this, id, peer, std::move(done)));
  if (running_.size() > kLocalRequestsMax) {
    CountRefusal(Limit::kPendingRequests, peer);
    exchange.Respond({.status = 429, .body = "too many requests"});
    return;
  }
  exchange.handler = api_.Open(request, exchange, caller);
  if (exchange.handler == nullptr) exchange.Respond({.status = 400, .body = "Consul's API has no such path"});
}

}  // namespace quorate::server::consul
