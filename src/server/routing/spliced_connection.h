// Splice: a client's connection to ZooKeeper's, Consul's or DNS's port of a space, until it is given to a service here;
// or, joined to a pipe, for all its life. TLS ends here, since the client has dialled this node's name.
//
// Owned by Relay. Thread rule: the home thread. Each way holds one read, and reads no more until that is written.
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

  void AwaitHandshake(Callback on_handshake);  // when TLS has shaken hands; without, from inside
  bool open() const { return client_ != nullptr; }
  std::string peer() const { return client_->peer(); }
  std::string subject() const;  // of its certificate, as Java writes it; empty: it has shown none

  std::unique_ptr<net::Stream> Release();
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
