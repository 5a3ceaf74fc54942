// Acceptor: one address that a listener serves, a TCP port or a socket file, and the loop that accepts there.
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
#include <memory>
#include <string>

#include "base/result.h"

namespace quorate::net {

class Acceptor : public std::enable_shared_from_this<Acceptor> {
 public:
  using Protocol = boost::asio::generic::stream_protocol;
  using OnSocket = std::function<void(Protocol::socket)>;

  Acceptor(boost::asio::io_context& context, OnSocket on_socket);

  // As Listener::Bind.
  Result<std::uint16_t> Bind(const std::string& host, std::uint16_t port);
  void Accept();  // once, after Bind
  void Close();
  // Like Close, but first accepts the connections that the kernel has queued, which closing would reset.
  void AcceptQueuedAndClose();

 private:
  Result<std::uint16_t> BindPort(const std::string& host, std::uint16_t port);
  Status BindFile(const std::string& path);
  void AcceptLater();

  boost::asio::io_context& context_;
  boost::asio::basic_socket_acceptor<Protocol> socket_;
  boost::asio::steady_timer retry_;
  OnSocket on_socket_;
  std::string file_;  // that is ours; empty: none
};

}  // namespace quorate::net
