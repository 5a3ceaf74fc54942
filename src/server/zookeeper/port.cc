#include "server/zookeeper/port.h"

#include <map>
#include <utility>
#include <vector>

#include "base/limits/capacity.h"
#include "base/log.h"
#include "coord/znode/leaderless.h"
#include "frontend/zookeeper/service.h"
#include "net/acceptor.h"
#include "net/tcp_stream.h"
#include "node/config/zookeeper/settings.h"
#include "server/zookeeper/admin_http_ports.h"
#include "server/zookeeper/deferred_binder.h"
#include "server/zookeeper/directory_guard.h"
#include "server/zookeeper/four_letter_words.h"
#include "server/zookeeper/initial_acl.h"
#include "server/zookeeper/monitor_metrics.h"
#include "server/zookeeper/reconfig_handler.h"
#include "server/zookeeper/socket.h"

namespace quorate::server::zookeeper {
namespace {

class PortImpl final : public Port {
 public:
  explicit PortImpl(const Context& context)
      : context_(context),
        settings_(*context.config.zookeeper),
        service_(ServiceOptions(), MakeHooks(),
                 {context.backend, context.host.machine().znodes(), context.executor, context.clock, context.random,
                  context.requests, context.reactor.gate}) {}
  ~PortImpl() override {
    for (const auto& acceptor : acceptors_) acceptor->Close();
  }

  void Serve(std::unique_ptr<net::Stream> stream, const std::string& subject) override {
    const auto client = std::make_shared<Socket>(context_.reactor, std::move(stream), closing_);
    client->Serve(service_);
    if (!subject.empty()) client->SetSubject(subject);
  }
  void Drain() override {
    binder_.Stop();
    for (const auto& acceptor : acceptors_) acceptor->Close();
    for (const auto& [id, connection] : service_.connections()) connection->Drain();
  }
  void DrainClients(const std::set<std::string>& clients) override {
    for (const auto& [id, connection] : service_.connections()) {
      if (clients.contains(connection->peer())) connection->Drain();
    }
  }
  bool drained() const override { return Socket::AllDrained(service_, closing_); }
  std::size_t connections() const override { return service_.connections().size(); }
  std::string Metrics() const override { return PrometheusText(server_info_); }
  void RecordJoinRequest(const env::HostPort& peer) override { reconfig_.RecordJoinRequest(peer); }

  Status Start() {
    if (!context_.space_quota_bytes) LogUnusedSettings();  // The ports of spaces would repeat the messages.
    RETURN_IF_ERROR(http_.Open(binder_));
    for (const env::HostPort& address : settings_.listen) RETURN_IF_ERROR(Listen(address));
    if (const auto& secure = settings_.auth.listen_secure) RETURN_IF_ERROR(Listen(*secure, true));
    for (const env::HostPort& address : settings_.auth.more_secure) RETURN_IF_ERROR(Listen(address, true));
    if (!context_.space_quota_bytes) directory_guard_.Start(settings_.directories, context_.config.data_dir);
    return Status::Ok();
  }

 private:
  void LogUnusedSettings() const {
    const std::string& ignored_keys = settings_.ensemble.ignored_keys;
    if (!ignored_keys.empty()) LogInfo("these settings have no effect in Quorate and are ignored: " + ignored_keys);
    for (const std::string& warning : settings_.warnings) LogWarn(warning);
    if (settings_.service.connections_max <= context_.descriptors) return;
    LogWarn("maxCnxns is " + std::to_string(settings_.service.connections_max) + ", but Quorate uses " +
            std::to_string(context_.descriptors) + ", because of the limit on open files (ulimit -n)");
  }

  frontend::zookeeper::Options ServiceOptions() const {
    frontend::zookeeper::Options options = settings_.service;
    options.server_id = ensemble_.OwnId();
    options.exists_checks_acl = options.exists_checks_acl || context_.config.require_auth;
    options.max_staleness_ns = context_.config.max_staleness.zookeeper_ns;
    options.leaderless_grace_ns = coord::ZnodeLeaderlessTimeoutNs(context_.config.election_ns);
    // A list of children is built in one piece, so the buffers get twice the usual share.
    options.buffered_bytes_max = 2 * BufferBytesMax(context_.config.memory_limit_bytes, options.buffered_bytes_max / 2);
    options.watch_bytes_max = BufferBytesMax(context_.config.memory_limit_bytes, options.watch_bytes_max);
    if (options.connections_max == 0 || options.connections_max > context_.descriptors) {
      options.connections_max = context_.descriptors;
    }
    return options;
  }

  frontend::zookeeper::Hooks MakeHooks() {
    frontend::zookeeper::Hooks hooks;
    hooks.handle_four_letter_word = [this](std::string_view input) {
      return HandleFourLetterWord(server_info_, input);
    };
    if (settings_.ensemble.reconfig_enabled) hooks.reconfigure = std::bind_front(&ReconfigHandler::Run, &reconfig_);
    hooks.begin_sasl = settings_.auth.sasl;
    hooks.is_fresh = [this](std::uint64_t bound_ns) { return context_.host.backend().freshness().AdmitRead(bound_ns); };
    return hooks;
  }

  Status Listen(const env::HostPort& address, bool secure = false) {
    const auto acceptor = std::make_shared<net::Acceptor>(
        context_.reactor.context(), [this, secure](net::Acceptor::Protocol::socket socket) {
          auto stream = std::make_unique<net::TcpStream>(context_.reactor, std::move(socket));
          const auto client = std::make_shared<Socket>(context_.reactor, std::move(stream), closing_);
          if (secure) client->RequireTls(*settings_.auth.tls);
          if (context_.config.require_auth) client->RequireCertificateOfDefault();
          if (!secure && settings_.auth.port_unification) client->OfferTls(settings_.auth.tls);
          client->Serve(service_);
        });
    acceptors_.push_back(acceptor);
    const std::string bind_host = ZooKeeperBindAddress(context_.config, address).host;
    return binder_.Add(bind_host, [acceptor, port = address.port,
                                   bound = &bound_by_tls_[secure]](const Result<env::ListenHost>& host) {
      RETURN_IF_ERROR(host.status());
      RETURN_IF_ERROR(acceptor->Bind(*host, port, bound).status());
      acceptor->Accept();
      return Status::Ok();
    });
  }

  const Context context_;
  const Settings& settings_;
  EnsembleView ensemble_{context_};
  ReconfigHandler reconfig_{context_, ensemble_};
  Socket::ClosingStreams closing_;
  frontend::zookeeper::Service service_;
  ServerInfo server_info_{context_, service_, ensemble_};
  InitialAcl initial_acl_{context_};
  AdminHttpPorts http_{context_, server_info_};
  std::vector<std::shared_ptr<net::Acceptor>> acceptors_;
  std::map<bool, std::vector<env::HostPort>> bound_by_tls_;  // Their addresses.
  DeferredBinder binder_{settings_.await_import, context_.host.machine().znodes(), context_.executor};
  DirectoryGuard directory_guard_{binder_, context_.executor};
};

}  // namespace

Result<std::unique_ptr<Port>> Port::Open(const Context& context) {
  auto port = std::make_unique<PortImpl>(context);
  RETURN_IF_ERROR(port->Start());
  return std::unique_ptr<Port>(std::move(port));
}

}  // namespace quorate::server::zookeeper
