#include "sql/service/ledger_server.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <csignal>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "env/posix/asio_executor.h"
#include "env/posix/os_random.h"
#include "etcd/rpc.pb.h"
#include "frontend/etcd/calls/local_call.h"
#include "frontend/etcd/gateway.h"
#include "frontend/etcd/transactions/transactions_service.h"
#include "monitor/metrics/exposition.h"
#include "monitor/metrics/recovery_report.h"
#include "net/reactor.h"
#include "net/server/listener.h"
#include "node/config/secrets.h"
#include "sql/service/drivers_process.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kReportPollIntervalNs = 5 * kSecond;
constexpr std::uint64_t kShutdownGraceNs = 500 * kMillisecond;
constexpr std::string_view kService = "quorate.v1.Transactions";

// Serves only quorate.v1.Transactions, its JSON gateway and /metrics.
class LedgerPort final : public net::GrpcService, public net::HttpService {
 public:
  LedgerPort(env::Executor& executor, env::Random& random, RemoteStore& store, RecoveryReport& report)
      : service_(executor, random,
                 [&store](std::string_view path, net::ServerCall& call) { return store.Open(path, call); }),
        gateway_(executor, [this](std::string_view path, net::ServerCall& call) { return Open(path, call); }),
        report_(report) {}

  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call) override {
    return service_.Open(path, call);
  }
  bool HasService(std::string_view service) const override { return service == kService; }
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override {
    return frontend::etcd::Gateway::IsPath(request.target) ? gateway_.OpenHttp(request, exchange) : nullptr;
  }
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override {
    if (request.target != "/metrics") return done({.status = 404, .body = "404 page not found\n"});
    Exposition out;
    report_.AddMetrics(&out);
    done({.content_type = "text/plain; version=0.0.4; charset=utf-8", .body = out.Take()});
  }

 private:
  frontend::etcd::TransactionsService service_;
  frontend::etcd::Gateway gateway_;
  RecoveryReport& report_;
};

// A placeholder for the caller of requests that this process makes itself.
class InternalCall final : public net::ServerCall {
 public:
  void Send(std::string) override {}
  void Finish(const Status&) override {}
  std::size_t queued_bytes() const override { return 0; }
  bool HasRoom(net::AnswerSize) const override { return true; }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override { start(); }
  void Reserve(std::size_t) override {}
  std::optional<std::string> metadata(std::string_view) const override { return std::nullopt; }
  std::uint64_t deadline_ns() const override { return 0; }
  std::string peer() const override { return RemoteStore::kOwnPeer; }
};

}  // namespace

Status RunLedgerServer(const LedgerServerOptions& options) {
  ASSIGN_OR_RETURN(std::shared_ptr<env::TlsContext> tls, OpenTls("", options.tls));
  env::AsioExecutor executor;
  env::OsRandom random;
  net::Reactor reactor(executor.context(), net::Reactor::SystemCalls::kShared);
  RemoteStore store(reactor, options.store);
  const frontend::etcd::OpenCall open = [&store](std::string_view path, net::ServerCall& call) {
    return store.Open(path, call);
  };
  const InternalCall internal_call;
  const auto caller = std::make_shared<const frontend::etcd::Caller>(internal_call);
  std::unique_ptr<frontend::etcd::LocalCall> report_read;
  RecoveryReport report([&](std::function<void(std::string_view)> done) {
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(txn::kReportKey));
    report_read = std::make_unique<frontend::etcd::LocalCall>(
        executor, open, caller, "/etcdserverpb.KV/Range",
        frontend::etcd::LocalCall::Events{[done = std::move(done)](const std::string& message) {
                                            etcdserverpb::RangeResponse response;
                                            if (!response.ParseFromString(message)) return;
                                            done(response.kvs().empty() ? std::string() : response.kvs(0).value());
                                          },
                                          [](const Status&) {}});
    report_read->Ask(request);
  });
  LedgerPort port(executor, random, store, report);
  net::Listener listener(reactor, net::ServerLimits(), &port, &port);
  const Result<std::uint16_t> bound = listener.Listen(options.listen.host, options.listen.port, tls);
  if (!bound.ok()) return {bound.status().code(), "--listen: " + bound.status().message()};
  LogInfo("serving transactions on " + options.listen.ToString());
  ChildProcess drivers(executor, DriversProcessOptions(options.recover_arguments));
  report.ExpectRecovery([&drivers] { return drivers.problem(); });
  std::function<void()> poll_report = [&] {
    report.Refresh();
    executor.After(kReportPollIntervalNs, poll_report);
  };
  poll_report();
  boost::asio::signal_set signals(executor.context(), SIGTERM, SIGINT);
  signals.async_wait([&](const boost::system::error_code& error, int) {
    if (error) return;
    drivers.Stop();
    executor.After(kShutdownGraceNs, [&] { executor.Stop(); });
  });
  executor.Run();
  LogInfo("stopping");
  listener.Close();
  report_read.reset();
  return Status::Ok();
}

}  // namespace quorate::server
