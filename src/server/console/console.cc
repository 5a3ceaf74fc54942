#include "server/console/console.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/json_string.h"
#include "coord/errors.h"
#include "frontend/consul/input.h"
#include "frontend/etcd/common/call_auth.h"
#include "frontend/etcd/http/gateway_call.h"
#include "frontend/etcd/services.h"
#include "monitor/status/status_json.h"
#include "net/http/host_header.h"
#include "net/ip_address.h"
#include "net/server/request_accounting.h"
#include "node/config/consul_settings.h"
#include "node/config/zookeeper/settings.h"
#include "server/console/consul_route.h"
#include "server/console/files.h"
#include "server/console/znode_routes.h"
#include "server/routing/connection_relay.h"
#include "spaces/forwarding/wire_codec.h"

namespace quorate::server::console {
namespace {

using Protocol = coord::SpacePort::Wire;

constexpr char kStatusRoute[] = "status", kTrafficRoute[] = "traffic", kConsulRoute[] = "consul";

// Returns true if a caller from another machine who reaches the console can be expected to reach `host` too.
bool IsAsExposedAsConsole(const ServeConfig& config, const std::string& host) {
  const auto is_covered = [&host](const HostPort& console) {
    return console.port == 0 || console.host == host || net::IsLoopback(console.host);
  };
  return IsWildcard(host) || (!net::IsLoopback(host) && is_covered(config.listen_admin) &&
                              std::ranges::all_of(config.listen_etcd, is_covered, &ClientAddress::host_port));
}

// Returns the addresses on which this node serves `protocol` for the space `default` without naming the space.
std::vector<ClientAddress> NodeAddresses(const ServeConfig& config, Protocol protocol) {
  if (protocol == Protocol::kConsul) return config.consul ? config.consul->listen : std::vector<ClientAddress>();
  std::vector<ClientAddress> all;
  if (config.zookeeper == nullptr) return all;
  for (const HostPort& address : config.zookeeper->listen) all.push_back({address});
  if (const auto& address = config.zookeeper->auth.listen_secure) all.push_back({*address, true});
  return all;
}

// Accounts for one request. It can outlive the request's connection, which may be on another thread.
struct Accounting {
  Accounting(requests::RequestGate& gate, const ConsoleRequest& console) : client(&gate, console.peer) {
    client.certificate_name = console.http.certificate_name;
    request.Begin(client);
    request.protocol = requests::Protocol::kConsole;
    net::DescribeHttpRequest(console.http, &request);
  }

  void DescribeRoute(std::string_view route, frontend::consul::Input& in) {
    static constexpr auto kRoutes =
        std::to_array<std::pair<std::string_view, unsigned>>({{kStatusRoute, requests::kUnlimited},
                                                              {kTrafficRoute, requests::kUnlimited},
                                                              {kConsulRoute, 0},
                                                              {"znodes/list", 0},
                                                              {"znodes/get", 0},
                                                              {"znodes/sessions", 0},
                                                              {"znodes/create", requests::kWrite},
                                                              {"znodes/set", requests::kWrite},
                                                              {"znodes/delete", requests::kWrite}});
    for (const auto& [name, traits] : kRoutes) {
      if (name == route) request.Describe(requests::Protocol::kConsole, name, traits, nullptr);
    }
    const std::string path = in[route == kConsulRoute ? "target" : "path"].Text();
    if (route != kConsulRoute || path.starts_with("/v1/kv/")) request.SetKey(path.substr(0, path.find('?')));
  }

