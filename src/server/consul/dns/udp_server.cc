#include "server/consul/dns/udp_server.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/udp.hpp>
#include <boost/asio/post.hpp>
#include <cstddef>
#include <cstring>

#include "base/time_units.h"
#include "env/posix/listen_sockets.h"

namespace quorate::server::consul {

class DnsUdpServer::Socket : public std::enable_shared_from_this<Socket> {
 public:
  Socket(boost::asio::ip::udp::socket socket, frontend::dns::Responder* responder, QueryHandler handler)
      : responder_(responder), handler_(std::move(handler)), socket_(std::move(socket)) {}

  void Start() {
    boost::system::error_code error;
    const Udp::endpoint endpoint = socket_.local_endpoint(error);
    socket_.set_option(Udp::socket::receive_buffer_size(kSocketBufferBytes), error);  // Best effort.
    socket_.set_option(Udp::socket::send_buffer_size(kSocketBufferBytes), error);
    const bool v4 = endpoint.address().is_v4();
    const int want_pktinfo = endpoint.address().is_unspecified() ? 1 : 0;
    ::setsockopt(socket_.native_handle(), v4 ? IPPROTO_IP : IPPROTO_IPV6, v4 ? IP_PKTINFO : IPV6_RECVPKTINFO,
                 &want_pktinfo, sizeof want_pktinfo);
    WaitForQueries();
  }

 private:
  using Udp = boost::asio::ip::udp;
  static constexpr std::size_t kBatchSize = 32;
  static constexpr int kSocketBufferBytes = 1 << 20;
  static constexpr int kPendingRepliesMax = 1000;
  static constexpr std::uint64_t kBatchNsMax = 50 * kMillisecond;

  struct Slot {
    sockaddr_in6 from;
    alignas(cmsghdr) char control[CMSG_SPACE(sizeof(in6_pktinfo))];  // The local address that was queried.
    char query[1500];
    iovec iov;
    std::string answer;
  };

  // If more queries are already pending, the wait completes in the next turn of the event loop.
  void WaitForQueries() {
    socket_.async_wait(Udp::socket::wait_read, [weak = weak_from_this()](const boost::system::error_code&) {
      const auto self = weak.lock();
      if (self == nullptr) return;
      self->received_ = self->Receive();
      self->next_ = 0;
      self->AnswerBatch();
    });
  }

  // If the queries are slow, the rest of the batch is answered in later turns of the event loop.
  void AnswerBatch() {
    Send(BuildResponses());
    if (next_ >= received_) return WaitForQueries();
    boost::asio::post(socket_.get_executor(), [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->AnswerBatch();
    });
  }

  int Receive() {
    for (std::size_t i = 0; i < kBatchSize; ++i) {
      Slot& slot = slots_[i];
      slot.iov = {slot.query, sizeof slot.query};
      messages_[i].msg_hdr = {&slot.from, sizeof slot.from, &slot.iov, 1, slot.control, sizeof slot.control, 0};
    }
    return ::recvmmsg(socket_.native_handle(), messages_.data(), kBatchSize, MSG_DONTWAIT, nullptr);
  }

  // Turns received messages into responses in place, at the front of messages_. Returns the number of responses.
  int BuildResponses() {
    const std::uint64_t now_ns = net::Reactor::CoarseNowNs();
    int response_count = 0;
    while (next_ < received_) {
      const int i = next_++;
      Slot& slot = slots_[i];
      const auto from = net::IpAddress::FromSockaddr(*static_cast<const sockaddr*>(messages_[i].msg_hdr.msg_name));
      const std::string_view query(slot.query, messages_[i].msg_len);
      if (responder_ != nullptr) responder_->AnswerDatagram(query, from, now_ns, &slot.answer);
      slot.iov = {slot.answer.data(), slot.answer.size()};
      ClearInterfaceIndex(messages_[i].msg_hdr);
      if (handler_ && pending_reply_token_.use_count() <= kPendingRepliesMax)
        handler_(query, from, MakeReplyCallback(slot, messages_[i].msg_hdr));
      if (!slot.answer.empty()) messages_[response_count++] = messages_[i];
      if (net::Reactor::CoarseNowNs() - now_ns > kBatchNsMax) break;
    }
    return response_count;
  }

  Reply MakeReplyCallback(Slot slot, msghdr message) {
    return [weak = weak_from_this(), token = pending_reply_token_, slot = std::move(slot),
            message](std::string_view answer) mutable {
      const auto self = weak.lock();
      if (self == nullptr || answer.empty()) return;
      slot.answer = answer;
      slot.iov = {slot.answer.data(), slot.answer.size()};
      message = {&slot.from, message.msg_namelen, &slot.iov, 1, slot.control, message.msg_controllen, 0};
      ::sendmsg(self->socket_.native_handle(), &message, MSG_DONTWAIT);
    };
  }

  // Lets the kernel route the response, because it may have to leave by a different interface than the query came in
  // on.
  static void ClearInterfaceIndex(msghdr& message) {
    cmsghdr* const control = CMSG_FIRSTHDR(&message);
    if (control == nullptr) return;
    const bool v4 = control->cmsg_level == IPPROTO_IP;
    const std::size_t offset = v4 ? offsetof(in_pktinfo, ipi_ifindex) : offsetof(in6_pktinfo, ipi6_ifindex);
    std::memset(CMSG_DATA(control) + offset, 0, sizeof(int));
  }

  // Skips a message that cannot be sent, so that the others still go out.
  void Send(int count) {
    for (int sent = 0; sent < count;) {
      sent += std::max(1, ::sendmmsg(socket_.native_handle(), &messages_[sent], count - sent, MSG_DONTWAIT));
    }
  }

  frontend::dns::Responder* const responder_;
  const QueryHandler handler_;
  const std::shared_ptr<const bool> pending_reply_token_ = std::make_shared<const bool>(true);
  Udp::socket socket_;
  std::array<Slot, kBatchSize> slots_{};
  std::array<mmsghdr, kBatchSize> messages_{};
  int received_ = 0;  // The size of the current batch. Negative if the read failed.
  int next_ = 0;      // The first query of the batch that is not answered yet.
};

DnsUdpServer::DnsUdpServer(net::Reactor& reactor, frontend::dns::Responder& responder)
    : reactor_(reactor), responder_(&responder) {}

DnsUdpServer::DnsUdpServer(net::Reactor& reactor, QueryHandler handler)
    : reactor_(reactor), handler_(std::move(handler)) {}

DnsUdpServer::~DnsUdpServer() = default;

Status DnsUdpServer::Listen(const env::ListenHost& host, std::uint16_t port, std::vector<env::HostPort>* bound) {
  auto opened = env::BindUdp(reactor_.context(), host, port, bound);
  if (!opened.ok()) {
    return Status::Unavailable("cannot listen on " + env::HostPort{host.name, port}.ToString() +
                               " (UDP): " + opened.status().message());
  }
  for (boost::asio::ip::udp::socket& socket : *opened)
    sockets_.emplace_back(std::make_shared<Socket>(std::move(socket), responder_, handler_))->Start();
  return Status::Ok();
}

}  // namespace quorate::server::consul
