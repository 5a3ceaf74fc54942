// Acceptor accepts the connections of one listen address: a socket file, or a TCP port on all addresses of a host.
//
// Made by Listener, one for each Bind. Thread rule: the reactor's thread. Invariants:
//  1. A socket file is there from Bind to Close. One that a dead server left is replaced, a living one's never.
//  2. Nobody is accepted after Close.
#pragma once

#include <boost/asio/basic_socket_acceptor.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/posix/host_port.h"

namespace quorate::net {

class Acceptor : public std::enable_shared_from_this<Acceptor> {
 public:
  using Protocol = boost::asio::generic::stream_protocol;
  using OnSocket = std::function<void(Protocol::socket)>;

  Acceptor(boost::asio::io_context& context, OnSocket on_socket);

  // As Listener::Bind.
  // `bound` is as for env::ListenOnTcp.
  Result<std::uint16_t> Bind(const env::ListenHost& host, std::uint16_t port,
                             std::vector<env::HostPort>* bound = nullptr);
  void Accept();  // once, after Bind
  void Close();
  // Like Close, but first accepts the connections that the kernel has queued, which closing would reset.
  void AcceptQueuedAndClose();

 private:
  struct Socket {
    boost::asio::basic_socket_acceptor<Protocol> acceptor;
    boost::asio::steady_timer retry;
  };

  Status BindFile(const std::string& path);
  void AcceptOn(Socket& socket);
  void AcceptLater(Socket& socket);

  boost::asio::io_context& context_;
  std::list<Socket> sockets_;
  OnSocket on_socket_;
  std::string file_;  // that is ours; empty: none
};

}  // namespace quorate::net
