// ClusterCall sends one request over a ClusterConnection, and repeats it at other members as far as that is safe. It
// runs on the reactor's thread.
//
// Invariants:
// 1. If an attempt may have taken effect, only an idempotent request is sent again.
// 2. OnResult is called at most once for each Start, and never after Cancel. A callback may restart or destroy the
// call.
// 3. The call has no timer. While it waits for a connection, its owner must enforce the deadline.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/cluster_connection.h"
#include "net/client/grpc_client.h"

namespace quorate::client {

struct CallPolicy {
  enum class Kind : std::uint8_t {
    kUnary,
    kDownload,  // One request and many responses. The call is not repeated after the first response.
    kStream,    // The owner may send further messages. After a failover, the stream starts again with its request.
  };

  Kind kind = Kind::kUnary;
  bool idempotent = false;
  bool needs_leader = false;  // See ClusterConnection::LimitLeaderSearch.
  // The call fails after this many rounds in which no member was reached, or in which all refused it.
  std::size_t rounds_max = SIZE_MAX;
  // If set, rounds_max does not apply to members that are down or starting, nor to an idempotent request.
  bool patient = false;
  std::uint64_t attempt_timeout_ns = 0;  // For a call without a deadline. Zero means no limit.
};

class ClusterCall : private ClusterConnection::Waiter {
 public:
  ClusterCall(ClusterConnection& connection, std::string_view path, const CallPolicy& policy,
              net::CallMetadata metadata = {});
  ClusterCall(const ClusterCall&) = delete;
  ClusterCall& operator=(const ClusterCall&) = delete;
  ~ClusterCall() override { Cancel(); }

  // Cancels what an earlier Start began. `deadline_ns` is a time of Reactor::NowNs, or zero for none.
  void Start(std::uint64_t deadline_ns = 0);
  void Cancel();
  void Send(std::string message);                               // For a stream. REQUIRES is_open().
  void LeaveMember() { connection_.FailOver(connection_id_); }  // Leaves the member of the last attempt.

  using Waiter::is_waiting;
  bool is_open() const { return attempt_ != nullptr; }       // An attempt is in flight.
  bool outcome_unknown() const { return outcome_unknown_; }  // An attempt that has ended may have taken effect.
  // Returns why the call is waiting, or OK if nothing has failed yet. The refusal of a member says more than a later
  // failure to reach another one.
  const Status& wait_error() const { return refusal_.ok() ? connection_.last_error() : refusal_; }

 protected:
  virtual std::string MakeRequest() = 0;                         // Called for each attempt.
  virtual void OnStreamMessage(std::string_view /*message*/) {}  // Not called for Kind::kUnary.
  // `end` has its reason. `response` is that of a unary call, if one has arrived.
  virtual void OnResult(const net::CallEnd& end, std::optional<std::string> response) = 0;

 private:
  struct Attempt;

  void OnConnected() override { StartAttempt(); }
  void OnConnectFailed(const Status& status, bool timed_out) override;
  void OnLoginFailed(const Status& status, bool is_transient) override;
  void StartAttempt();
  void OnAttemptDone(const net::CallEnd& end, Attempt& attempt);
  bool RecordRefusal(const Status& status, bool counts);
  void GiveUp(Status status);

  ClusterConnection& connection_;
  const std::string path_;
  const CallPolicy policy_;
  const net::CallMetadata metadata_;
  std::uint64_t deadline_ns_ = 0;
  Attempt* attempt_ = nullptr;
  std::uint64_t connection_id_ = 0;
  std::size_t connect_failures_ = 0;  // Since a member was last reached.
  std::size_t refusals_ = 0;
  Status refusal_;
  bool reauthenticated_ = false;
  bool outcome_unknown_ = false;
};

}  // namespace quorate::client
