// ClusterConnection maintains a gRPC connection to one member, and fails over to the next member when needed. The C++
// library, the commands, `dtx serve` and the load generator all use it. It never repeats a call: ClusterCall does that.
// It runs on the reactor's thread.
//
// Invariants:
// 1. MemberRotation chooses the members and the pauses.
// 2. No call starts before the user is authenticated. An expired auth token is replaced.
// 3. If a member sends nothing while calls are open and then fails a probe, its connection is closed, which ends those
//    calls.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "client/endpoint.h"
#include "client/member_rotation.h"
#include "net/client/grpc_client.h"

namespace quorate::client {

std::string EncodeAuthenticateRequest(std::string_view user, std::string_view password);
bool DecodeToken(std::string_view bytes, std::string* token);  // Returns false if the response is malformed.

struct ConnectionOptions {
  std::string user = {};  // If empty, the connection does not log in.
  std::string password = {};
  std::uint64_t connect_timeout_ns = 2 * kSecond;       // Also applies to a probe.
  std::uint64_t login_timeout_ns = connect_timeout_ns;  // Doubles after a timeout, because a login is expensive.
  std::size_t max_response_bytes = 0;                   // Zero means no limit.
  RotationOptions rotation = {};
  // If set, it is called whenever a new connection is usable, and the connection is renewed even without waiters.
  std::function<void()> on_usable = nullptr;
};

class ClusterConnection {
 public:
  // A caller that is waiting for a usable connection. It goes on waiting after a failure, unless it removes itself.
  class Waiter {
   public:
    virtual ~Waiter() = default;
    virtual void OnConnected() = 0;  // The waiter has been removed, and should start its call.
    virtual void OnConnectFailed(const Status& status, bool timed_out) = 0;
    virtual void OnLoginFailed(const Status& status, bool is_transient) = 0;
    bool is_waiting() const { return ticket_ != 0; }

   private:
    friend class ClusterConnection;
    std::uint64_t ticket_ = 0;
  };

  // A request that any member answers at once. Any response, even an error, shows that the member is alive.
  struct Probe {
    std::string_view path;
    std::string request = {};
  };

  ClusterConnection(net::Reactor& reactor, std::vector<Endpoint> endpoints, ConnectionOptions options);
  ClusterConnection(const ClusterConnection&) = delete;
  ClusterConnection& operator=(const ClusterConnection&) = delete;
  ~ClusterConnection();

  // These two start a call on the connected member, as GrpcChannel does. They return null if no connection is usable.
  net::ClientCall* Unary(std::string_view path, std::string request, net::ClientCallHandler* handler,
                         std::uint64_t timeout_ns, net::CallMetadata metadata = {});
  net::ClientCall* Stream(std::string_view path, std::string first_message, net::ClientCallHandler* handler,
                          net::CallMetadata metadata = {});
  // Notifies `waiter` when a connection is usable. If one already is, that may happen before AddWaiter returns.
  void AddWaiter(Waiter* waiter);
  void RemoveWaiter(Waiter* waiter);
  void Connect();  // Does nothing if there is neither a waiter nor ConnectionOptions::on_usable.

  // Identifies the current connection. FailOver and ProbeAndFailOver ignore any other id, so that several failed calls
  // cause only one failover.
  std::uint64_t connection_id() const { return connection_id_; }
  // Sends future calls to the next member. Open calls continue on the old connection.
  void FailOver(std::uint64_t connection_id);
  // Like FailOver, but also probes the old member. If the probe times out, the old connection is closed, so that its
  // open calls can be retried elsewhere.
  void ProbeAndFailOver(std::uint64_t connection_id);
  void CloseAndFailOver();  // Like FailOver, but the open calls end at the end of this turn.
  void ResetBackoff() { members_.ResetBackoff(); }
  void ForgetFailures();  // Resets the backoff and last_error(), and ends the current pause.
  // Without a probe, a silent member is never left.
  void set_probe(std::optional<Probe> probe) { probe_request_ = std::move(probe); }

  // A member that is cut off from its peers would hold a request until the timeout. So requests ask a member without a
  // leader to refuse them, and go on to the next. By default that search never ends. After LimitLeaderSearch it ends at
  // the given time. A request then waits at any member, which also explains a failure best.
  void LimitLeaderSearch(std::uint64_t duration_ns) { search_end_ns_ = net::Reactor::NowNs() + duration_ns; }
  bool is_searching() const { return !search_end_ns_ || net::Reactor::NowNs() < *search_end_ns_; }
  bool requires_leader() const { return !search_end_ns_ || (members_.size() > 1 && is_searching()); }

  // Returns true if `refusal` means that the auth token has expired and the client has credentials. The next call then
  // waits for a new token. `refusal` must come from WithReason.
  bool ReauthenticateIfExpired(const Status& refusal);

  bool connected() const { return channel_ != nullptr && channel_->state() == net::ChannelState::kReady; }
  bool usable() const { return connected() && authenticated_; }
  // True from a failed probe until a member is connected, or a whole round of connections fails without a timeout.
  bool waits_for_frozen_member() const { return connects_until_thaw_ != 0; }
  const Status& last_error() const { return last_error_; }  // The most recent reason why no member is connected.
  std::size_t member_count() const { return members_.size(); }
  std::size_t member_index() const { return member_index_; }  // Of the member that was dialed last.
  const Endpoint& member() const { return members_.members()[member_index_]; }

 private:
  struct InternalCall;

  net::ClientCall* OnStarted(net::ClientCall* call);
  void OnState(std::uint64_t connection_id, net::ChannelState state, const Status& status);
  void OnClosed(const Status& status);
  void Authenticate();
  void OnAuthenticated(std::uint64_t connection_id, const Status& status, std::string_view response);
  void NotifyWaiters();
  void ForEachWaiter(const std::function<void(Waiter&)>& notify);
  void CloseIfUnresponsive(net::GrpcChannel* channel);
  bool SendProbe(net::GrpcChannel* channel, InternalCall* handler);
  void ScheduleLivenessCheck(std::uint64_t delay_ns);  // The check repeats for as long as calls are open.
  void CheckLiveness();

  net::Reactor& reactor_;
  const ConnectionOptions options_;
  MemberRotation<Endpoint> members_;
  std::size_t member_index_ = members_.index();
  std::uint64_t dialed_ns_ = 0;
  std::size_t connects_until_thaw_ = 0;
  std::optional<std::uint64_t> search_end_ns_;
  Status last_error_;
  std::map<std::uint64_t, Waiter*> waiters_;  // By ticket, which is the order of arrival.
  std::uint64_t last_ticket_ = 0;
  bool authenticated_ = options_.user.empty();
  std::size_t login_timeouts_ = 0;
  net::CallMetadata token_metadata_;
  bool backing_off_ = false;
  boost::asio::steady_timer backoff_timer_;
  boost::asio::steady_timer liveness_timer_;
  std::optional<Probe> probe_request_;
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
