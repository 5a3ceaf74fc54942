// ClusterConnection maintains the client library's connection to one member, and fails over to the next member when
// needed. It runs on the client's thread.
//
// Invariants:
// 1. Members are tried in round-robin order. After each full round without success, the client backs off exponentially.
// 2. No call starts before the user is authenticated. An expired auth token is replaced.
// 3. If a member sends nothing while calls are open and then fails a probe, its connection is closed, which ends those
//    calls.
#pragma once

#include <quorate/client.h>

#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/endpoint.h"
#include "net/client/grpc_client.h"

namespace quorate::client {

class ClusterConnection {
 public:
  // A caller that is waiting for a usable connection.
  class Waiter {
   public:
    virtual ~Waiter() = default;
    virtual void OnConnected() = 0;                       // The waiter should retry Start.
    virtual void OnAuthFailed(const Status& status) = 0;  // The cluster rejected the credentials.

   protected:
    bool is_waiting() const { return waiting_; }

   private:
    friend class ClusterConnection;
    std::list<Waiter*>::iterator position_;
    bool waiting_ = false;
  };

  ClusterConnection(net::Reactor& reactor, std::vector<Endpoint> endpoints, const quorate::ClientOptions& options);
  ClusterConnection(const ClusterConnection&) = delete;
  ClusterConnection& operator=(const ClusterConnection&) = delete;
  ~ClusterConnection();

  // Starts a call on the connected member. Returns null if there is no usable connection; the caller should then use
  // AddWaiter. If `streaming` is true, the caller may send further messages, and the member ends the call when it has
  // no leader.
  net::ClientCall* Start(std::string_view path, std::string message, net::ClientCallHandler* handler,
                         std::uint64_t timeout_ns, bool streaming = false, net::CallMetadata extra_metadata = {});
  // Notifies `waiter` once, when a connection is usable. If one already is, the notification may come before AddWaiter
  // returns.
  void AddWaiter(Waiter* waiter);
  void RemoveWaiter(Waiter* waiter);

  // Identifies the current connection. FailOver and ProbeAndFailOver ignore any other id, so that several failed calls
  // cause only one failover.
  std::uint64_t connection_id() const { return connection_id_; }
  void ResetBackoff() { consecutive_failures_ = 0; }
  // Sends future calls to the next member. Open calls continue on the old connection.
  void FailOver(std::uint64_t connection_id);
  // Like FailOver, but also probes the old member. If the probe times out, the old connection is closed, so that its
  // open calls can be retried elsewhere.
  void ProbeAndFailOver(std::uint64_t connection_id);
  // Returns true if `refusal` means that the auth token has expired and the client has credentials. The caller should
  // then use AddWaiter, which fetches a new token. `refusal` must come from WithReason.
  bool ReauthenticateIfExpired(const Status& refusal);
  // Returns the most recent reason why no member is connected.
  const Status& last_error() const { return last_error_; }

 private:
  struct InternalCall;

  bool connected() const { return channel_ != nullptr && channel_->state() == net::ChannelState::kReady; }
  void Connect();  // Does nothing if there are no waiters.
  void OnState(std::uint64_t connection_id, net::ChannelState state, const Status& status);
  void Authenticate();
  void OnAuthenticated(std::uint64_t connection_id, const Status& status, std::string_view response);
  void NotifyWaiters();
  void CloseIfUnresponsive(net::GrpcChannel* channel);
  // The liveness check repeats for as long as calls are open.
  void ScheduleLivenessCheck(std::uint64_t delay_ns);
  void CheckLiveness();

  net::Reactor& reactor_;
  const std::vector<Endpoint> endpoints_;
  const std::string user_;
  const std::string password_;
  const std::uint64_t timeout_ns_;
  std::size_t endpoint_index_ = 0;
  std::size_t consecutive_failures_ = 0;  // Failovers since the last ResetBackoff.
  Status last_error_;
  std::list<Waiter*> waiters_;
  bool authenticated_;
  std::size_t login_timeouts_ = 0;  // Each doubles the time for the next login, which is expensive for the member.
  net::CallMetadata metadata_;
  bool backing_off_ = false;
  boost::asio::steady_timer backoff_timer_;
  boost::asio::steady_timer liveness_timer_;
  bool liveness_check_scheduled_ = false;
  bool recent_unary_call_ = false;  // A unary call started since the last liveness check.
  bool probe_timed_out_ = false;
  std::uint64_t last_bytes_received_ = 0;  // The channel's byte count when the check was scheduled.
  std::unique_ptr<InternalCall> auth_call_;
  std::unique_ptr<InternalCall> probe_;
  std::list<std::unique_ptr<InternalCall>> suspect_probes_;  // Of old connections. Must outlive the channels.
  std::uint64_t connection_id_ = 0;
  std::unique_ptr<net::GrpcChannel> channel_;
  std::vector<std::unique_ptr<net::GrpcChannel>> draining_channels_;  // Old connections that may have open calls.
};

}  // namespace quorate::client
