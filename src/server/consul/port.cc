#include "server/consul/port.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/hex.h"
#include "coord/space/types.h"
#include "env/posix/listed_keys.h"
#include "frontend/consul/api.h"
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/request.h"
#include "monitor/metrics/exposition.h"
#include "net/server/listener.h"
#include "node/config/consul_settings.h"
#include "node/config/exposure.h"
#include "node/config/secrets.h"
#include "server/consul/check_runner.h"
#include "server/consul/dns/forwarded_queries.h"
#include "server/consul/dns_port.h"
#include "server/consul/liveness/agent_reaper.h"
#include "server/consul/liveness/member_monitor.h"
#include "server/consul/local_requests.h"
#include "server/consul/login/caching_verifier.h"
#include "server/consul/raft_sampler.h"
#include "server/consul/ui_redirect.h"
#include "store/engine_rocksdb/work_pool.h"

namespace quorate::server::consul {
namespace {

// Returns the address at which other hosts are most likely to reach this node.
std::string AdvertisedAddress(const ServeConfig& config, const std::vector<ClientAddress>& http) {
  if (!config.consul->advertise_address.empty()) return config.consul->advertise_address;
  for (const ClientAddress& address : http) {
    const std::string& host = address.host_port.host;
    if (address.host_port.port != 0 && host != "127.0.0.1" && host != "localhost" && host != "::1" &&
        !frontend::consul::IsWildcardAddress(host))
      return host;
  }
  return config.advertise_peer.host.empty() ? "127.0.0.1" : config.advertise_peer.host;
}

// The ports of all spaces share one thread per RenderQueue. Each thread starts when it is first needed.
void RunLongRead(frontend::consul::RenderQueue queue, std::function<void()> task) {
  if (queue == frontend::consul::RenderQueue::kPatterns) {
    static store::WorkPool pattern_pool(1, /*niceness=*/10);
    return pattern_pool.Post(std::move(task));
  }
  static store::WorkPool default_pool(1, /*niceness=*/0);
  default_pool.Post(std::move(task));
}

net::HttpFilter FilterFor(const Port::Context& context) {
  if (context.config.consul->filter && context.space == coord::kDefaultSpace) return context.config.consul->filter;
  return UiRedirectFilter(context.config, context.space, context.space_ports);
}

// The member table lists a new voter at once, but consensus counts it only after it has caught up. Until that change is
// committed and its joint configuration has ended, a majority of the former voters is still needed.
bool CountsAsVoter(const replica::Group& group, ReplicaId member) {
  const auto votes_in = [member](const consensus::Membership& membership) {
    return coord::ReplicaOnNode(member, membership.voters) &&
           (membership.outgoing.empty() || coord::ReplicaOnNode(member, membership.outgoing));
  };
  const std::optional<consensus::SnapshotMeta> applied = group.MetaNow();
  return votes_in(group.membership()) && (!applied || votes_in(applied->members));
}

// Divides the port's file descriptors among health checks, DNS and HTTP.
struct DescriptorShares {
  DescriptorShares(const Port::Context& context, bool has_dns)
      : checks(context.config.consul->probe_networks().empty() ? 0 : context.descriptors / 8 + 1),
        dns(has_dns ? context.descriptors / 32 + 1 : 0),
        http(context.descriptors - std::min(context.descriptors, checks + dns)) {}
  std::size_t checks, dns, http;
};

class PortImpl final : public Port {
 public:
  PortImpl(const Context& context, frontend::consul::Options options, const DescriptorShares& shares)
      : context_(context),
        api_(std::move(options),
             {context.backend, context.host.machine().consul(), context.executor, context.clock, context.random,
              [this] { return Members(); }, [this] { return Metrics(); }, RunLongRead, context.requests, &verifier_}),
        listener_(context.reactor,
                  {.max_connections = shares.http,
                   .max_unfinished_message_bytes = frontend::consul::kJsonBytesMax,
                   .http1_body_bytes = frontend::consul::kBodyBytesMax,
                   .offloads_streams = true,
                   .http_filter = FilterFor(context),
                   .browsers = BrowserPolicyOf(context.config)},
                  nullptr, &api_),
        checks_(context, api_.options(), context.config.consul->probe_networks(), shares.checks),
        monitor_(api_.options(), api_.group(), {[this] { return caught_up(); }, [this] { return Peers(); }}),
        reaper_(api_.options().reconnect_timeout_ns, api_.group(), [this] { return caught_up(); }) {
    api_.answer_dns = [this](const frontend::consul::Call& call) { return forwarded_queries_.Answer(call.request); };
    api_.deliver_heartbeat = std::bind_front(&AgentMonitor::Deliver, &agent_monitor_);
    api_.transfer_leadership = context_.transfer_leadership;
  }
  ~PortImpl() override { listener_.Close(); }

