// EmptyServerPorts answers for a server that has no data, while the main thread waits for it to found or join a
// cluster. On the peer port it gives the server's report, so that a leader knows that the server is ready to be added.
// On the client port it answers four-letter words, because a rollout restarts the next server only after `ruok`.
//
// It runs a thread of its own. Destroying it releases the ports.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <thread>
#include <vector>

#include "env/posix/asio_executor.h"
#include "env/posix/os_random.h"
#include "env/posix/tcp_transport.h"
#include "net/acceptor.h"
#include "node/config/config.h"

namespace quorate::server::zookeeper {

class EmptyServerPorts : private env::TransportListener {
 public:
  enum class PeerPort : std::uint8_t { kOpen, kClosed };  // During a switch in place, the switch has that port.

  // A client port that cannot be bound stays closed, and the node reports that error later. The peer port is retried,
  // because the name of a new host may not resolve yet.
  explicit EmptyServerPorts(const ServeConfig& config, PeerPort peer_port = PeerPort::kOpen);
  ~EmptyServerPorts() override;

  std::uint64_t mark() const { return mark_; }  // Random, so that the server can recognize its own report.
  void ReportMember(ReplicaId member) { member_ = member; }

 private:
  void OpenPeerPort(const ServeConfig& config);
  void ListenToPeers(const std::string& address, bool logged);
  void AnswerFourLetterWord(net::Acceptor::Protocol::socket socket);

  // The transport has no peers, so it never has a link.
  void OnLinkUp(ReplicaId, LinkId, Incarnation) override {}
  void OnLinkDown(ReplicaId, LinkId) override {}
  void OnLinkRefused(ReplicaId) override {}
  void OnFrame(ReplicaId, LinkId, Bytes) override {}

  const std::shared_ptr<const Settings> settings_;
  env::OsRandom random_;
  const std::uint64_t mark_ = random_.Next();
  std::atomic<ReplicaId> member_;
  env::AsioExecutor executor_;
  std::unique_ptr<env::TcpTransport> transport_;
  std::vector<std::shared_ptr<net::Acceptor>> acceptors_;
  std::thread thread_;
};

}  // namespace quorate::server::zookeeper
