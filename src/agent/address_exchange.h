// AddressExchange lets agents tell each other where the servers are, so that `retry_join` and `consul join` may name
// any agent. It runs on the agent's thread.
//
// It uses UDP on the LAN port, because a client may have no certificate with which to accept TLS. A request and its
// response both list the servers that their sender reaches, and are signed with the agents' proof (agent_security.h).
// The addresses are only hints: a server must still pass the TLS checks, and a client that reaches a server ignores
// them. All datagrams have the same size, so a forged sender gains no amplification.
#pragma once

#include <array>
#include <boost/asio/ip/udp.hpp>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/agent.h"
#include "base/lifetime_guard.h"
#include "env/posix/asio_executor.h"
#include "net/resolver.h"

namespace quorate::cli::consul {

class AddressExchange {
 public:
  // Starts to answer other agents, and polls the seeds for as long as this agent needs servers.
  AddressExchange(env::AsioExecutor& executor, AgentArguments::Lan lan, ServerPool& servers);

  // Exchanges addresses with the agent at HOST or HOST:PORT. Runs the event loop until it answers, or for a few
  // seconds.
  Status Join(const std::string& address);

 private:
  using Endpoint = boost::asio::ip::udp::endpoint;
  static constexpr std::size_t kDatagramBytes = 1'024;

  void Bind();
  void PollSeeds();
  void Request(const env::HostPort& agent, std::uint64_t id);
  void Send(const Endpoint& to, bool is_request, std::uint64_t id);
  void Receive();
  void OnDatagram(std::string_view datagram);

  env::AsioExecutor& executor_;
  AgentArguments::Lan lan_;
  boost::asio::ip::udp::socket socket_;
  net::Resolver resolver_;
  env::ScopedTimer timer_;
  std::map<std::string, std::shared_ptr<net::Resolver::Done>> lookups_;  // In flight, by address.
  std::array<char, kDatagramBytes> buffer_{};
  Endpoint sender_;
  std::uint64_t join_id_ = 0;  // Of the latest call of Join. A response repeats the id of its request.
  std::optional<std::vector<env::HostPort>> join_response_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::cli::consul
