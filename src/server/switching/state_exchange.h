// StateExchange publishes this member's SwitchState on the peer port, and reads the states of the other members.
//
// One thread answers, so the member stays visible while it converts its log. Each other member is polled by a thread
// of its own, because a member that is down or still runs the old server may take seconds to fail. Call the methods
// from the main thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "backup/etcd/history_digest.h"
#include "env/posix/asio_executor.h"
#include "env/posix/os_random.h"
#include "env/posix/tcp_transport.h"
#include "node/config/config.h"
#include "server/switching/log_election.h"
#include "server/switching/old_server.h"

namespace quorate::server::switching {

// Returns the answer of a member that runs Quorate, or nullopt if `request` does not come from a StateExchange.
// A member counts as converted only if it `has_data`. Otherwise empty members could follow each other.
std::optional<std::string> AnswerAsConverted(const ServeConfig& config, bool has_data, std::string_view request);

class StateExchange : private env::TransportListener {
 public:
  // The result of the last attempt to reach a peer address.
  struct Contact {
    std::optional<SwitchState> state;
    bool runs_old_server = false;
    bool is_in_trial = false;
    std::shared_ptr<const etcd_file::HistoryDigest> digest;  // Null if the peer is converted.
    std::string refusal;  // Set if the peer has said that this member can never join it.
  };

  // Binds the peer port, and starts polling the members that `state` and the flags name.
  static Result<std::unique_ptr<StateExchange>> Open(const ServeConfig& config, const SwitchState& state);
  ~StateExchange() override;  // Waits for the polling threads, which may take a few seconds.

  // The other members see no state before this call, so a member counts only once its trial has succeeded.
  void PublishDigest(const etcd_file::HistoryDigest& digest);
  void Publish(const SwitchState& state);
  std::map<std::string, Contact> contacts() const;  // By HOST:PORT.
  // Releases the peer port and stops polling, without waiting for the polling threads.
  void Close();

 private:
  StateExchange(SwitchState state, std::shared_ptr<env::TlsContext> tls, std::shared_ptr<const OldServer> old_server)
      : tls_(std::move(tls)), old_server_(std::move(old_server)), state_(std::move(state)) {}

  std::string Answer(std::string_view request);
  void AddPeers(const std::vector<Member>& members);  // REQUIRES: mutex_ is held.
  void Poll(const std::stop_token& stop, const HostPort& peer);
  Contact Ask(const HostPort& peer, const Contact& previous) const;
  Result<std::shared_ptr<const etcd_file::HistoryDigest>> FetchDigest(const HostPort& peer) const;

  // The transport has no peers, so it never has a link.
  void OnLinkUp(ReplicaId, LinkId, Incarnation) override {}
  void OnLinkDown(ReplicaId, LinkId) override {}
  void OnLinkRefused(ReplicaId) override {}
  void OnFrame(ReplicaId, LinkId, Bytes) override {}

  const std::shared_ptr<env::TlsContext> tls_;         // May be null.
  const std::shared_ptr<const OldServer> old_server_;  // It has opened nothing.
  ClusterId cluster_;                                  // These three are constant after Open().
  HostPort own_address_;
  std::string request_;
  env::OsRandom random_;
  env::AsioExecutor executor_;
  std::unique_ptr<env::TcpTransport> transport_;
  std::thread server_;

  mutable std::mutex mutex_;  // Guards the fields below.
  SwitchState state_;
  std::string encoded_digest_;
  std::map<std::string, Contact> contacts_;
  bool closed_ = false;
  std::vector<std::jthread> pollers_;
};

}  // namespace quorate::server::switching
