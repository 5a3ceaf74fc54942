#include "server/zookeeper/empty_server_ports.h"

#include <algorithm>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "node/config/secrets.h"
#include "node/config/zookeeper/settings.h"
#include "node/membership/server_report.h"
#include "server/zookeeper/server_info.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::uint64_t kWordTimeoutNs = 2 * kSecond;
constexpr std::uint64_t kListenRetryNs = 500 * kMillisecond;

std::string EmptyServerAnswer(const std::string& word, const AdminSettings& admin) {
  const auto is_letter = [](char c) { return c >= 'a' && c <= 'z'; };
  if (!std::ranges::all_of(word, is_letter)) return {};  // A client's handshake.
  if (!admin.whitelist.contains(word) && !admin.whitelist.contains("*"))
    return word + " is not executed because it is not in the whitelist.\n";
  if (word == "ruok") return "imok";
  return word == "isro" ? "null" : std::string(kNotServing) + "\n";
}

}  // namespace

EmptyServerPorts::EmptyServerPorts(const ServeConfig& config, PeerPort peer_port) : settings_(config.zookeeper) {
  if (peer_port == PeerPort::kOpen) OpenPeerPort(config);
  for (const env::HostPort& address : settings_->listen) {
    if (settings_->await_import) break;  // The port still belongs to the old ZooKeeper server.
    auto acceptor = std::make_shared<net::Acceptor>(executor_.context(),
                                                    std::bind_front(&EmptyServerPorts::AnswerFourLetterWord, this));
    if (acceptor->Bind(ZooKeeperBindAddress(config, address).host, address.port).ok())
      acceptors_.push_back(std::move(acceptor));
  }
  thread_ = std::thread([this, peer = ZooKeeperBindAddress(config, config.listen_peer).ToString()] {
    if (transport_) {
      transport_->Start(this);
      ListenToPeers(peer, /*logged=*/false);
    }
    for (const auto& acceptor : acceptors_) acceptor->Accept();
    executor_.Run();
    for (const auto& acceptor : acceptors_) acceptor->Close();
    transport_.reset();
  });
}

EmptyServerPorts::~EmptyServerPorts() {
  executor_.Post([this] { executor_.Stop(); });
  thread_.join();
}

void EmptyServerPorts::OpenPeerPort(const ServeConfig& config) {
  Result<std::shared_ptr<env::TlsContext>> tls = OpenTls("peer-", config.peer_tls);
  if (!tls.ok()) return;
  ServerReport report;
  report.id = settings_->ensemble.myid.value_or(1);
  report.mark = mark_;
  report.record.applied = report.record.latest = ServerListOf(settings_->ensemble);
  env::TcpTransportOptions options;
  options.only_join = true;
  options.cluster = ClusterId(1);  // These three are required, but never sent.
  options.self = ReplicaId(1);
  options.incarnation = Incarnation(1);
  options.tls = *std::move(tls);
  options.on_join = [this, token = config.token, report](std::string_view request, bool) mutable {
    report.member = member_;
    return DecodeReportRequest(request, token) ? EncodeServerReport(report) : std::string();
  };
  Result<std::unique_ptr<env::TcpTransport>> transport =
      env::TcpTransport::Open(executor_, random_, std::move(options));
  if (transport.ok()) transport_ = *std::move(transport);
}

void EmptyServerPorts::ListenToPeers(const std::string& address, bool logged) {
  const Status listening = transport_->Listen(address);
  if (listening.ok()) return;
  if (!logged)
    LogWarn("this server cannot be added until its peer port is open, and will retry: " + listening.message());
  executor_.After(kListenRetryNs, [this, address] { ListenToPeers(address, /*logged=*/true); });
}

void EmptyServerPorts::AnswerFourLetterWord(net::Acceptor::Protocol::socket socket) {
  struct Exchange {
    net::Acceptor::Protocol::socket socket;
    std::string input = std::string(64, '\0');  // Closing with an unread newline would reset the connection.
  };
  const auto exchange = std::make_shared<Exchange>(Exchange{std::move(socket)});
  executor_.After(kWordTimeoutNs, [weak = std::weak_ptr(exchange)] {
    boost::system::error_code ignored;
    if (const auto open = weak.lock()) open->socket.close(ignored);
  });
  boost::asio::async_read(exchange->socket, boost::asio::buffer(exchange->input), boost::asio::transfer_at_least(4),
                          [this, exchange](boost::system::error_code error, std::size_t) {
                            if (error) return;
                            const std::string answer =
                                EmptyServerAnswer(exchange->input.substr(0, 4), settings_->admin);
                            boost::asio::write(exchange->socket, boost::asio::buffer(answer), error);
                          });
}

}  // namespace quorate::server::zookeeper
