#include "net/client/http_client.h"

#include <algorithm>
#include <boost/asio/local/stream_protocol.hpp>
#include <utility>

#include "base/hex.h"
#include "base/reason.h"
#include "base/time_units.h"
#include "env/posix/tcp_dial.h"
#include "env/scoped_timer.h"
#include "net/client/h1_response_parser.h"
#include "net/tcp_stream.h"
#include "net/tls_stream.h"

namespace quorate::net {
namespace {

constexpr std::size_t kIdleConnectionsMax = 64;
constexpr std::size_t kFirstBytesMax = 100;
constexpr std::uint64_t kIdleTimeoutNs = 30 * kSecond;  // Well below the idle timeouts of servers.

bool IsOneWord(std::string_view text) {
  return !text.empty() && std::ranges::none_of(text, [](unsigned char c) { return c <= ' ' || c == 0x7f; });
}

Result<std::string> SerializeRequest(const HttpRequest& request, const env::HostPort& server, bool chunked) {
  if (!IsOneWord(request.method) || !IsOneWord(request.target)) return Status::InvalidArgument("invalid method or URL");
  std::string bytes = request.method + " " + request.target + " HTTP/1.1\r\n";
  if (FindHeader(request.headers, "host") == nullptr) bytes += "host: " + server.ToString() + "\r\n";
  for (const auto& [name, value] : request.headers) {
    if (!IsOneWord(name) || name.find(':') != std::string::npos ||
        std::ranges::any_of(value, [](unsigned char c) { return c < ' ' && c != '\t'; })) {
      return Status::InvalidArgument("invalid header field");
    }
    if (name == "content-length" || name == "transfer-encoding") continue;
    bytes.append(name).append(": ").append(value).append("\r\n");
  }
  if (chunked) return bytes + "transfer-encoding: chunked\r\n\r\n";
  if (!request.body.empty() || (request.method != "GET" && request.method != "HEAD")) {
    bytes += "content-length: " + std::to_string(request.body.size()) + "\r\n";
  }
  return bytes + "\r\n" + request.body;
}

}  // namespace

struct HttpClient::Pool {
  struct Idle {
    std::unique_ptr<Stream> stream;
    std::uint64_t since_ns = 0;
  };

  // Returns an idle connection that the server has not closed, or null.
  std::unique_ptr<Stream> TakeIdle() {
    while (!idle.empty()) {
      Idle last = std::move(idle.back());
      idle.pop_back();
      char probe[1];
      const bool fresh = Reactor::NowNs() - last.since_ns < kIdleTimeoutNs;
      if (fresh && last.stream->Read(probe).state == IoResult::State::kWouldBlock) return std::move(last.stream);
    }
    return nullptr;
  }

  Reactor& reactor;
  env::Executor& executor;
  const env::HostPort server;
  const std::shared_ptr<env::TlsContext> tls;
  std::vector<Idle> idle = {};
};

class HttpClient::Exchange final : public StreamEvents, public std::enable_shared_from_this<Exchange> {
 public:
  Exchange(std::shared_ptr<Pool> pool, H1ResponseParser parser, Done done)
      : pool_(std::move(pool)), parser_(std::move(parser)), done_(std::move(done)), deadline_(pool_->executor) {}

  void Start(const HttpRequest& request, const Limits& limits, HttpStreams streams) {
    streams_ = std::move(streams);
    body_goes_on_ = streams_.source != nullptr;
    Result<std::string> bytes = SerializeRequest(request, pool_->server, body_goes_on_);
    if (!bytes.ok()) return deadline_.Set(0, [this, status = bytes.status()] { Finish(status); });
    output_ = *std::move(bytes);
    stream_ = pool_->TakeIdle();
    timeout_ns_ = limits.timeout_ns + (stream_ == nullptr ? limits.new_connection_ns : 0);
    RestartTimeout();
    if (stream_ != nullptr) return StartIo();
    const std::string socket_path = env::SocketPathOf(pool_->server.host);
    if (pool_->server.port == 0 && !socket_path.empty()) return ConnectToUnixSocket(socket_path);
    dial_ = env::TcpDial::Start(
        pool_->reactor.context(), pool_->executor, pool_->server, limits.connect_timeout_ns + limits.new_connection_ns,
        [this](env::TcpDial::Outcome outcome, boost::asio::ip::tcp::socket socket, const std::string& error) {
          outcome == env::TcpDial::Outcome::kConnected ? OnConnected(std::move(socket)) : Fail(error);
        });
  }

  bool connected() const { return connected_; }
  std::string_view first_bytes() const { return first_bytes_; }

  void Cancel() {
    done_ = nullptr;
    deadline_.Cancel();
    if (dial_ != nullptr) dial_->Cancel();
    if (stream_ != nullptr) stream_->Close();
  }

 private:
  void RestartTimeout() {
    deadline_.Set(timeout_ns_, [this] { Fail(kHttpTimeoutMessage, Reason::kHttpTimedOut); });
  }

