// Connection is a blocking connection to a ZooKeeper client port, in plaintext or over TLS. A call fails if the socket
// makes no progress within the timeout. Not thread-safe.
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
  // Every error of this class is UNAVAILABLE and names the server.
  static Result<std::unique_ptr<Connection>> Dial(const client::Endpoint& server, Milliseconds timeout);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() override;

  Status Send(std::string_view bytes);
  Result<std::string> Receive();  // Returns the next frame, without its length prefix.
  std::string ReceiveText();      // Returns what arrives until the connection ends or stalls, up to about 1 MiB.
  Milliseconds timeout() const { return timeout_; }
  bool Readable(Milliseconds wait);  // Returns whether data arrived or the connection ended within `wait`.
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
  std::size_t consumed_ = 0;  // Bytes at the start of input_ that were already returned.
  env::TlsSession::State read_state_ = env::TlsSession::State::kWantRead;
};

}  // namespace quorate::cli::zookeeper
