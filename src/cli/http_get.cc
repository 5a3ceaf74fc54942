#include "cli/http_get.h"

#include <netdb.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <memory>
#include <span>
#include <string_view>

#include "env/posix/host_port.h"

namespace quorate::cli {
namespace {

// A socket that blocks, so TLS above it never has to wait for anything.
class Socket final : public env::TlsWire {
 public:
  explicit Socket(const client::Endpoint& endpoint) {
    const std::string path = env::SocketPathOf(endpoint.host);
    path.empty() ? ConnectToPort(endpoint) : ConnectToFile(path);
  }
  ~Socket() override {
    if (descriptor_ >= 0) close(descriptor_);
  }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  bool connected() const { return connected_; }
  Outcome Read(std::span<char> into) override { return Done(recv(descriptor_, into.data(), into.size(), 0)); }
  Outcome Write(std::string_view from) override {
    return Done(send(descriptor_, from.data(), from.size(), MSG_NOSIGNAL));
  }

 private:
  void ConnectToPort(const client::Endpoint& endpoint) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (getaddrinfo(endpoint.host.c_str(), std::to_string(endpoint.port).c_str(), &hints, &found) != 0) return;
    Connect(*found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
  }
  void ConnectToFile(const std::string& path) {
    sockaddr_un file{};
    file.sun_family = AF_UNIX;
    path.copy(file.sun_path, sizeof file.sun_path - 1);
    Connect(reinterpret_cast<const sockaddr&>(file), sizeof file);
  }
  void Connect(const sockaddr& to, socklen_t size) {
    descriptor_ = socket(to.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const timeval patience{5, 0};
    setsockopt(descriptor_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    setsockopt(descriptor_, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    connected_ = connect(descriptor_, &to, size) == 0;
  }
  static Outcome Done(ssize_t bytes) {
    if (bytes <= 0) return {State::kClosed, 0};
    return {State::kOk, static_cast<std::size_t>(bytes)};
  }
  int descriptor_ = -1;
  bool connected_ = false;
};

// TLS asks to be called again after each short read of the socket, which does the waiting.
bool GoesOn(env::TlsSession::State state) {
  return state == env::TlsSession::State::kWantRead || state == env::TlsSession::State::kWantWrite;
}
bool GoesOn(env::TlsWire::State) {
  return false;
}

bool ShakeHands(env::TlsSession& session) {
  auto state = session.Handshake().state;
  while (GoesOn(state)) state = session.Handshake().state;
  return state == env::TlsSession::State::kOk;
}

template <class Link>
Result<std::string> Exchange(Link& link, std::string_view request) {
  while (!request.empty()) {
    const auto sent = link.Write(request);
    if (sent.bytes == 0 && !GoesOn(sent.state)) return Status::Unavailable("the connection broke");
    request.remove_prefix(sent.bytes);
  }
  std::string answer;
  char buffer[65536];
  for (;;) {
    const auto got = link.Read(buffer);
    answer.append(buffer, got.bytes);
    if (got.bytes == 0 && !GoesOn(got.state)) break;
  }
  if (answer.empty()) return Status::Unavailable("no answer");
  return answer;
}

}  // namespace

std::optional<std::string> HttpGet(const client::Endpoint& endpoint, const std::string& path) {
  const std::string host = endpoint.host.starts_with(env::kSocketFileScheme) ? "localhost" : endpoint.ToString();
  const std::string request = "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n\r\n";
  Result<std::string> answer = HttpAsk(endpoint, request);
  return answer.ok() ? std::optional(*std::move(answer)) : std::nullopt;
}

Result<std::string> HttpAsk(const client::Endpoint& endpoint, const std::string& request) {
  Socket socket(endpoint);
  if (!socket.connected()) return Status::Unavailable("cannot connect");
  if (endpoint.tls == nullptr) return Exchange(socket, request);
  env::TlsOptions options = endpoint.tls->options();
  options.http = false;  // it would agree on HTTP/2
  const Result<std::shared_ptr<env::TlsContext>> context = env::TlsContext::Open(std::move(options));
  if (!context.ok()) return context.status();
  const std::unique_ptr<env::TlsSession> session = (*context)->Dial(socket, endpoint.host);
  if (!ShakeHands(*session)) return Status::Unavailable("no TLS with it: " + session->failure());
  return Exchange(*session, request);
}

}  // namespace quorate::cli
