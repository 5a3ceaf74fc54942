// Client::Core holds the state behind a Client: the client's thread, its event loop, the connection and all running
// operations. Begin, Wake, Post, RunAndWait and Finish may be called from any thread. Operations run on the client's
// thread.
//
// Invariants:
// 1. Every operation ends exactly once: it completes, times out, is cancelled by its stop token, or ends with the
//    client.
// 2. A Lease, Grant or Watcher keeps the Core alive after the Client is destroyed. No operation starts after Finish.
// 3. Finish waits until pending lock requests have left their queues, because other clients wait behind them.
#pragma once

#include <quorate/client.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <unordered_set>
#include <vector>

#include "client/cluster_connection.h"
#include "client/library/ledger.h"
#include "client/library/lock_session_pool.h"
#include "client/library/loss_watchdog.h"
#include "client/library/space_users.h"
#include "net/reactor.h"

namespace quorate {

class Client::Core : public std::enable_shared_from_this<Client::Core> {
 public:
  // Operation is the base class of all asynchronous work, such as a request, a watch, a lease renewer or a lock
  // request. It implements the timeout and cancellation.
  class Operation : public std::enable_shared_from_this<Operation> {
   public:
    Operation(Core& core, CallOptions options);
    virtual ~Operation() = default;
    void Begin();                  // Called by Core.
    void End(const Error& error);  // Ends the operation with an error. Does nothing if it has already ended.
    void Finish();                 // Like End, but without an error: the operation succeeded or is no longer needed.

   protected:
    virtual void OnBegin() = 0;
    virtual void OnEnd(const Error* error) = 0;  // Reports the result. `error` is null after Finish.
    void Unregister();                           // Makes Core drop its reference to the operation.
    // Returns true for cleanup, such as releasing a lock. Shutdown waits for such an operation instead of cancelling
    // it.
    virtual bool blocks_shutdown() const { return false; }
    // Returns true if shutdown must end this operation after the others, because their cleanup depends on it.
    virtual bool ends_last() const { return false; }
    bool ended() const { return ended_; }
    std::uint64_t deadline_ns() const { return deadline_ns_; }  // A time of Reactor::NowNs, or zero for none.
    Core& core() const { return core_; }
    const std::vector<FencingToken>& fences() const { return options_.fences; }
    // Returns a callback for a sub-request. On success the callback runs `action`, and on an error it ends this
    // operation. It does nothing if the operation has already ended.
    template <class Response, class Action>
    Callback<Response> OnSuccess(Action action) {
      return [self = shared_from_this(), this, action](Reply<Response> reply) {
        if (ended()) return;
        if (!reply.ok()) return End(reply.error());
        action(*reply);
      };
    }

   private:
    friend class Core;
    void Complete(const Error* error);

    Core& core_;
    const CallOptions options_;
    std::uint64_t deadline_ns_ = 0;
    boost::asio::steady_timer deadline_timer_;
    std::optional<std::stop_callback<std::function<void()>>> on_stop_;
    bool ended_ = false;
  };

  Core(const std::string& endpoints, ClientOptions options);
  void Run();     // Starts the client's thread.
  void Finish();  // Ends all operations and stops the thread.

  // Starts `operation` on the client's thread. If the client is unusable, the operation instead ends with an error on
  // the calling thread. With `defer_wake`, the operation stays in the inbox until the next Wake, explicit or caused by
  // another operation, so that requests are sent in batches.
  void Begin(const std::shared_ptr<Operation>& operation, bool defer_wake = false);
  void Wake();
  // Queues `action` for the client's thread. Returns false, and drops `action`, if the client is unusable.
  bool Post(std::function<void()> action, bool defer_wake = false);
  // Like Post, but blocks until `action` has run. On the client's thread it runs `action` immediately.
  void RunAndWait(const std::function<void()>& action);
  bool on_loop() { return context_.get_executor().running_in_this_thread(); }

  boost::asio::io_context& context() { return context_; }
  client::ClusterConnection& cluster() { return *cluster_; }
  const ClientOptions& options() const { return options_; }

  client::LedgerCache ledger;
  client::LockSessionPool lock_sessions;
  client::LossWatchdog loss_watchdog;
  client::SpaceUsers space_users;

 private:
  void EndAll();
  void StopIfDrained();
  void StartOperation(const std::shared_ptr<Operation>& operation);
  void DrainInbox();
  Error UnusableError() const;  // Explains why no operation can start.

  ClientOptions options_;              // Only the constructor changes it.
  std::optional<Error> config_error_;  // Set if the endpoints or options are invalid.
  const int pid_;                      // Detects a forked child, which has no client thread.
  boost::asio::io_context context_{1};
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_;
  net::Reactor reactor_;
  std::unordered_set<std::shared_ptr<Operation>> operations_;
  std::size_t shutdown_blockers_ = 0;  // Running operations for which blocks_shutdown() is true.
  bool shutting_down_ = false;
  std::unique_ptr<client::ClusterConnection> cluster_;

  std::mutex mutex_;  // Guards inbox_, wake_pending_ and finished_.
  std::vector<std::function<void()>> inbox_;
  bool wake_pending_ = false;  // A call to DrainInbox has been posted.
  bool finished_ = false;

  std::thread thread_;
};

}  // namespace quorate
