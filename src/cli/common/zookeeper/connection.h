// Link: frames to and from one of ZooKeeper's client ports, in the clear or over TLS. Its calls wait.
//
// Used by Client. Thread rule: one thread. Invariant: no call waits longer for a byte than it was told to.
#pragma once

#include <chrono>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "client/endpoint.h"
#include "env/posix/tls_session.h"

namespace quorate::cli::zookeeper {

using Milliseconds = std::chrono::milliseconds;

class Connection final : private env::TlsWire {
 public:
  // Every failure is UNAVAILABLE, and names the server.
  static Result<std::unique_ptr<Connection>> Dial(const client::Endpoint& server, Milliseconds timeout);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() override;

  Status Send(std::string_view bytes);
  Result<std::string> Receive();     // a frame without its length
  bool Readable(Milliseconds wait);  // something has come, if only the end
  Status Failure(const std::string& reason) const { return Status::Unavailable(name_ + ": " + reason); }

 private:
  Connection(std::string name, Milliseconds timeout) : name_(std::move(name)), timeout_(timeout) {}

  Status Connect(const client::Endpoint& server);
  Status Fill(std::size_t bytes);
  void ReadAvailable();
  bool Poll(int events, Milliseconds wait) const;
  Status Await(env::TlsSession::State wanted) const;
  Outcome Read(std::span<char> into) override;
  Outcome Write(std::string_view from) override;

  const std::string name_;
  const Milliseconds timeout_;
  int descriptor_ = -1;
  std::unique_ptr<env::TlsSession> tls_;
  std::string input_;
  std::size_t consumed_ = 0;  // of input_
  env::TlsSession::State read_state_ = env::TlsSession::State::kWantRead;
};

}  // namespace quorate::cli::zookeeper