  void ConnectToUnixSocket(const std::string& path) {
    const auto socket = std::make_shared<boost::asio::local::stream_protocol::socket>(pool_->reactor.context());
    socket->async_connect(path, [self = shared_from_this(), socket](const boost::system::error_code& error) {
      if (self->done_) error ? self->Fail(error.message()) : self->OnConnected(std::move(*socket));
    });
  }

  void OnConnected(boost::asio::generic::stream_protocol::socket socket) {
    stream_ = std::make_unique<TcpStream>(pool_->reactor, std::move(socket));
    if (pool_->tls) stream_ = TlsStream::Dial(pool_->reactor, std::move(stream_), *pool_->tls, pool_->server.host);
    StartIo();
  }

  // Reads and writes concurrently, because a server may reject a request before it has read the body.
  void StartIo() {
    connected_ = true;
    stream_->WaitWritable(shared_from_this());
    stream_->WaitReadable(shared_from_this());
  }

  void OnWritable() override {
    if (!done_) return;
    const IoResult result = stream_->Write(std::string_view(output_).substr(sent_));
    sent_ += result.bytes;
    has_sent_ = has_sent_ || sent_ > 0;
    // If the connection is closed, OnReadable reports the cause.
    if (result.state != IoResult::State::kClosed && sent_ < output_.size()) stream_->WaitWritable(shared_from_this());
    if (sent_ == output_.size() && body_goes_on_)
      streams_.source([self = shared_from_this()](const std::string& piece) { self->SendChunk(piece); });
  }

  void SendChunk(const std::string& piece) {
    if (!done_) return;
    RestartTimeout();
    body_goes_on_ = !piece.empty();
    output_ = Hex(piece.size()) + "\r\n" + piece + "\r\n";
    sent_ = 0;
    stream_->WaitWritable(shared_from_this());
  }

  void OnReadable() override {
    if (!done_) return;
    const std::span<char> buffer = pool_->reactor.read_buffer();
    const IoResult result = stream_->Read(buffer);
    if (result.state == IoResult::State::kClosed) {
      parser_.OnEof();
      return Fail(stream_->failure().empty() ? "the connection was closed" : stream_->failure());
    }
    if (first_bytes_.empty()) first_bytes_.assign(buffer.data(), std::min(result.bytes, kFirstBytesMax));
    if (const Status parsed = parser_.Parse({buffer.data(), result.bytes}); !parsed.ok()) return Fail(parsed.message());
    if (streams_.sink && parser_.reply().status == 200 && !parser_.reply().body.empty()) {
      RestartTimeout();
      streams_.sink(parser_.reply(), parser_.TakeBody(), [self = shared_from_this()] { self->ReadOn(); });
    } else {
      ReadOn();
    }
  }

  void ReadOn() {
    if (!done_) return;
    if (!parser_.done()) return stream_->WaitReadable(shared_from_this());
    if (parser_.reusable() && !body_goes_on_ && sent_ == output_.size() && pool_->idle.size() < kIdleConnectionsMax) {
      pool_->idle.push_back({std::move(stream_), Reactor::NowNs()});
    }
    Finish(std::move(parser_.reply()));
  }

  void Fail(const std::string& message, Reason reason = Reason::kNone) {
    if (parser_.has_head()) return Finish(std::move(parser_.reply()));
    Finish(Status(has_sent_ ? StatusCode::kUnavailable : StatusCode::kFailedPrecondition, message, reason));
  }

  void Finish(Result<HttpReply> reply) {
    const auto self = shared_from_this();
    const Done done = std::move(done_);
    Cancel();
    done(std::move(reply));
  }

  const std::shared_ptr<Pool> pool_;
  H1ResponseParser parser_;
  Done done_;  // Empty once the exchange has finished or was cancelled.
  env::ScopedTimer deadline_;
  std::shared_ptr<env::TcpDial> dial_;
  std::unique_ptr<Stream> stream_;
  std::string output_;
  std::size_t sent_ = 0;
  HttpStreams streams_;
  std::uint64_t timeout_ns_ = 0;
  bool connected_ = false, has_sent_ = false, body_goes_on_ = false;
  std::string first_bytes_;
};

HttpClient::HttpClient(Reactor& reactor, env::Executor& executor, env::HostPort server,
                       std::shared_ptr<env::TlsContext> tls)
    : pool_(new Pool{reactor, executor, std::move(server), std::move(tls)}) {}

std::unique_ptr<HttpClient::Call> HttpClient::Send(const HttpRequest& request, const Limits& limits, Done done,
                                                   HttpStreams streams) {
  struct Handle final : Call {
    ~Handle() override { exchange->Cancel(); }
    bool connected() const override { return exchange->connected(); }
    std::string_view first_bytes() const override { return exchange->first_bytes(); }
    std::shared_ptr<Exchange> exchange;
  };
  auto call = std::make_unique<Handle>();
  call->exchange =
      std::make_shared<Exchange>(pool_, H1ResponseParser(request.method == "HEAD", limits.body_bytes), std::move(done));
  call->exchange->Start(request, limits, std::move(streams));
  return call;
}

void HttpClient::CloseIdle() {
  pool_->idle.clear();
}

const env::HostPort& HttpClient::server() const {
  return pool_->server;
}

}  // namespace quorate::net
