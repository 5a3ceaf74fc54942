#include "agent/server/lan_port.h"

#include <openssl/crypto.h>

#include <future>
#include <utility>

#include "agent/server/agent_security.h"
#include "agent/server/lone_agent.h"
#include "agent/server/status_codec.h"
#include "toolkit/consul/server_pool.h"

namespace quorate::cli::consul {

net::HttpFilter LanPort::filter() const {
  return [this](const net::HttpRequest& request, bool) -> net::HttpFilterResult {
    const std::string* proof = net::FindHeader(request.headers, kAgentProofHeader);
    if (proof == nullptr || proof->size() != context_.proof.size() ||
        CRYPTO_memcmp(proof->data(), context_.proof.data(), proof->size()) != 0) {
      return {net::HttpResponse{.status = 403,
                                .body = "This port serves only agents with the same datacenter and encrypt key.\n"}};
    }
    // An agent adds a token header to all that it forwards, and its clients must not reach this route.
    if (request.target != kServerStatusPath || net::FindHeader(request.headers, "x-consul-token") != nullptr) return {};
    if (const std::string* sender = net::FindHeader(request.headers, kSenderAddressHeader)) {
      if (const Result<env::HostPort> address = env::ParseHostPort(*sender); address.ok())
        context_.finder.AddAddress(*address);
    }
    return {net::HttpResponse{.content_type = "application/json", .body = EncodeServerStatus(context_.finder.self())}};
  };
}

Status LanPort::ListenWithoutMember() {
  return RunAndWait([this] {
    if (listener_) return Status::Ok();
    listener_.emplace(context_.reactor, net::ServerLimits{.http_filter = filter()}, nullptr,
                      static_cast<net::HttpService*>(this));
    return listener_->Listen(context_.config.lan_address, context_.config.lan_port, context_.tls).status();
  });
}

void LanPort::Release() {
  static_cast<void>(RunAndWait([this] {
    if (listener_) listener_->Close();
    listener_.reset();
    return Status::Ok();
  }));
}

Status LanPort::RunAndWait(const std::function<Status()>& task) {
  const auto result = std::make_shared<std::promise<Status>>();
  std::future<Status> future = result->get_future();
  context_.executor.Post([result, &task] { result->set_value(task()); });
  return future.get();
}

void LanPort::Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) {
  const std::string path = request.method == "GET" ? request.target.substr(0, request.target.find('?')) : "";
  const std::optional<std::string> body =
      DescribeWithoutCluster(context_.config, path, context_.finder.last_round().servers);
  done(body ? net::HttpResponse{.content_type = "application/json", .body = *body}
            : net::HttpResponse{.status = 500, .body = "No cluster leader"});
}

}  // namespace quorate::cli::consul
