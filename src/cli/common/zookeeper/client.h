// Client: one session with a server of ZooKeeper's protocol, over one connection. Requests may be pipelined.
//
// For `quorate znode` and `quorate import zookeeper`. Thread rule: one thread; nothing happens between its calls.
// Invariant: it sends nothing twice. After a failure it is of no more use, and its owner makes another.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/common/connection.h"
#include "cli/common/zookeeper/connection.h"
#include "frontend/zookeeper/jute.h"

namespace quorate::cli::zookeeper {

using frontend::zookeeper::Code;
using frontend::zookeeper::JuteReader;
using frontend::zookeeper::JuteWriter;
using frontend::zookeeper::Op;

struct Ensemble {
  std::vector<client::Endpoint> servers;
  std::string login;  // NAME:PASSWORD of the scheme digest, or empty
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

  static Result<std::unique_ptr<Client>> Open(const Ensemble& ensemble);  // with the first that serves
  explicit Client(std::unique_ptr<Connection> connection) : connection_(std::move(connection)) {}
  ~Client();  // ends the session

  // Begins a request, whose fields the caller appends. It is sent when an answer is asked for.
  JuteWriter BeginRequest(Op op);
  Result<Reply> NextReply();  // to the oldest request without one
  Result<Reply> AddWatch(const std::string& path, bool recursive);
  // Those that have come, or come within a moment; keeps the session alive. REQUIRES that all is answered.
  Result<std::vector<Event>> PollEvents();

  Revision last_zxid() const { return last_zxid_; }  // the highest zxid
  Status MalformedReplyError() const { return connection_->Failure("its answer cannot be read"); }

 private:
  Status Handshake(const std::string& login);
  void EndRequest();
  Result<bool> ReadFrame(Reply* reply);  // false: it was an event

  const std::unique_ptr<Connection> connection_;
  std::string request_, output_;
  std::vector<Event> events_;
  std::int32_t xid_ = 0;
  int pending_replies_ = 0;
  Revision last_zxid_ = 0;
  Milliseconds session_timeout_{};  // of the session; 0: there is none
  std::chrono::steady_clock::time_point last_send_;
};

}  // namespace quorate::cli::zookeeper
