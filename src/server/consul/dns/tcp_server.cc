#include "server/consul/dns/tcp_server.h"

#include <utility>

#include "base/limits/refusals.h"
#include "base/time_units.h"
#include "net/acceptor.h"
#include "net/tcp_stream.h"

namespace quorate::server::consul {

class DnsTcpServer::Connection final : public net::StreamEvents,
                                       public std::enable_shared_from_this<Connection>,
                                       private net::Timer {
 public:
  Connection(DnsTcpServer& server, std::unique_ptr<net::Stream> stream, const net::IpAddress& from)
      : server_(server), stream_(std::move(stream)), from_(from) {}

  void Serve() {
    lru_position_ = server_.connections_.insert(server_.connections_.end(), shared_from_this());
    MarkActive();
    stream_->WaitReadable(shared_from_this());
  }

  void Close() {
    const auto self = shared_from_this();
    closed_ = true;
    Disarm();
    stream_->Close();
    server_.connections_.erase(lru_position_);
  }

 private:
  static constexpr std::size_t kLengthBytes = 2, kReadChunkBytes = 4096;
  static constexpr std::uint64_t kIdleTimeoutNs = 10 * kSecond;

  void OnTimer() override { Close(); }

  void OnReadable() override {
    const std::span<char> buffer = server_.reactor_.read_buffer().first(kReadChunkBytes);
    const net::IoResult result = stream_->Read(buffer);
    if (result.state == net::IoResult::State::kClosed) return Close();
    input_.append(buffer.data(), result.bytes);
    OnWritable();
  }

  // Answers one query at a time, so that a pipelining client cannot starve other work.
  void OnWritable() override {
    if (!output_.empty() || !has_query()) return Flush();
    Disarm();  // A connection that waits for the pacer is not idle.
    server_.pacer_.Run([weak = weak_from_this()] {
      const auto self = weak.lock();
      if (self != nullptr && !self->closed_) self->AnswerNextQuery();
    });
  }

  void Flush() {
    const net::IoResult result = stream_->Write(output_);
    if (result.state == net::IoResult::State::kClosed) return Close();
    output_.erase(0, result.bytes);
    if (output_.empty() && !has_query()) return stream_->WaitReadable(shared_from_this());
    stream_->WaitWritable(shared_from_this());
  }

  bool has_query() const {
    return input_.size() >= kLengthBytes && input_.size() >= kLengthBytes + frontend::dns::Read16(input_);
  }

  void AnswerNextQuery() {
    const std::string query = input_.substr(kLengthBytes, frontend::dns::Read16(input_));
    input_.erase(0, kLengthBytes + query.size());
    server_.handler_(query, from_, [weak = weak_from_this()](std::string_view answer) {
      const auto self = weak.lock();
      if (self != nullptr && !self->closed_) self->SendAnswer(answer);
    });
  }

  void SendAnswer(std::string_view answer) {
    if (answer.empty()) return Close();
    frontend::dns::Append16(answer.size(), &output_);
    output_ += answer;
    MarkActive();
    Flush();
  }

  void MarkActive() {
    server_.connections_.splice(server_.connections_.end(), server_.connections_, lru_position_);
    server_.reactor_.Arm(*this, net::Reactor::NowNs() + kIdleTimeoutNs);
  }

  DnsTcpServer& server_;
  const std::unique_ptr<net::Stream> stream_;
  const net::IpAddress from_;
  std::list<std::shared_ptr<Connection>>::iterator lru_position_;
  std::string input_, output_;
  bool closed_ = false;
};

DnsTcpServer::DnsTcpServer(net::Reactor& reactor, frontend::dns::Responder& responder, env::Pacer& pacer,
                           std::size_t connections_max)
    : DnsTcpServer(
          reactor,
          [&responder](std::string_view query, const net::IpAddress& from, const Reply& reply) {
            std::string answer;
            responder.AnswerOnStream(query, from, &answer);
            reply(answer);
          },
          pacer, connections_max) {}

DnsTcpServer::DnsTcpServer(net::Reactor& reactor, QueryHandler handler, env::Pacer& pacer, std::size_t connections_max)
    : reactor_(reactor), handler_(std::move(handler)), pacer_(pacer), connections_max_(connections_max) {
  const auto on_accept = [this](net::Acceptor::Protocol::socket socket) {
    boost::system::error_code error;
    const auto from = net::IpAddress::FromSockaddr(*socket.remote_endpoint(error).data());
    if (!error) Serve(std::make_unique<net::TcpStream>(reactor_, std::move(socket)), from);
  };
  acceptor_ = std::make_shared<net::Acceptor>(reactor.context(), on_accept);
}

void DnsTcpServer::Serve(std::unique_ptr<net::Stream> stream, const net::IpAddress& from) {
  std::make_shared<Connection>(*this, std::move(stream), from)->Serve();
  if (connections_.size() <= connections_max_) return;
  CountRefusal(Limit::kConnections, {});
  connections_.front()->Close();
}

DnsTcpServer::~DnsTcpServer() {
  acceptor_->Close();
  while (!connections_.empty()) connections_.front()->Close();
}

Result<std::uint16_t> DnsTcpServer::Listen(const env::HostPort& address, std::vector<env::HostPort>* bound) {
  Result<std::uint16_t> port = acceptor_->Bind(address.host, address.port, bound);
  if (port.ok()) acceptor_->Accept();
  return port;
}

}  // namespace quorate::server::consul
