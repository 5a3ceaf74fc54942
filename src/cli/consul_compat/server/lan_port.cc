#include "cli/consul_compat/server/lan_port.h"

#include <openssl/crypto.h>

#include <future>
#include <utility>
#include <vector>

#include "cli/common/consul/server_pool.h"
#include "cli/common/json.h"
#include "cli/consul_compat/server/agent_security.h"
#include "cli/consul_compat/server/status_codec.h"
#include "frontend/consul/options.h"

namespace quorate::cli::consul {
namespace {

JsonObject SerfMemberOf(const ServerStatus& server, const std::string& datacenter) {
  constexpr int kAlive = 1, kProtocol = 2;
  JsonObject tags, member;
  tags.Add("build", std::string(frontend::consul::kConsulVersion) + ":quorate").Add("dc", datacenter);
  tags.Add("port", std::to_string(server.self.peer.port)).Add("role", "consul").Add("segment", "").Add("vsn", "2");
  member.Add("Name", server.self.name).Add("Addr", server.lan.host).Add("Port", int{server.lan.port});
  return member.Add("Tags", tags).Add("Status", kAlive).Add("ProtocolCur", kProtocol);
}

}  // namespace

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
  const std::optional<std::string> body =
      request.method == "GET" ? AnswerWithoutMember(request.target.substr(0, request.target.find('?'))) : std::nullopt;
  done(body ? net::HttpResponse{.content_type = "application/json", .body = *body}
            : net::HttpResponse{.status = 500, .body = "No cluster leader"});
}

// Health checks of containers call these routes, and the next server may be started only after such a check has passed.
// No token can be verified yet, so with ACLs the answers show what Consul shows to a caller without rights.
std::optional<std::string> LanPort::AnswerWithoutMember(const std::string& path) const {
  const ConsulConfig& config = context_.config;
  const bool is_public = !config.member.api.acl.enabled || config.member.api.acl.default_allow;
  if (path == "/v1/status/leader") return "\"\"";
  if (path == "/v1/status/peers" || (path == "/v1/agent/members" && config.member.api.acl.enabled)) return "[]";
  const JsonObject self = SerfMemberOf(context_.finder.self(), config.datacenter);
  if (path == "/v1/agent/members") {
    std::string list = "[" + self.Line();
    for (const ServerStatus& other : context_.finder.last_round().servers)
      list += "," + SerfMemberOf(other, config.datacenter).Line();
    return list + "]";
  }
  if (path != "/v1/agent/self" || !is_public) return std::nullopt;
  JsonObject settings, stats;
  settings.Add("Datacenter", config.datacenter).Add("NodeName", config.agent.node).Add("Server", true);
  settings.Add("Version", frontend::consul::kConsulVersion);
  stats.Add("consul", JsonObject().Add("leader", "false").Add("leader_addr", "").Add("server", "true"));
  return JsonObject().Add("Config", settings).Add("Member", self).Add("Stats", stats).Line();
}

}  // namespace quorate::cli::consul
