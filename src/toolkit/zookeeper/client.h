// Client is a minimal blocking ZooKeeper client, with one session on one connection. Requests may be pipelined. It has
// no background thread, so it does nothing between calls. Not thread-safe.
//
// Client never retries or reconnects. After an error it is unusable, and the owner must create a new one.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "frontend/zookeeper/jute.h"
#include "toolkit/connection.h"
#include "toolkit/zookeeper/connection.h"

namespace quorate::cli::zookeeper {

using frontend::zookeeper::Code;
using frontend::zookeeper::JuteReader;
using frontend::zookeeper::JuteWriter;
using frontend::zookeeper::Op;

struct Ensemble {
  std::vector<client::Endpoint> servers;
  std::string login;  // NAME:PASSWORD for digest authentication, or empty.
  Milliseconds timeout{};
};
Result<Ensemble> EnsembleOf(const ConnectionArguments& arguments);

class Client {
 public:
  struct Reply {
    Code code = Code::kOk;
    std::string body;
  };
  struct Event {
    std::int32_t type = 0;
    std::string path;
  };

  // Uses the first server that grants a session.
  static Result<std::unique_ptr<Client>> Open(const Ensemble& ensemble);
  explicit Client(std::unique_ptr<Connection> connection) : connection_(std::move(connection)) {}
  ~Client();  // Closes the session.

  // Starts a request, and returns a writer for its fields. The request is buffered until the next NextReply.
  JuteWriter BeginRequest(Op op);
  Result<Reply> NextReply();  // Blocks for the reply to the oldest unanswered request.
  Result<Reply> AddWatch(const std::string& path, bool recursive);
  // Returns the watch events that have arrived, and waits briefly if there are none. Sends a ping when one is due.
  // REQUIRES that no reply is outstanding.
  Result<std::vector<Event>> PollEvents();

  Revision last_zxid() const { return last_zxid_; }  // The highest zxid seen in a reply.
  Status MalformedReplyError() const { return connection_->Failure("cannot parse the server's response"); }

 private:
  Status Handshake(const std::string& login);
  void EndRequest();
  Status PingIfSilent();
  Result<bool> ReadFrame(Reply* reply);  // Returns false for a watch event, and for the reply to PingIfSilent.

  const std::unique_ptr<Connection> connection_;
  std::string request_, output_;
  std::vector<Event> events_;
  std::int32_t xid_ = 0;
  int pending_replies_ = 0, extra_pings_ = 0;
  Revision last_zxid_ = 0;
  Milliseconds session_timeout_{};  // Zero if there is no session.
  std::chrono::steady_clock::time_point last_send_;
};

}  // namespace quorate::cli::zookeeper
