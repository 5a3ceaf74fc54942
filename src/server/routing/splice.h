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
#include "server/routing/pipe.h"

namespace quorate::server::spaces {

class Splice final : public std::enable_shared_from_this<Splice>, private net::StreamEvents, private net::Timer {
 public:
  using Callback = std::function<void(const std::shared_ptr<Splice>&)>;

  Splice(net::Reactor& reactor, std::unique_ptr<net::Stream> client, Callback over)
      : reactor_(reactor), client_(std::move(client)), over_(std::move(over)) {}

  void Greet(Callback greeted);  // when TLS has shaken hands; without, from inside
  bool open() const { return client_ != nullptr; }
  std::string peer() const { return client_->peer(); }
  std::string subject() const;  // of its certificate, as Java writes it; empty: it has shown none

  std::unique_ptr<net::Stream> Release();
  void Join(std::unique_ptr<Pipe> pipe);
  void Close();

 private:
  struct Direction final : net::StreamEvents {
    void OnReadable() override;
    void OnWritable() override;
    void End();

    Splice* of = nullptr;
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
  std::unique_ptr<Pipe> pipe_;
  const Callback over_;
  Callback greeted_;
  std::array<Direction, 2> ways_;
  bool was_broken_ = false;
};

}  // namespace quorate::server::spaces
