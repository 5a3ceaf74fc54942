// Client::Core: the library behind a Client: its thread with the event loop, and what goes on there.
//
// An Operation is anything that was begun and is not over: a request, a watch, a lease being renewed, a place in a
// line. Thread rule: Begin, Perform and Finish from any thread; the rest on the loop. Invariants:
//  1. Every operation ends exactly once: by itself, at its time limit, by its stop token, or with the client.
//  2. Core outlives the Client as long as somebody has a Lease or a Watcher of it; after Finish nothing begins any
//  more.
//  3. Finish waits for the leases of those who stood in a line to be given back: others wait behind them.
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

#include "client/library/cluster_connection.h"
#include "client/library/ledger.h"
#include "client/library/lock_session_pool.h"
#include "client/library/space_users.h"
#include "net/reactor.h"

namespace quorate {

class Client::Core : public std::enable_shared_from_this<Client::Core> {
 public:
  class Operation : public std::enable_shared_from_this<Operation> {
   public:
    Operation(Core& core, CallOptions options);
    virtual ~Operation() = default;
    void Begin();                  // by Core
    void End(const Error& error);  // unless it has ended
    void Finish();                 // the same without an error: it has what it wanted, or nobody wants it any more

   protected:
    virtual void OnBegin() = 0;
    virtual void OnEnd(const Error* error) = 0;  // null: Finish; tells who began it
    // True when calls that it has made still go on, so that it must stay after its end. Then it says Gone.
    virtual bool has_open_calls() const { return false; }
    void Unregister();
    // The last word of something else that ends: the client waits for it.
    virtual bool blocks_shutdown() const { return false; }
    // Others need it for their last word: when the client ends, it ends after them.
    virtual bool ends_last() const { return false; }
    bool ended() const { return ended_; }
    std::uint64_t remaining_ns() const;  // of its time; 0: it has no limit
    Core& core() const { return core_; }
    const std::vector<FencingToken>& fences() const { return options_.fences; }
    // What the answer to a step does, unless this has ended since; a step that fails ends it.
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
    std::optional<std::chrono::steady_clock::time_point> deadline_;
    boost::asio::steady_timer deadline_timer_;
    std::optional<std::stop_callback<std::function<void()>>> on_stop_;
    bool ended_ = false;
  };

  Core(const std::string& endpoints, ClientOptions options);
  void Run();     // begins the thread
  void Finish();  // ends everything, and the thread

  // `unhurried`: with the next one that begins, or when Wake is called. It costs neither end a turn of its own.
  void Begin(const std::shared_ptr<Operation>& operation, bool defer_wake = false);
  void Wake();
  // On the loop, soon; false: nothing runs there any more.
  bool Post(std::function<void()> action, bool defer_wake = false);
  // The same, and waits for it, unless this is the loop's thread: then at once.
  void RunAndWait(const std::function<void()>& action);
  bool on_loop() { return context_.get_executor().running_in_this_thread(); }

  boost::asio::io_context& context() { return context_; }
  client::ClusterConnection& cluster() { return *cluster_; }
  const ClientOptions& options() const { return options_; }

  client::LedgerCache ledger;
  client::LockSessionPool lock_sessions;
  client::SpaceUsers space_users;

 private:
  void EndAll();
  void StopIfDrained();
  void StartOperation(const std::shared_ptr<Operation>& operation);
  void DrainInbox();
  Error UnusableError() const;  // why nothing can begin

  const ClientOptions options_;
  std::optional<Error> config_error_;  // with the client's arguments
  const int pid_;                      // a child has the memory of this, but not the thread
  boost::asio::io_context context_{1};
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_;
  net::Reactor reactor_;
  std::unordered_set<std::shared_ptr<Operation>> operations_;
  std::size_t shutdown_blockers_ = 0;  // how many of them are
  bool shutting_down_ = false;
  std::unique_ptr<client::ClusterConnection> cluster_;

  std::mutex mutex_;
  std::vector<std::function<void()>> inbox_;
  bool wake_pending_ = false;  // the loop will look into it
  bool finished_ = false;

  std::thread thread_;
};

}  // namespace quorate