  std::string space;
  requests::Client client;
  requests::Request request;
};

}  // namespace

struct Console::Call {
  DataRequest request;
  std::optional<std::string> token;  // From etcd's Authenticate.
  std::string certificate_name;
  std::string space;
  std::optional<std::string> traffic_of;  // For the status route, whose space is always `default`.
  std::string consul_token;
  JsonCallback done;
  GroupId group = coord::kSystemGroup;
  frontend::etcd::SpaceProtection protection;
  std::shared_ptr<coord::Backend> backend;
  coord::RequestContext context;
  std::shared_ptr<Accounting> accounting;
};

Console::Console(Dependencies deps) : deps_(std::move(deps)) {
  deps_.spaces.registry().console = std::bind_front(&Console::Handle, this);
  deps_.spaces.relay().SetCallHandler([this](GroupId group, const std::string& encoded, JsonCallback done) {
    DataRequest request;
    const Bytes message{std::string(encoded)};
    spaces::forwarding::WireCodec wire(message);
    if (!wire.Get(&request.route, &request.body, &request.peer, &request.root, &request.user))
      return done(Status::InvalidArgument("a forwarded console request is malformed"));
    ServeData(group, request, std::move(done));
  });
}

Console::~Console() {
  deps_.spaces.registry().console = nullptr;
  deps_.spaces.relay().SetCallHandler(nullptr);
}

void Console::Handle(ConsoleRequest request, std::function<void(net::HttpResponse)> done) {
  const auto accounting = std::make_shared<Accounting>(deps_.gate, request);
  done = [accounting, done = std::move(done)](net::HttpResponse response) {
    accounting->request.AddOutput(response.body.size());
    accounting->request.Respond(net::OutcomeOfHttpStatus(response.status));
    accounting->request.End();
    done(std::move(response));
  };
  net::HttpRequest& http = request.http;
  const std::string path = http.target.substr(0, http.target.find('?'));
  const char* method = path.starts_with(kApiPath) ? "POST" : "GET";
  if (http.method != method) return done({.status = 405, .body = std::string("use ") + method + "\n"});
  if (path == "/console") return done({.status = 301, .headers = {{"Location", "/console/"}}});
  if (path == "/console/") return done(FileResponse("index.html"));
  if (!path.starts_with(kApiPath))
    return done(FileResponse(path.starts_with(kFilesPath) ? path.substr(kFilesPath.size()) : ""));

  const auto call = std::make_shared<Call>();
  call->accounting = accounting;
  call->done = [done = std::move(done)](Result<std::string> json) {
    if (!json.ok()) return done(frontend::etcd::ErrorResponse(json.status()));
    done({.content_type = "application/json", .body = *std::move(json)});
  };
  call->request = {path.substr(kApiPath.size()), std::move(http.body), std::move(request.peer)};
  const std::optional<std::string>& bound = request.bound_space;
  if (call->request.route == "port") return call->done("{\"space\":" + (bound ? JsonString(*bound) : "null") + "}");

  frontend::consul::Input in(call->request.body);
  const std::string space = in["space"].Text();
  call->consul_token = in["token"].Text();
  if (const Status parsed = in.status(""); !parsed.ok()) return call->done(parsed);
  accounting->DescribeRoute(call->request.route, in);
  call->space = space.empty() ? bound.value_or(std::string(coord::kDefaultSpace)) : space;
  if (bound && (call->space != *bound || call->request.route == kStatusRoute))
    return call->done(Status(StatusCode::kPermissionDenied, "this port shows only the space " + *bound));
  if (call->request.route == kStatusRoute) {
    if (!space.empty()) call->traffic_of = space;
    call->space = coord::kDefaultSpace;
  }
  if (const std::string* token = net::FindHeader(http.headers, "authorization")) call->token = *token;
  call->certificate_name = http.certificate_name;
  ResolveSpace(call);
}

void Console::ResolveSpace(const SharedCall& call) {
  if (call->space == coord::kDefaultSpace) {
    call->backend = {std::shared_ptr<void>(), &deps_.wiring.backend};
    call->protection = deps_.wiring.options.auth.CurrentProtection();
    return Identify(call);
  }
  deps_.spaces.registry().Resolve(call->space, lifetime_.Guard([this, call](const SpaceRegistry::ResolveResult& space) {
    if (!space.ok()) return call->done(space.status());
    call->group = (*space)->group;
    call->protection = *(*space)->protection;
    call->backend = deps_.spaces.registry().MainThreadBackend(call->group);
    Identify(call);
  }));
}

// Finds out whether the caller is root. As on the etcd port, a token takes precedence over a certificate.
void Console::Identify(const SharedCall& call) {
  call->accounting->space = call->space;
  call->accounting->request.space = call->accounting->space;
  frontend::etcd::Wiring wiring{*call->backend, deps_.wiring.executor, deps_.wiring.random, deps_.wiring.options};
  if (call->group != coord::kSystemGroup) wiring.options.space = call->group;
  const frontend::etcd::AccessRules rules(wiring.options.auth, call->protection, call->space,
                                          frontend::etcd::Rule::kAdmin);
  std::optional<frontend::etcd::LoginOfDefault> fallback;
  if (call->token) {
    const std::unique_ptr<frontend::etcd::TokenProvider> tokens = frontend::etcd::MakeTokens(wiring);
    call->context.who = tokens->Show(*call->token);
    if (rules.AdmitsRootOfDefault())
      fallback = frontend::etcd::FindLoginOfDefault(&deps_.wiring.backend, *tokens, *call->token);
  } else if (!call->certificate_name.empty()) {
    call->context.who = rules.CredentialOf(call->certificate_name, /*is_from_gateway=*/false);
  } else {
    return Authorize(call);
  }

  const auto go_on = [this, call](const coord::AuthResult& result, bool /*is_root_of_default*/) {
    call->accounting->request.caller = result.user;
    call->request.user = result.user;
    call->request.root = result.status.ok();
    Authorize(call);
  };
  const auto privilege =
      rules.IsAdministrator(call->context.who) ? coord::Privilege::kAdmin : coord::Privilege::kStrictAdmin;
  frontend::etcd::AdmitOrAskDefault(*call->backend, call->context, privilege, std::move(fallback),
                                    lifetime_.Guard(go_on));
}

void Console::Authorize(const SharedCall& call) {
  using frontend::etcd::Rule;
  // A Consul token alone would not pass the Consul port of a space with its own CA.
  const bool needs_certificate =
      call->protection.admission == coord::SpaceAdmission::kOwnCa && !deps_.config.require_auth;
  if (call->request.root || (HasConsulToken(*call) && !needs_certificate)) return Admit(call);

  const frontend::etcd::AccessRules rules(deps_.wiring.options.auth, call->protection, call->space,
                                          call->request.route == kStatusRoute ? Rule::kMaintenance : Rule::kUser);
  const coord::Privilege privilege = rules.PrivilegeOf(call->context.who, call->certificate_name);
  call->backend->Admit(call->context, privilege, lifetime_.Guard([this, call, rules](const coord::AuthResult& result) {
    if (result.status.ok()) return Admit(call);
    call->done(rules.Explain(result));
  }));
}

void Console::Admit(const SharedCall& call) {
  requests::Request& request = call->accounting->request;
  if (request.Admit()) return Dispatch(call);
  request.on_admission = lifetime_.Guard([this, call](bool admitted) {
    if (admitted) return Dispatch(call);
    call->done(coord::errors::TooManyRequests());
  });
}

// Consul's API verifies the token later. The secret of the anonymous token is public, so it does not count.
bool Console::HasConsulToken(const Call& call) const {
  return call.request.route == kConsulRoute && deps_.config.consul && deps_.config.consul->api.acl.enabled &&
         !call.consul_token.empty() && call.consul_token != "anonymous";
}

void Console::Dispatch(const SharedCall& call) {
  const DataRequest& request = call->request;
  if (request.route == kStatusRoute) return deps_.status(call->traffic_of, call->done);
  if (request.route == kTrafficRoute) return call->done(TrafficJson(deps_.spaces.registry().traffic(), call->group));
  const Status reachable =
      CheckPortIsReachable(*call, request.route == kConsulRoute ? Protocol::kConsul : Protocol::kZooKeeper);
  if (!reachable.ok()) return call->done(reachable);
  if (call->group == coord::kSystemGroup) return ServeData(call->group, request, call->done);
  deps_.spaces.relay().Call(
      call->group, spaces::forwarding::Encode(request.route, request.body, request.peer, request.root, request.user),
      call->done);
}

Status Console::CheckPortIsReachable(const Call& call, Protocol protocol) const {
  const ServeConfig& config = deps_.config;
  const bool consul = protocol == Protocol::kConsul;
  std::vector<ClientAddress> ports;
  if (call.group == coord::kSystemGroup) ports = NodeAddresses(config, protocol);
  for (const SpaceAddress& port : deps_.spaces.open_addresses()) {
    if (port.space == call.space && port.protocol == protocol) ports.push_back(port.address);
  }
  // A space's Consul service registers nodes in the catalog when it starts, so even root cannot start it by looking.
  if (call.request.root && (!consul || !ports.empty())) return Status::Ok();
  const std::string name = consul ? "Consul" : "ZooKeeper";
  if (ports.empty())
    return {StatusCode::kUnimplemented, "this member has no " + name + " port for the space " + call.space};
  const bool caller_is_local = net::IsLoopback(net::HostWithoutPort(call.request.peer));
  const auto is_reachable = [&](const ClientAddress& port) {
    const bool needs_certificate =
        consul ? port.tls && RequiresCertificate(config.etcd_tls)
               : config.require_auth || (port.tls && RequiresCertificate(config.zookeeper->auth.tls->options()));
    return !needs_certificate && port.host_port.port != 0 &&
           (caller_is_local || IsAsExposedAsConsole(config, port.host_port.host));
  };
  if (std::ranges::any_of(ports, is_reachable)) return Status::Ok();
  return {StatusCode::kPermissionDenied,
          "the " + name + " port needs a certificate or is on another network: log in as root of the space"};
}

void Console::ServeData(GroupId group, const DataRequest& request, JsonCallback done) {
  const Status moved = Status::Unavailable("the space's replica has moved: try again");
  const bool is_default = group == coord::kSystemGroup;
  SpaceServices& services = deps_.spaces.services();
  if (request.route == kConsulRoute) {
    consul::Port* port = is_default ? deps_.consul() : services.GetOrStartConsul(group);
    return port == nullptr ? done(moved) : ServeConsulRoute(*port, request, std::move(done));
  }
  ZnodeSource source{.random = deps_.wiring.random};
  source.backend = is_default ? std::shared_ptr<coord::Backend>(std::shared_ptr<void>(), &deps_.wiring.backend)
                              : services.LocalBackend(group);
  if (source.backend == nullptr) return done(moved);
  source.feed = [this, group, alive = lifetime_.token()]() -> const coord::ZnodeFeed* {
    if (alive.expired()) return nullptr;
    return group == coord::kSystemGroup ? &deps_.znodes : deps_.spaces.services().LocalZnodes(group);
  };
  if (const auto& settings = (is_default ? deps_.config : services.config()).zookeeper)
    source.options = settings->service;
  ServeZnodeRoute(std::move(source), request, std::move(done));
}

}  // namespace quorate::server::console
