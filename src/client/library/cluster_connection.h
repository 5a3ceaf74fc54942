// Members: the cluster as the library's requests see it: one connection to one member, and the way to the next.
//
// Owned by Client::Core; used by its operations. Thread rule: the loop's thread. Invariants:
//  1. Members are tried in the order given, from the one behind the last; a round without success is followed by a
//  pause.
//  2. Calls are only made once the user is signed in. A token that the cluster no longer takes is replaced.
//  3. A member that leaves calls unanswered and then a question of our own too is left, with all calls.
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
  // Somebody with a call to make, who can be told when.
  class Waiter {
   public:
    virtual ~Waiter() = default;
    virtual void OnConnected() = 0;                       // try Start again
    virtual void OnAuthFailed(const Status& status) = 0;  // the cluster does not let this user in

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

  // A call to the connected member; null if there is none: then Wait. `message` is all that is sent, unless `streams`:
  // then more may be, and the member ends the call when it has no leader.
  net::ClientCall* Start(std::string_view path, std::string message, net::ClientCallHandler* handler,
                         std::uint64_t timeout_ns, bool streaming = false, net::CallMetadata extra_metadata = {});
  void AddWaiter(Waiter* waiter);
  void RemoveWaiter(Waiter* waiter);

  // The connection that Start uses, by number: for what follows.
  std::uint64_t connection_id() const { return connection_id_; }
  void ResetBackoff() { consecutive_failures_ = 0; }
  // The member of that connection could not help: the next call goes to another. Calls that are open stay.
  void FailOver(std::uint64_t connection_id);
  // The same for one that may be silent: if it is, its open calls end, and go elsewhere.
  void ProbeAndFailOver(std::uint64_t connection_id);
  // Whether `refusal` is of the token that calls are made with: then there will be another, for who waits.
  bool ReauthenticateIfExpired(const Status& refusal);
  // Why no member is connected.
  const Status& last_error() const { return last_error_; }

 private:
  struct InternalCall;

  bool connected() const { return channel_ != nullptr && channel_->state() == net::ChannelState::kReady; }
  void Connect();  // if somebody waits
  void OnState(std::uint64_t connection_id, net::ChannelState state, const Status& status);
  void Authenticate();
  void OnAuthenticated(std::uint64_t connection_id, const Status& status, std::string_view response);
  void NotifyWaiters();
  // Once in a while, as long as calls are open.
  void ScheduleLivenessCheck(std::uint64_t delay_ns);
  void CheckLiveness();

  net::Reactor& reactor_;
  const std::vector<Endpoint> endpoints_;
  const std::string user_;
  const std::string password_;
  const std::uint64_t timeout_ns_;
  std::size_t endpoint_index_ = 0;        // in endpoints_
  std::size_t consecutive_failures_ = 0;  // members in a row that did not help
  Status last_error_;
  std::list<Waiter*> waiters_;
  bool authenticated_;
  net::CallMetadata metadata_;
  bool backing_off_ = false;
  boost::asio::steady_timer backoff_timer_;
  boost::asio::steady_timer liveness_timer_;
  bool liveness_check_scheduled_ = false;
  bool recent_unary_call_ = false;         // a call that wants an answer was made since the last look
  bool probe_timed_out_ = false;           // the member did not answer the probe
  std::uint64_t last_bytes_received_ = 0;  // by the connection, at the last look
  std::unique_ptr<InternalCall> auth_call_;
  std::unique_ptr<InternalCall> probe_;
  std::list<std::unique_ptr<InternalCall>> suspect_probes_;  // of suspects; they outlive the connections
  std::uint64_t connection_id_ = 0;
  std::unique_ptr<net::GrpcChannel> channel_;
  std::vector<std::unique_ptr<net::GrpcChannel>> draining_channels_;  // connections whose calls still go on
};

}  // namespace quorate::client