  Status Listen(const std::vector<ClientAddress>& addresses) {
    if (addresses.empty()) return {};
    ASSIGN_OR_RETURN(const std::shared_ptr<env::TlsContext> tls, OpenTls("", context_.config.etcd_tls));
    for (const ClientAddress& address : addresses) {
      const Status status =
          listener_.Bind(address.host_port.host, address.host_port.port, address.tls ? tls : nullptr).status();
      if (!status.ok()) return {status.code(), "--listen-consul: " + status.message()};
    }
    listener_.Accept();
    return {};
  }

  Status ListenForDns(const std::vector<HostPort>& addresses, std::size_t connections) {
    for (const HostPort& address : addresses) {
      const Status status = GetDnsPort().Listen(address, connections / addresses.size() + 1);
      if (!status.ok()) return {status.code(), "--listen-dns: " + status.message()};
      api_.dns_addresses.push_back(address.ToString());
    }
    return {};
  }

  void Serve(std::unique_ptr<net::Stream> stream) override { listener_.Serve(std::move(stream)); }
  void ServeDns(std::unique_ptr<net::Stream> stream) override {
    GetDnsPort().Serve(std::move(stream), context_.descriptors);
  }
  std::string AnswerDatagram(std::string_view query, const net::IpAddress& from) override {
    return GetDnsPort().AnswerDatagram(query, from);
  }

  void ServeLocal(net::HttpRequest request, const std::string& peer, const frontend::consul::ConsoleCaller& caller,
                  std::function<void(net::HttpResponse)> done) override {
    local_requests_.Start(std::move(request), peer, caller, std::move(done));
  }

  void Drain() override {
    listener_.Drain();
    monitor_.AnnounceStop(context_.config.election_ns);
  }
  void DrainClients(const std::set<std::string>& clients) override { listener_.DrainClients(clients); }
  bool drained() const override { return listener_.open_connections() == 0 && monitor_.stop_announced(); }
  AgentMonitor& agent_monitor() override { return agent_monitor_; }
  const health::BlockedChecks& blocked_checks() const override { return checks_.blocked(); }
  health::ConsulHosts DescribeHosts() const override {
    health::ConsulHosts hosts = checks_.hosts();
    hosts.id_conflicts = api_.id_conflicts.Describe(context_.clock.MonotonicNs());
    return hosts;
  }

  std::string Metrics() const override {
    const coord::consul::Store& store = context_.host.machine().consul().store();
    Exposition out;
    out.Counter("quorate_consul_requests_total", "Requests to Consul's HTTP API.", api_.counts().requests);
    out.Counter("quorate_consul_denied_total", "Consul requests that ACLs denied.", api_.counts().denied);
    out.Counter("quorate_consul_failed_total", "Consul requests that failed with status 500.", api_.counts().failed);
    out.Gauge("quorate_consul_connections", "Open connections to Consul's HTTP API.",
              listener_.metrics().connections_open);
    out.Gauge("quorate_consul_blocked_queries", "Blocking queries that are waiting for a change.",
              api_.blocked_count());
    out.Gauge("quorate_consul_keys", "Keys in the Consul KV store.", store.count<coord::consul::Entry>());
    out.Gauge("quorate_consul_sessions", "Consul sessions.", store.count<coord::consul::Session>());
    out.Gauge("quorate_consul_nodes", "Nodes in the catalog.", store.count<coord::consul::Node>());
    out.Gauge("quorate_consul_service_instances", "Service instances in the catalog.",
              store.count<coord::consul::Service>());
    out.Gauge("quorate_consul_checks", "Checks in the catalog.", store.count<coord::consul::Check>());
    out.Gauge("quorate_consul_state_bytes", "Bytes of Consul data that count towards the quota.", store.bytes());
    return out.Take() + checks_.Metrics() + monitor_.Metrics() + reaper_.Metrics() + (dns_ ? dns_->Metrics() : "");
  }

 private:
  DnsPort& GetDnsPort() {
    if (!dns_)
      dns_.emplace(context_, api_.options(), api_.acl_resolver(), api_.pacer(/*small=*/false),
                   context_.config.consul->dns);
    return *dns_;
  }

