#include "agent/address_exchange.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <utility>

#include "base/codec.h"
#include "base/log.h"
#include "base/sha256.h"
#include "base/time_units.h"
#include "env/posix/listen_sockets.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kSeedPollIntervalNs = kSecond / 2, kJoinAttemptNs = kSecond / 2;
constexpr int kJoinAttempts = 6;

std::string SignDatagram(const std::string& key, std::string_view content) {
  std::string signature(Sha256::kDigestBytes, '\0');
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), reinterpret_cast<const unsigned char*>(content.data()),
       content.size(), reinterpret_cast<unsigned char*>(signature.data()), nullptr);
  return signature;
}

}  // namespace

AddressExchange::AddressExchange(env::AsioExecutor& executor, AgentArguments::Lan lan, ServerPool& servers)
    : executor_(executor), lan_(std::move(lan)), socket_(executor.context()), resolver_(executor), timer_(executor) {
  if (!lan_.servers) {
    lan_.needs_servers = [&servers] { return servers.reached_servers().empty(); };
    lan_.servers = [&servers] { return servers.reached_servers(); };
    lan_.add_server = [&servers](const env::HostPort& address) { servers.AddHint(address); };
  }
  Bind();
  if (socket_.is_open()) Receive();
  PollSeeds();
}

// Several clients may run on one host. Those that do not get the port can still send requests.
void AddressExchange::Bind() {
  auto bound = env::BindUdp(executor_.context(), lan_.bind.host, lan_.answers ? lan_.bind.port : 0);
  if (!bound.ok()) {
    LogWarn("no agent can join through this one, because of UDP " + lan_.bind.ToString() + ": " +
            bound.status().message());
    bound = env::BindUdp(executor_.context(), "::", 0);
  }
  if (!bound.ok()) return;

  socket_ = std::move(bound->front());
  boost::system::error_code ignored;
  socket_.non_blocking(true, ignored);
}

void AddressExchange::PollSeeds() {
  timer_.Set(kSeedPollIntervalNs, [this] { PollSeeds(); });
  if (!lan_.needs_servers()) return;
  for (const env::HostPort& seed : lan_.seeds) Request(seed, 0);
}

Status AddressExchange::Join(const std::string& address) {
  const bool is_ip = net::IpAddress::Parse(address).has_value();
  const bool has_port = !address.ends_with(']') && address.find(':') != std::string::npos;
  const std::string with_port = has_port ? address : address + ":" + std::to_string(lan_.bind.port);
  ASSIGN_OR_RETURN(const env::HostPort agent,
                   (is_ip ? env::HostPort{address, lan_.bind.port} : env::ParseHostPort(with_port)));
  lan_.add_server(agent);  // A server can also be joined if only TCP reaches it.
  ++join_id_;
  join_response_.reset();
  const auto is_known = [this](const env::HostPort& server) { return std::ranges::count(lan_.servers(), server) != 0; };
  const auto joined = [&] {
    return is_known(agent) ||
           (join_response_ && (join_response_->empty() || std::ranges::any_of(*join_response_, is_known)));
  };
  // An agent that has answered gets more time, because the servers have yet to be probed.
  for (int attempt = 0; attempt < (join_response_ ? 3 : 1) * kJoinAttempts && !joined(); ++attempt) {
    Request(agent, join_id_);
    executor_.RunUntil(joined, kJoinAttemptNs);
  }
  if (joined()) {
    if (std::ranges::count(lan_.seeds, agent) == 0) lan_.seeds.push_back(agent);  // It may find a server only later.
    return Status::Ok();
  }
  const char* const reason = join_response_ ? "its servers are unreachable, or belong to another cluster"
                                            : "no agent with the same datacenter and encrypt key answers there";
  return Status::Unavailable("Failed to join " + Printable(agent.ToString()) + ": " + reason);
}

void AddressExchange::Request(const env::HostPort& agent, std::uint64_t id) {
  if (lookups_.contains(agent.ToString())) return;
  lookups_[agent.ToString()] = resolver_.Resolve(agent.host, [this, agent, id](const auto& found) {
    for (const net::IpAddress& ip : found.ok() ? *found : net::Resolver::Addresses())
      Send({boost::asio::ip::make_address(ip.ToString()), agent.port}, /*is_request=*/true, id);
    lookups_.erase(agent.ToString());
  });
}

// A datagram has the signature, `is_request`, the id, and the servers' addresses. Zeros fill the rest.
void AddressExchange::Send(const Endpoint& to, bool is_request, std::uint64_t id) {
  Writer out;
  out.PutBool(is_request);
  out.Put64(id);
  for (const env::HostPort& server : lan_.servers()) out.PutBytes(server.ToString());
  std::string content = std::move(out).Take();
  content.resize(kDatagramBytes - Sha256::kDigestBytes);
  const std::string datagram = SignDatagram(lan_.proof, content) + content;
  boost::system::error_code ignored;  // Requests are repeated.
  socket_.send_to(boost::asio::buffer(datagram), to, 0, ignored);
}

void AddressExchange::Receive() {
  socket_.async_receive_from(boost::asio::buffer(buffer_), sender_,
                             lifetime_.Guard([this](const boost::system::error_code& error, std::size_t size) {
                               if (!error && size == kDatagramBytes) OnDatagram({buffer_.data(), size});
                               Receive();
                             }));
}

void AddressExchange::OnDatagram(std::string_view datagram) {
  const std::string_view content = datagram.substr(Sha256::kDigestBytes);
  if (CRYPTO_memcmp(SignDatagram(lan_.proof, content).data(), datagram.data(), Sha256::kDigestBytes) != 0) return;
  Reader in(content);
  const bool is_request = in.GetBool();
  const std::uint64_t id = in.Get64();
  if (is_request && !lan_.answers) return;
  if (is_request) Send(sender_, /*is_request=*/false, id);
  std::vector<env::HostPort> servers;
  for (std::string_view text = in.GetBytes(); !text.empty(); text = in.GetBytes()) {
    if (const Result<env::HostPort> server = env::ParseHostPort(text); server.ok()) servers.push_back(*server);
  }
  std::ranges::for_each(servers, lan_.add_server);
  if (!is_request && id == join_id_) join_response_ = std::move(servers);
}

}  // namespace quorate::cli::consul
