#include "cli/consul_compat/switching/server_probe.h"

#include <sys/socket.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "agent/agent_tokens.h"
#include "agent/server/status_codec.h"
#include "env/posix/socket_wire.h"
#include "env/posix/tcp_dial.h"
#include "export/packed_map.h"
#include "toolkit/blocking_http.h"

namespace quorate::cli::consul {
namespace {

constexpr int kProbeTimeoutSeconds = 1;
constexpr std::size_t kProbeReplyBytes = 4'096;
// The first byte on a connection to Consul's server port selects the protocol.
constexpr std::string_view kConsulRpcByte("\0", 1), kConsulTlsByte = "\x03";

// The socket blocks, for a limited time.
std::optional<boost::asio::ip::tcp::socket> ConnectForProbe(env::AsioExecutor& executor, const env::HostPort& address) {
  std::optional<boost::asio::ip::tcp::socket> connected;
  bool ended = false;
  const auto dial =
      env::TcpDial::Start(executor.context(), executor, address, kProbeTimeoutSeconds * kSecond,
                          [&](env::TcpDial::Outcome outcome, boost::asio::ip::tcp::socket socket, const std::string&) {
                            if (outcome == env::TcpDial::Outcome::kConnected) connected.emplace(std::move(socket));
                            ended = true;
                          });
  while (!ended) executor.RunUntil([&ended] { return ended; }, kSecond);
  if (!connected) return std::nullopt;

  boost::system::error_code ignored;
  connected->non_blocking(false, ignored);
  const timeval timeout{.tv_sec = kProbeTimeoutSeconds, .tv_usec = 0};
  for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO})
    ::setsockopt(connected->native_handle(), SOL_SOCKET, option, &timeout, sizeof timeout);
  return connected;
}

// Returns the first bytes of the reply, or none.
std::string CallConsulRpc(const env::HostPort& address, env::TlsContext* tls, const std::string& request) {
  env::AsioExecutor executor;
  std::optional<boost::asio::ip::tcp::socket> socket = ConnectForProbe(executor, address);
  if (!socket) return {};

  env::SocketWire wire(socket->native_handle());
  std::string reply(kProbeReplyBytes, '\0');
  if (tls == nullptr) {
    wire.Write(request);
    return reply.substr(0, wire.Read(reply).bytes);
  }

  wire.Write(kConsulTlsByte);
  const std::unique_ptr<env::TlsSession> session = tls->Dial(wire, address.host);
  if (session->Handshake().state != env::TlsSession::State::kOk) return {};
  session->Write(request);
  return reply.substr(0, session->Read(reply).bytes);
}

std::string EncodeConsulRpc(std::string_view method, const PackedMap& body) {
  return std::string(kConsulRpcByte) + PackedMap().Text("ServiceMethod", method).Number("Seq", 1).Encode() +
         body.Encode();
}

// A reply is a header and a body, in MessagePack. Returns the first byte of a field's value, if the reply has the
// field.
std::optional<unsigned char> FirstByteOfField(std::string_view reply, std::string_view name) {
  constexpr unsigned char kShortString = 0xa0;
  const std::string key = static_cast<char>(kShortString + name.size()) + std::string(name);
  const std::size_t at = reply.find(key);
  if (at == std::string_view::npos || at + key.size() == reply.size()) return std::nullopt;
  return reply[at + key.size()];
}

}  // namespace

ServerProbe::ServerProbe(const ConsulConfig& config, AgentSecurity security,
                         const std::vector<env::HostPort>& remembered)
    : config_(config), security_(std::move(security)), addresses_(remembered) {
  for (const env::HostPort& address : config.join) {
    if (!std::ranges::contains(addresses_, address)) addresses_.push_back(address);
  }
}

// The files are read each time, because the certificates may have been renewed.
Result<std::shared_ptr<env::TlsContext>> ServerProbe::OpenTls(bool is_wanted) const {
  if (!is_wanted || !security_.lan_dial) return std::shared_ptr<env::TlsContext>();
  return env::TlsContext::Open(*security_.lan_dial);
}

ServerProbe::Quorate ServerProbe::AskQuorate(const std::stop_token& stop) const {
  const Result<std::shared_ptr<env::TlsContext>> tls = OpenTls(true);
  Quorate best = Quorate::kSilent;
  for (const env::HostPort& address : addresses_) {
    if (!tls.ok() || stop.stop_requested() || best == Quorate::kImported) break;
    const net::HttpRequest request{"GET", kServerStatusPath, "", {{kAgentProofHeader, security_.proof}}};
    const Result<std::string> body =
        BodyOf(SendHttp({address.host, address.port, *tls}, request, kProbeTimeoutSeconds));
    const Result<ServerStatus> status = body.ok() ? DecodeServerStatus(*body) : body.status();
    if (status.ok()) best = status->imported ? Quorate::kImported : Quorate::kAnswers;
  }
  return best;
}

ServerProbe::Consul ServerProbe::AskConsul(const std::stop_token& stop) const {
  const Result<std::shared_ptr<env::TlsContext>> tls = OpenTls(config_.tls.enabled());
  const Result<AgentTokens> tokens = AgentTokens::Load(config_.agent);
  if (!tls.ok() || !tokens.ok()) return Consul::kSilent;

  // An export raises the index of the prepared queries, which needs no token. It is 0 or 1 on an empty server.
  constexpr unsigned char kIndexOfEmptyList = 1, kNil = 0xc0;
  PackedMap body;
  const std::string list_queries = EncodeConsulRpc("PreparedQuery.List", body.Text("Datacenter", config_.datacenter));
  body.Text("Node", config_.agent.node).Text("Token", tokens->for_agent());
  const std::string read_node = EncodeConsulRpc("Catalog.NodeServices", body);

  Consul best = Consul::kSilent;
  for (const env::HostPort& address : addresses_) {
    if (stop.stop_requested()) break;
    const env::HostPort server{address.host, config_.server_port};
    const std::string queries = CallConsulRpc(server, tls->get(), list_queries);
    if (!FirstByteOfField(queries, "ServiceMethod")) continue;
    best = Consul::kAnswers;
    if (FirstByteOfField(queries, "Index").value_or(0) > kIndexOfEmptyList ||
        FirstByteOfField(CallConsulRpc(server, tls->get(), read_node), "NodeServices").value_or(kNil) != kNil)
      return Consul::kHasData;
  }
  return best;
}

}  // namespace quorate::cli::consul
