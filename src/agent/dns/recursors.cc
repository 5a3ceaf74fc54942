#include "agent/dns/recursors.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/udp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <chrono>
#include <memory>
#include <utility>

#include "frontend/dns/message.h"
#include "net/ip_address.h"

namespace quorate::cli::consul {
namespace {

bool IsFinalResponseTo(std::string_view query, std::string_view response) {
  using frontend::dns::Code;
  if (response.size() < frontend::dns::kHeaderBytes || response.substr(0, 2) != query.substr(0, 2)) return false;
  const auto code = static_cast<Code>(response[3] & 15);
  return (response[2] & 0x80) != 0 && (code == Code::kNoError || code == Code::kNoSuchName);
}

}  // namespace

// Sends one query to one server. Its pending operations own it.
class Recursors::Attempt : public std::enable_shared_from_this<Attempt> {
 public:
  Attempt(boost::asio::io_context& context, std::chrono::nanoseconds timeout, Done done)
      : udp_(context), tcp_(context), timer_(context, timeout), done_(std::move(done)) {}

  void Start(const env::HostPort& server, const std::string& query, bool over_tcp) {
    const boost::asio::ip::address address = boost::asio::ip::make_address(server.host);
    timer_.async_wait(Then([](Attempt& self, std::size_t) { self.Finish(0); }));
    if (over_tcp) {
      frontend::dns::Append16(query.size(), &buffer_);
      buffer_ += query;
      return tcp_.async_connect({address, server.port}, Then([](Attempt& self, std::size_t) { self.WriteToStream(); }));
    }
    boost::system::error_code error;
    udp_.connect({address, server.port}, error);
    if (!error) udp_.send(boost::asio::buffer(query), 0, error);
    if (error) return Finish(0);
    buffer_.resize(frontend::dns::kMessageBytesMax);
    udp_.async_receive(boost::asio::buffer(buffer_), Then([](Attempt& self, std::size_t size) { self.Finish(size); }));
  }

 private:
  struct Handler {
    void operator()(const boost::system::error_code& error, std::size_t size = 0) const {
      error ? self->Finish(0) : next(*self, size);
    }
    std::shared_ptr<Attempt> self;
    void (*next)(Attempt&, std::size_t);
  };
  Handler Then(void (*next)(Attempt&, std::size_t)) { return {shared_from_this(), next}; }

  void WriteToStream() {
    boost::asio::async_write(tcp_, boost::asio::buffer(buffer_), Then([](Attempt& self, std::size_t) {
                               self.ReadFromStream(2, [](Attempt& sized, std::size_t) {
                                 sized.ReadFromStream(frontend::dns::Read16(sized.buffer_),
                                                      [](Attempt& read, std::size_t size) { read.Finish(size); });
                               });
                             }));
  }

  void ReadFromStream(std::size_t size, void (*next)(Attempt&, std::size_t)) {
    buffer_.resize(size);
    boost::asio::async_read(tcp_, boost::asio::buffer(buffer_), Then(next));
  }

  void Finish(std::size_t size) {
    if (!done_) return;
    boost::system::error_code ignored;
    udp_.close(ignored);
    tcp_.close(ignored);
    timer_.cancel();
    std::exchange(done_, nullptr)(buffer_.substr(0, size));
  }

  boost::asio::ip::udp::socket udp_;
  boost::asio::ip::tcp::socket tcp_;
  boost::asio::steady_timer timer_;
  Done done_;
  std::string buffer_;
};

Status Recursors::Open(const std::vector<std::string>& addresses) {
  std::vector<env::HostPort> servers;
  for (const std::string& text : addresses) {
    const bool is_address = net::IpAddress::Parse(text).has_value();
    const bool has_port = !is_address && !text.ends_with(']') && text.find(':') != std::string::npos;
    const Result<env::HostPort> server =
        is_address ? env::HostPort{text, 53} : env::ParseHostPort(has_port ? text : text + ":53");
    if (!server.ok()) return Status::InvalidArgument("recursor " + text + ": " + server.status().message());
    boost::system::error_code error;
    const auto found = boost::asio::ip::udp::resolver(executor_.context()).resolve(server->host, "53", error);
    if (error) return Status::InvalidArgument("recursor " + text + ": " + error.message());
    servers.push_back({found.begin()->endpoint().address().to_string(), server->port});
  }
  servers_ = std::move(servers);
  return Status::Ok();
}

void Recursors::Resolve(const std::string& query, bool over_tcp, Done done) {
  std::vector<env::HostPort> untried(servers_.rbegin(), servers_.rend());
  if (settings_.shuffles_recursors) std::ranges::shuffle(untried, random_);
  TryNext(std::move(untried), query, over_tcp, std::move(done));
}

void Recursors::TryNext(std::vector<env::HostPort> untried, const std::string& query, bool over_tcp, Done done) {
  if (untried.empty()) {
    done("");
    return;
  }

  const env::HostPort server = std::move(untried.back());
  untried.pop_back();
  auto on_response = [this, untried = std::move(untried), query, over_tcp,
                      done = std::move(done)](std::string response) {
    if (IsFinalResponseTo(query, response)) {
      done(std::move(response));
    } else {
      TryNext(untried, query, over_tcp, done);
    }
  };
  const std::chrono::nanoseconds timeout(settings_.recursor_timeout_ns);
  std::make_shared<Attempt>(executor_.context(), timeout, lifetime_.Guard(std::move(on_response)))
      ->Start(server, query, over_tcp);
}

}  // namespace quorate::cli::consul
