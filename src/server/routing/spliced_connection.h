// SplicedConnection holds a client connection to a space's ZooKeeper, Consul or DNS port. After the TLS handshake, the
// connection is either released to a local service, or spliced to a RelayedStream for the rest of its life. TLS
// terminates here, because the client has connected to this node's name.
//
// Each direction buffers one read, and reads no more until that data is written. Runs on the main thread.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>

#include "net/reactor.h"
#include "server/routing/relayed_stream.h"

namespace quorate::server {

class SplicedConnection final : public std::enable_shared_from_this<SplicedConnection>,
                                private net::StreamEvents,
                                private net::Timer {
 public:
  using Callback = std::function<void(const std::shared_ptr<SplicedConnection>&)>;

  SplicedConnection(net::Reactor& reactor, std::unique_ptr<net::Stream> client, Callback on_done)
      : reactor_(reactor), client_(std::move(client)), on_done_(std::move(on_done)) {}

  // Calls `on_handshake` when the TLS handshake is complete. Without TLS, the callback runs before this method returns.
  void AwaitHandshake(Callback on_handshake);
  bool open() const { return client_ != nullptr; }
  // Returns true if the remote end has finished, and the client has received all that it sent.
  bool output_delivered() const { return directions_[1].ended && !client_->HasUndeliveredBytes(); }
  std::string peer() const { return client_->peer(); }
  // Returns the subject of the client's certificate in Java's format, or an empty string if there is no certificate.
  std::string subject() const;
  std::string common_name() const;  // Empty if there is no certificate.

  // Calls `on_done` and returns the client's stream, which stays open.
  std::unique_ptr<net::Stream> Release();
  // Starts to copy data between the client and `remote` in both directions.
  void SpliceTo(std::unique_ptr<RelayedStream> remote);
  void Close();

 private:
  struct Direction final : net::StreamEvents {
    void OnReadable() override;
    void OnWritable() override;
    void End();

    SplicedConnection* owner = nullptr;
    net::Stream* from = nullptr;
    net::Stream* to = nullptr;
    std::string unwritten;
    bool ended = false;
  };

  void OnReadable() override;
  void OnWritable() override {}
  void OnTimer() override;

  net::Reactor& reactor_;
  std::unique_ptr<net::Stream> client_;
  std::unique_ptr<RelayedStream> remote_;
  const Callback on_done_;
  Callback on_handshake_;
  std::array<Direction, 2> directions_;
  bool was_broken_ = false;
};

}  // namespace quorate::server
