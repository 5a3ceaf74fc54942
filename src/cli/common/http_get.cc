#include "cli/common/http_get.h"

#include <netdb.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <memory>
#include <span>
#include <string_view>
#include <system_error>

#include "base/quantities.h"
#include "env/posix/host_port.h"

namespace quorate::cli {
namespace {

constexpr const char* kNoAnswerInTime = "no answer in time";
constexpr std::size_t kPageBytesMax = 16 << 20;

// A socket that blocks, so TLS above it never has to wait for anything.
class Socket final : public env::TlsWire {
 public:
  Socket(const client::Endpoint& endpoint, double seconds) : patience_(static_cast<std::int64_t>(seconds * 1e6)) {
    const std::string path = env::SocketPathOf(endpoint.host);
    path.empty() ? ConnectToPort(endpoint) : ConnectToFile(path);
  }
  ~Socket() override {
    if (descriptor_ >= 0) close(descriptor_);
  }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  bool connected() const { return connected_; }
  Status failure() const { return Status::Unavailable(failure_); }
  bool timed_out() const { return failure_ == kNoAnswerInTime; }
  Outcome Read(std::span<char> into) override { return Done(recv(descriptor_, into.data(), into.size(), 0)); }
  Outcome Write(std::string_view from) override {
    return Done(send(descriptor_, from.data(), from.size(), MSG_NOSIGNAL));
  }

 private:
  void ConnectToPort(const client::Endpoint& endpoint) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (const int error = getaddrinfo(endpoint.host.c_str(), std::to_string(endpoint.port).c_str(), &hints, &found)) {
      failure_ = gai_strerror(error);
      return;
    }
    for (const addrinfo* at = found; at != nullptr && !connected_; at = at->ai_next)
      Connect(*at->ai_addr, at->ai_addrlen);
    freeaddrinfo(found);
  }
  void ConnectToFile(const std::string& path) {
    sockaddr_un file{};
    file.sun_family = AF_UNIX;
    path.copy(file.sun_path, sizeof file.sun_path - 1);
    Connect(reinterpret_cast<const sockaddr&>(file), sizeof file);
  }
  void Connect(const sockaddr& to, socklen_t size) {
    if (descriptor_ >= 0) close(descriptor_);
    descriptor_ = socket(to.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const timeval patience{patience_.count() / 1'000'000, patience_.count() % 1'000'000};
    setsockopt(descriptor_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    setsockopt(descriptor_, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    connected_ = connect(descriptor_, &to, size) == 0;
    if (!connected_) Failed(errno);
    until_ = std::chrono::steady_clock::now() + patience_;
  }
  void Failed(int error) {
    failure_ = error == EAGAIN || error == EINPROGRESS ? kNoAnswerInTime : std::generic_category().message(error);
  }
  Outcome Done(ssize_t bytes) {
    if (bytes < 0) Failed(errno);
    const bool late = std::chrono::steady_clock::now() > until_;  // what trickles in does not end by itself
    if (late) Failed(EAGAIN);
    if (bytes <= 0 || late) return {State::kClosed, 0};
    return {State::kOk, static_cast<std::size_t>(bytes)};
  }
  const std::chrono::microseconds patience_;
  std::chrono::steady_clock::time_point until_;
  std::string failure_ = "it closes the connection";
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
std::optional<std::string> Exchange(Link& link, std::string_view request) {
  while (!request.empty()) {
    const auto sent = link.Write(request);
    if (sent.bytes == 0 && !GoesOn(sent.state)) return std::nullopt;
    request.remove_prefix(sent.bytes);
  }
  std::string answer;
  char buffer[65536];
  while (answer.size() < kPageBytesMax) {
    const auto got = link.Read(buffer);
    answer.append(buffer, got.bytes);
    if (got.bytes == 0 && !GoesOn(got.state)) break;
  }
  return answer.empty() ? std::nullopt : std::optional(std::move(answer));
}

}  // namespace

std::optional<std::string> HttpGet(const client::Endpoint& endpoint, const std::string& path) {
  Result<std::string> answer = HttpGet(endpoint, path, 5);
  return answer.ok() ? std::optional(*std::move(answer)) : std::nullopt;
}

Result<std::string> HttpGet(const client::Endpoint& endpoint, const std::string& path, double seconds) {
  const std::string host = endpoint.host.starts_with(env::kSocketFileScheme) ? "localhost" : endpoint.ToString();
  return HttpAsk(endpoint, "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n\r\n", seconds);
}

Result<std::string> HttpAsk(const client::Endpoint& endpoint, const std::string& request, double seconds) {
  Socket socket(endpoint, seconds);
  if (!socket.connected()) return socket.failure();
  if (endpoint.tls == nullptr) {
    if (std::optional<std::string> answer = Exchange(socket, request)) return *std::move(answer);
    return socket.failure();
  }
  env::TlsOptions options = endpoint.tls->options();
  options.http = false;  // it would agree on HTTP/2
  const Result<std::shared_ptr<env::TlsContext>> context = env::TlsContext::Open(std::move(options));
  if (!context.ok()) return context.status();
  const std::unique_ptr<env::TlsSession> session = (*context)->Dial(socket, endpoint.host);
  if (std::optional<std::string> answer = ShakeHands(*session) ? Exchange(*session, request) : std::nullopt)
    return *std::move(answer);
  if (socket.timed_out()) return socket.failure();
  return Status(StatusCode::kUnauthenticated,
                session->failure().empty() ? socket.failure().message() : session->failure());
}

std::string_view HttpBody(std::string_view answer) {
  return Trim(answer.substr(std::min(answer.find("\r\n\r\n"), answer.size())));
}

Status Knock(const client::Endpoint& endpoint, double seconds) {
  const Socket socket(endpoint, seconds);
  return socket.connected() ? Status::Ok() : socket.failure();
}

}  // namespace quorate::cli