  bool caught_up() const { return context_.host.catch_up_state().caught_up(); }
  std::vector<coord::MemberInfo> GroupMembers() const {
    return context_.members ? context_.members() : context_.host.backend().members();
  }

  std::vector<MemberMonitor::Peer> Peers() const {
    const std::vector<coord::MemberInfo> replicas = GroupMembers();
    std::vector<MemberMonitor::Peer> peers;
    for (const coord::MemberInfo& member : context_.cluster_members ? context_.cluster_members() : replicas) {
      const auto replica = std::ranges::find(replicas, member.id, &coord::MemberInfo::id);
      const bool has_replica = replica != replicas.end();
      const bool heard = context_.host.peers().IsHeardWithin(member.id, MemberMonitor::kTickNs);
      peers.push_back({member.id, member.name, has_replica, has_replica && !replica->learner, heard});
    }
    return peers;
  }

  std::vector<frontend::consul::Member> Members() const {
    std::set<ReplicaId> alive = context_.host.peers().Linked();
    std::erase_if(alive, [this](ReplicaId member) {
      return context_.host.peers().SilenceNs(member) >= MemberMonitor::kSilentAfterNs;
    });
    alive.insert(context_.backend.cluster().self);
    std::vector<frontend::consul::Member> members;
    for (const coord::MemberInfo& member : GroupMembers()) {
      const Result<HostPort> peer = ParseAddress(member.peer_urls.empty() ? "" : member.peer_urls[0]);
      const HostPort address = peer.ok() ? *peer : HostPort{member.name};
      const bool voter = CountsAsVoter(context_.host.group(), member.id);
      const bool staging = !voter && !member.learner;
      members.push_back(
          {member.id, member.name, address.host, address.port, voter, alive.contains(member.id), staging});
    }
    return members;
  }

  const Context context_;
  CachingVerifier verifier_{context_.executor, context_.clock, context_.config.consul->check_networks};
  frontend::consul::Api api_;
  ForwardedQueries forwarded_queries_{context_.host.machine().consul(), api_.acl_resolver(), api_.options().datacenter,
                                      context_.host.backend(), context_.random};
  LocalRequests local_requests_{api_, context_.executor};
  net::Listener listener_;
  CheckRunner checks_;
  MemberMonitor monitor_;
  AgentMonitor agent_monitor_{frontend::consul::ApiContext(api_.group()), context_.send_heartbeats};
  AgentReaper reaper_;
  RaftSampler raft_sampler_{context_, api_.telemetry()};
  std::optional<DnsPort> dns_;
};

Result<std::unique_ptr<Port>> OpenAt(const Port::Context& context, const std::vector<ClientAddress>& http,
                                     const std::vector<HostPort>& dns, bool removes_members) {
  frontend::consul::Options options = context.config.consul->api;
  options.node = context.config.name;
  options.address = AdvertisedAddress(context.config, http);
  options.can_remove_members = removes_members;
  options.max_staleness_ns = context.config.max_staleness.consul_ns;
  options.acl.required = context.config.require_auth;
  options.acl.space = context.space;
  if (context.config.listed_keys) {
    options.acl.is_listed = [keys = context.config.listed_keys->clients](std::string_view id) {
      const std::optional<std::string> prefix = ParseHexBytes(id);
      return prefix && !prefix->empty() && keys->HasFingerprintPrefix(*prefix);
    };
  }
  const DescriptorShares shares(context, !dns.empty());
  auto port = std::make_unique<PortImpl>(context, std::move(options), shares);
  RETURN_IF_ERROR(port->Listen(http));
  RETURN_IF_ERROR(port->ListenForDns(dns, shares.dns));
  return std::unique_ptr<Port>(std::move(port));
}

}  // namespace

bool Port::IsEnabled(const ServeConfig& config) {
  return config.consul != nullptr && config.consul->enabled();
}

Result<std::unique_ptr<Port>> Port::Open(const Context& context) {
  if (context.config.consul->before_listen) context.config.consul->before_listen();
  return OpenAt(context, context.config.consul->listen, context.config.consul->listen_dns, true);
}

Result<std::unique_ptr<Port>> Port::Open(const Context& context, const std::vector<ClientAddress>& http,
                                         const std::vector<HostPort>& dns) {
  return OpenAt(context, http, dns, false);
}

}  // namespace quorate::server::consul
